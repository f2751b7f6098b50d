package policy

import (
	"cmp"
	"encoding/json"
	"maps"
	"math"
	"time"

	"github.com/weirmq/weir/broker/internal/config/topicconfig"
)

// durationMaxMs is a century. RabbitMQ takes longer times in a policy, which would overflow here.
const durationMaxMs = 100 * 365 * 24 * 60 * 60 * 1000

// Selection is the policy and the operator policy of a queue or an exchange. Either may be nil.
type Selection struct{ Policy, Operator *Policy }

// Settings combines the two policies. The lower of two numbers counts, and the operator's overflow.
func (s Selection) Settings() (merged Settings) {
	if s.Policy != nil {
		merged = s.Policy.Settings
	}
	if s.Operator == nil {
		return merged
	}
	operator := &s.Operator.Settings
	merged.MessageTTL = lower(merged.MessageTTL, operator.MessageTTL)
	merged.Expires = lower(merged.Expires, operator.Expires)
	merged.MaxLength = lower(merged.MaxLength, operator.MaxLength)
	merged.MaxLengthBytes = lower(merged.MaxLengthBytes, operator.MaxLengthBytes)
	merged.DeliveryLimit = lower(merged.DeliveryLimit, operator.DeliveryLimit)
	merged.Overflow = cmp.Or(operator.Overflow, merged.Overflow)
	return merged
}

// lower returns the stricter of two optional limits. A negative one is no limit.
func lower(a, b *int64) *int64 {
	switch {
	case a == nil || b == nil:
		return cmp.Or(a, b)
	case *a < 0 || *b < 0:
		return new(max(*a, *b))
	}
	return new(min(*a, *b))
}

// Definition is Settings with the harmless keys: RabbitMQ's effective_policy_definition.
func (s Selection) Definition() Definition {
	merged := Definition{}
	for _, p := range []*Policy{s.Policy, s.Operator} {
		if p != nil {
			maps.Copy(merged, p.Definition)
		}
	}
	text, _ := json.Marshal(s.Settings()) // it has only strings and numbers
	_ = json.Unmarshal(text, &merged)     // keeps the other keys
	return merged
}

// AlternateExchange returns the stored name of an exchange's alternate exchange, or "".
func (s Selection) AlternateExchange() string {
	if name := s.Settings().AlternateExchange; name != "" {
		return s.Policy.Prefix() + name
	}
	return ""
}

// ConsumerTimeout returns the timeout of a queue, given the declared one. 0 stands for none.
func (s Selection) ConsumerTimeout(declared time.Duration) time.Duration {
	return time.Duration(shorter(declared.Milliseconds(), s.Settings().ConsumerTimeout)) * time.Millisecond
}

// Apply returns the settings with which a queue is served. It does not change declared.
func (s Selection) Apply(declared *topicconfig.Queue) *topicconfig.Queue {
	if s == (Selection{}) {
		return declared
	}
	set := s.Settings()
	q := *declared
	if set.MessageTTL != nil {
		q.PolicyTTL = topicconfig.Bound{Set: true, Max: min(*set.MessageTTL, durationMaxMs)}
	}
	q.Lifetime.Expires = shorter(q.Lifetime.Expires, set.Expires)
	q.Discipline.MaxLength = tighter(q.Discipline.MaxLength, set.MaxLength)
	q.Discipline.MaxBytes = tighter(q.Discipline.MaxBytes, set.MaxLengthBytes)
	q.Discipline.Overflow = set.overflowOf(declared)
	if q.DeadLetter == "" { // a dead-letter queue, which SQS can add, excludes an exchange
		set.applyDeadRoute(&q.DeadRoute, cmp.Or(s.Policy, s.Operator).HostPrefix)
		set.applyStrategy(&q)
	}
	return &q
}

// shorter combines a declared time, which is 0 for none, with that of a policy.
func shorter(declaredMs int64, ms *int64) int64 {
	if ms == nil {
		return declaredMs
	}
	return min(max(*ms, 1), cmp.Or(declaredMs, durationMaxMs))
}

func tighter(declared topicconfig.Bound, limit *int64) topicconfig.Bound {
	if limit == nil {
		return declared
	}
	return topicconfig.Bound{Set: true, Max: min(*limit, declared.Or(math.MaxInt64))}
}

// overflowOf follows RabbitMQ, where the argument wins in a classic queue, and the policy in a quorum queue.
func (set *Settings) overflowOf(declared *topicconfig.Queue) string {
	argument := declared.Discipline.Overflow
	if declared.Attributes[topicconfig.AMQPParks] != "" { // feature level 6 did not store the overflow
		argument = topicconfig.RejectPublish
	}
	switch {
	case KindOf(declared) != QuorumQueues:
		return cmp.Or(argument, set.Overflow)
	case set.Overflow == topicconfig.RejectPublishDLX: // RabbitMQ's quorum queues lack it, and use their default
		return topicconfig.DropHead
	}
	return cmp.Or(set.Overflow, argument)
}

func (set *Settings) applyDeadRoute(route *topicconfig.DeadRoute, hostPrefix string) {
	if set.DeadLetterExchange != nil && !route.Enabled {
		route.Enabled = true
		route.Exchange = *set.DeadLetterExchange
		route.HostPrefix = hostPrefix
	}
	if set.DeadLetterKey != nil && route.Enabled && !route.ReplaceKey {
		route.ReplaceKey = true
		route.Key = *set.DeadLetterKey
	}
	if set.DeliveryLimit == nil {
		return
	}
	route.DefaultReceives = 0
	if *set.DeliveryLimit >= 0 { // it counts the deliveries after the first
		receives := int32(min(*set.DeliveryLimit, math.MaxInt32-2) + 1)
		route.MaxReceives = min(receives, cmp.Or(route.MaxReceives, receives))
	}
}

// applyStrategy decides whether q parks its dead letters. Each of the three conditions can come from a policy.
func (set *Settings) applyStrategy(q *topicconfig.Queue) {
	parked := q.Attributes[topicconfig.AMQPParks] != ""
	strategy := q.Attributes[topicconfig.AMQPStrategy]
	if strategy != topicconfig.AtLeastOnce && strategy != topicconfig.AtMostOnce {
		strategy = set.DeadLetterStrategy
	}
	wanted := parked || strategy == topicconfig.AtLeastOnce
	parks := wanted && q.DeadRoute.Enabled && q.Discipline.Overflow == topicconfig.RejectPublish
	if parks == parked {
		return
	}
	q.Attributes = maps.Clone(q.Attributes)
	if parks {
		q.Attributes[topicconfig.AMQPParks] = "true"
	} else {
		delete(q.Attributes, topicconfig.AMQPParks)
	}
}
