package group

import "slices"

// TopicFilter limits the topics that a member's regular expression matches. The zero value allows all.
//
// It is not stored. A member's assignment changes only during its own heartbeats, and each brings its filter.
type TopicFilter struct {
	Key    string // equal for filters that allow the same topics
	Allows func(topic string) bool
	// Prefix limits the expression to the topics that begin with it, and is left out when they are matched. It is stored
	// with the expression, and must not contain ")".
	Prefix string
}

func (f TopicFilter) allows(topic string) bool { return f.Allows == nil || f.Allows(topic) }

// setFilter makes updateTargets run the assignor again if a new filter changes the topics of a pattern subscriber.
func (cg *consumerGroup) setFilter(m *consumerMember, f TopicFilter) {
	if m.regex == "" {
		f = TopicFilter{}
	}
	if f.Key == m.filter.Key {
		return
	}
	before, resolved := cg.subscriptions[string(m.subscriptionKey(nil))]
	m.filter = f
	if resolved && slices.Equal(before, cg.subscribedTopics(m)) {
		cg.subscriptions[string(m.subscriptionKey(nil))] = before
	} else {
		// A catalog that differs from the coordinator's makes updateTargets resolve the subscriptions again.
		cg.catalog = nil
	}
}
