package model

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
)

// The operations on policies, which go through the management API.
const (
	PutPolicy    Kind = "put-policy"
	DeletePolicy Kind = "delete-policy"
)

// policyNames is how many policies a program may have at a time. The last is an operator policy.
const policyNames = 3

// Policy is one of RabbitMQ's policies.
type Policy struct {
	Name     string
	Operator bool
	Priority int
	ApplyTo  string
	// It matches the names in queueNames and exchangeNames that end with Digit, or with Others the rest of them.
	Prefix, Digit string
	Others        bool

	Queue     Queue // the keys for queues
	Alternate string
}

func (p *Policy) matches(name string) bool {
	name = strings.TrimPrefix(name, p.Prefix)
	numbered := slices.Contains(queueNames, name) || slices.Contains(exchangeNames, name)
	return numbered && strings.HasSuffix(name, p.Digit) != p.Others
}

func (p *Policy) governs(q *Queue) bool {
	if q.Quorum {
		return p.matches(q.Name) && p.ApplyTo != "exchanges" && p.ApplyTo != "classic_queues"
	}
	needsQuorum := p.Queue.DeliveryLimit > 0 || p.Queue.AtLeastOnce
	return p.matches(q.Name) && p.ApplyTo != "exchanges" && p.ApplyTo != "quorum_queues" && !needsQuorum
}

// winner returns the candidate with the highest priority, or an empty policy.
func (t *topology) winner(isCandidate func(*Policy) bool) *Policy {
	candidates := filter(t.policies, isCandidate)
	if len(candidates) == 0 {
		return &Policy{}
	}
	return slices.MaxFunc(candidates, func(a, b *Policy) int { return cmp.Compare(a.Priority, b.Priority) })
}

func (t *topology) alternateOf(x *Exchange) string {
	p := t.winner(func(p *Policy) bool {
		return !p.Operator && p.matches(x.Name) && (p.ApplyTo == "all" || p.ApplyTo == "exchanges")
	})
	return cmp.Or(x.Alternate, p.Alternate)
}

// effective returns the arguments that would make a queue without policies act as q does now.
func (t *topology) effective(q *Queue) *Queue {
	user := t.winner(func(p *Policy) bool { return !p.Operator && p.governs(q) }).Queue
	operator := t.winner(func(p *Policy) bool { return p.Operator && p.governs(q) }).Queue
	e := *q
	e.MaxLength = lowest(q.MaxLength, user.MaxLength, operator.MaxLength)
	e.DeliveryLimit = lowest(q.DeliveryLimit, user.DeliveryLimit, operator.DeliveryLimit)
	e.TTL = lowest(q.TTL, user.TTL, operator.TTL) // TTLZero sorts first
	e.Overflow = cmp.Or(q.Overflow, operator.Overflow, user.Overflow, dropHead)
	if q.Quorum {
		e.Overflow = cmp.Or(operator.Overflow, user.Overflow, q.Overflow, dropHead)
	}
	if q.Quorum && e.Overflow == rejectPublishDLX {
		e.Overflow = dropHead
	}
	if !q.DeadLetters {
		e.DeadLetters = user.DeadLetters
		e.DeadExchange = user.DeadExchange
	}
	e.DeadKey = cmp.Or(q.DeadKey, user.DeadKey)
	e.AtLeastOnce = (q.AtLeastOnce || user.AtLeastOnce) && e.DeadLetters && e.Overflow == rejectPublish
	if e.MaxLength == 0 {
		e.Overflow = ""
	}
	return &e
}

// lowest returns the least of the values that are not zero, if there is one.
func lowest[T cmp.Ordered](values ...T) T {
	slices.Sort(values)
	return cmp.Or(values...)
}

func (s *amqpState[T]) drawPolicy(rng *rand.Rand) Policy {
	n := rng.IntN(policyNames)
	p := Policy{
		Name: fmt.Sprint(s.Prefix, "p", n), Operator: n == policyNames-1,
		Priority: n - policyNames*rng.IntN(2), // no two are equal, because RabbitMQ then picks either
		ApplyTo:  pick(rng, "all", "all", "all", "queues", "queues", "classic_queues", "quorum_queues", "exchanges"),
		Prefix:   s.Prefix, Digit: fmt.Sprint(rng.IntN(len(queueNames))), Others: !oneIn(rng, 3),
	}
	like := s.drawQueue(rng)
	p.Queue = Queue{
		MaxLength: like.MaxLength, LengthInBytes: like.LengthInBytes, Overflow: pick(rng, "", like.Overflow),
		TTL: like.TTL, DeliveryLimit: like.DeliveryLimit,
	}
	if p.Operator {
		return p
	}
	p.Alternate = s.drawExchange(rng).Alternate
	p.Queue.DeadLetters = like.DeadLetters
	p.Queue.DeadExchange = like.DeadExchange
	p.Queue.DeadKey = like.DeadKey
	if like.AtLeastOnce { // only the first queue may park; see drawQueue
		p.Queue.AtLeastOnce = true
		p.Queue.Overflow = rejectPublish
		p.Digit = "0"
		p.Others = false
	}
	return p
}

// changePolicies lets each queue act on its new settings.
func (s *server) changePolicies(op *AMQPOp) {
	before := s.topology
	s.topology, _ = s.after(op)
	changed := filter(s.queues, func(q *Queue) bool { return *before.effective(q) != *s.effective(q) })
	s.touched = append(s.touched, changed...)
	for _, q := range changed {
		set := s.effective(q)
		// A server may test the delivery limit when a message returns, or when its turn comes.
		spent := func(e *entry) bool { return set.DeliveryLimit > 0 && e.returns > set.DeliveryLimit }
		// It may shed a backlog while it sorts it, which changes the order of the dead letters.
		sorts := q.MaxPriority > 0 && set.Overflow == dropHead && len(s.backlogs[q]) > set.MaxLength+1
		switches := !s.AtomicPolicies && !q.Quorum && before.effective(q).refusesWhenFull() != set.refusesWhenFull()
		exceeds := set.MaxLength > 0 && len(s.backlogs[q]) > set.MaxLength
		s.racy = s.racy || sorts || switches && exceeds || slices.ContainsFunc(s.backlogs[q], spent)
		s.run(q)
	}
	// The queues and exchanges that dead letters reach need not have their new settings yet.
	rerouted := slices.ContainsFunc(s.exchanges, func(x *Exchange) bool {
		return before.alternateOf(x) != s.alternateOf(x)
	})
	reachesChanged := func(a arrival) bool { return slices.Contains(changed, a.to) }
	s.racy = s.racy || rerouted && s.routedDeadLetters || slices.ContainsFunc(s.arrivals, reachesChanged)
}

// versions are the effective settings that a queue has had over some time.
type versions []*Queue

func (v versions) with(set *Queue) versions {
	if v.some(func(q *Queue) bool { return *q == *set }) {
		return v
	}
	return append(v, set)
}

func (v versions) some(holds func(*Queue) bool) bool { return slices.ContainsFunc(v, holds) }

func (v versions) limitDeliveries() bool {
	return v.some(func(q *Queue) bool { return q.DeliveryLimit > 0 })
}
