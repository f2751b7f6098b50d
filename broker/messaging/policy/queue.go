package policy

import (
	"cmp"
	"strings"
	"sync/atomic"

	"github.com/weirmq/weir/broker/internal/config/topicconfig"
)

// replyPrefix begins the queues behind direct reply-to. In RabbitMQ they are not queues, and so have no policies.
const replyPrefix = "amq.rabbitmq.reply-to."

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

// Effective is the policies of a queue, and the settings with which it is served under them.
type Effective struct {
	Policies Selection
	Settings *topicconfig.Queue
	Changes  uint64 // how often Policies has changed, also back to an earlier value

	from *scopeTable
}

// Queue derives the effective settings of one queue when they are asked for, and remembers them until a policy of its
// scope changes. So a queue is never served without its policies, and only the tasks that use it pay for the matching.
type Queue struct {
	Scope Scope

	table    *atomic.Pointer[Table]
	name     string // as its clients know it
	declared *topicconfig.Queue
	last     atomic.Pointer[Effective]
}

// NewQueue returns a Queue that follows a broker's current table, or nil if no policy can ever apply to the topic.
// It matches nothing.
func NewQueue(table *atomic.Pointer[Table], topic string, declared *topicconfig.Queue) *Queue {
	if KindOf(declared) == 0 {
		return nil
	}
	scope, name := Locate(cmp.Or(declared.Name, topic))
	if strings.HasPrefix(name, replyPrefix) {
		return nil
	}
	q := &Queue{Scope: scope, table: table, name: name, declared: declared}
	q.last.Store(&Effective{Settings: declared})
	return q
}

// Resolve returns the result under the current table. If the queue is Stale, it matches patterns first, so the caller
// must hold no lock that other tenants need.
func (q *Queue) Resolve() Effective {
	// last is read first, because choose can build only on a result that is not newer than its table.
	last := q.last.Load()
	policies := q.policies()
	if last.from == policies {
		return *last
	}
	next := &Effective{Settings: last.Settings, Changes: last.Changes, from: policies}
	next.Policies = policies.choose(KindOf(q.declared), q.name, last)
	if next.Policies != last.Policies {
		next.Settings = next.Policies.Apply(q.declared)
		next.Changes++
	}
	// The task that has won may have used an older table. Its result must not stay, or LastSettings would be outdated.
	if !q.last.CompareAndSwap(last, next) {
		return q.Resolve()
	}
	return *next
}

// Stale reports whether a policy of the queue's scope has changed since the last Resolve.
func (q *Queue) Stale() bool { return q.last.Load().from != q.policies() }

// LastPolicies returns those of the last Resolve.
func (q *Queue) LastPolicies() Selection { return q.last.Load().Policies }

// LastSettings returns those of the last Resolve, or the declared ones before the first.
func (q *Queue) LastSettings() *topicconfig.Queue { return q.last.Load().Settings }

func (q *Queue) policies() *scopeTable { return q.table.Load().scopes[q.Scope] }
