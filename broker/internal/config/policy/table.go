package policy

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/weirmq/weir/broker/internal/config/topicconfig"
	"github.com/weirmq/weir/internal/tenant"
)

// The memory that policies may take on each broker. It also bounds the work of choosing the policies of a queue.
const (
	clusterBytesMax = 16 << 20
	tenantBytesMax  = 2 << 20
)

// replyPrefix begins the queues behind direct reply-to. In RabbitMQ they are not queues, and so have no policies.
const replyPrefix = "amq.rabbitmq.reply-to."

// Table is all policies of a cluster at one version of the metadata. It is immutable, and the zero value is empty.
type Table struct {
	version  uint64
	byEntity map[string]*Policy
	rankings map[rankingKey][]candidate // the winner first
	bytes    map[tenant.Namespace]int
	total    int // of bytes
}

type rankingKey struct {
	Scope
	operator bool
}

type candidate struct {
	*Policy
	isNew bool // the previous Table did not have it
}

// Version returns the argument of Next.
func (t *Table) Version() uint64 { return t.version }

// Next returns the table that follows t. An unchanged policy stays the same object.
func (t *Table) Next(version uint64, rows []Row) *Table {
	next := &Table{
		version: version, byEntity: map[string]*Policy{}, rankings: map[rankingKey][]candidate{},
		bytes: map[tenant.Namespace]int{},
	}
	var all []candidate
	for _, row := range rows {
		if old := t.byEntity[row.Name]; old != nil && old.encoded == row.Value {
			all = append(all, candidate{Policy: old})
		} else if p, err := Decode(row); err == nil { // brokers store only valid ones
			all = append(all, candidate{Policy: p, isNew: true})
		}
	}
	slices.SortFunc(all, func(a, b candidate) int { return compareRanks(a.Policy, b.Policy) })
	for _, c := range all {
		key := rankingKey{c.Scope, c.Operator}
		next.rankings[key] = append(next.rankings[key], c)
		next.byEntity[c.EntityName()] = c.Policy
		next.bytes[c.Tenant] += c.memory()
		next.total += c.memory()
	}
	return next
}

// Get returns a policy, or nil.
func (t *Table) Get(id ID) *Policy { return t.byEntity[id.EntityName()] }

// List returns the ordinary policies or the operator policies of a scope, the highest priority first.
func (t *Table) List(scope Scope, operator bool) (list []*Policy) {
	for _, c := range t.rankings[rankingKey{scope, operator}] {
		list = append(list, c.Policy)
	}
	return list
}

// KindOf returns the kind of a queue, or 0 if no policy can apply to it because AMQP has not declared it. q may be nil.
func KindOf(q *topicconfig.Queue) Target {
	switch {
	case !q.Declared() || q.Attributes[topicconfig.AMQPType] == "":
		return 0
	case q.Attributes[topicconfig.AMQPType] == "quorum":
		return QuorumQueues
	}
	return ClassicQueues
}

// ForQueue returns the policies of a topic with the declared settings q, which may be nil. previous is nil, or its
// result in the table that t follows. With it, a change of one policy costs most queues one match at most.
func (t *Table) ForQueue(topic string, q *topicconfig.Queue, previous *Selection) Selection {
	kind := KindOf(q)
	if kind == 0 {
		return Selection{}
	}
	scope, name := Locate(cmp.Or(q.Name, topic))
	if strings.HasPrefix(name, replyPrefix) {
		return Selection{}
	}
	return t.choose(scope, kind, name, previous)
}

// ForExchange returns the policies of an AMQP exchange, given its stored name.
func (t *Table) ForExchange(stored string) Selection {
	scope, name := Locate(stored)
	if name == "" { // the default exchange
		return Selection{}
	}
	return t.choose(scope, Exchanges, name, nil)
}

func (t *Table) choose(scope Scope, kind Target, name string, previous *Selection) Selection {
	winner := func(operator bool) *Policy {
		for _, c := range t.rankings[rankingKey{scope, operator}] {
			matches, known := previous.implies(c)
			if matches || !known && c.Matches(kind, name) {
				return c.Policy
			}
		}
		return nil
	}
	return Selection{Policy: winner(false), Operator: winner(true)}
}

// implies returns what an object's selection in the previous table says about a candidate: the winner matches, and
// those that outranked it do not. s may be nil.
func (s *Selection) implies(c candidate) (matches, known bool) {
	if s == nil || c.isNew {
		return false, false
	}
	winner := s.Policy
	if c.Operator {
		winner = s.Operator
	}
	if winner == c.Policy {
		return true, true
	}
	return false, winner == nil || compareRanks(c.Policy, winner) < 0
}

// Room checks a series of new or changed policies against the limits.
type Room struct {
	table *Table
	bytes map[tenant.Namespace]int
	total int
}

// Room returns what the policies of t leave.
func (t *Table) Room() *Room {
	r := &Room{table: t, bytes: map[tenant.Namespace]int{}, total: t.total}
	maps.Copy(r.bytes, t.bytes)
	return r
}

// Take counts a policy, or returns why it does not fit.
func (r *Room) Take(p *Policy) error {
	const advice = "delete unused policies, or shorten their patterns"
	growth := p.memory() - r.table.Get(p.ID).memory()
	switch {
	case growth <= 0:
	case p.Tenant != "" && r.bytes[p.Tenant]+growth > tenantBytesMax:
		return fmt.Errorf("the policies of a tenant may take %d MiB of memory; %s", tenantBytesMax>>20, advice)
	case r.total+growth > clusterBytesMax:
		return fmt.Errorf("the policies of a cluster may take %d MiB of memory; %s", clusterBytesMax>>20, advice)
	}
	r.bytes[p.Tenant] += growth
	r.total += growth
	return nil
}
