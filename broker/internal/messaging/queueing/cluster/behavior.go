package cluster

import (
	"maps"

	"github.com/weirmq/weir/broker/internal/config/topicconfig"
	"github.com/weirmq/weir/broker/internal/messaging/queueing/queuedef"
	"github.com/weirmq/weir/broker/internal/replica"
	"github.com/weirmq/weir/internal/tenant"
	"github.com/weirmq/weir/metadata"
)

// Behavior is everything in which queues differ between feature levels, other than refusing a Feature. Each level has
// one implementation, and the comments here describe the newest. The level may rise at any time, so callers ask
// Client.Behavior at each step.
type Behavior interface {
	// These methods say how brokers call the leaders of queues.

	// ExtendsCalls reports whether requests to leaders have the fields of level 7.
	ExtendsCalls() bool
	// CallsBack reports whether a leader can wake a long poll that has no request in flight.
	CallsBack() bool
	// UseToSend returns the use that tells the leader of q about use. It returns false if there is none.
	UseToSend(q *topicconfig.Queue, use queuedef.Use) (queuedef.Use, bool)
	// WithholdsLargeMessages reports whether a leader can withhold a message until the caller has memory for it.
	WithholdsLargeMessages() bool

	// These methods say how messages are stored and delivered.

	// HoldsMessages reports whether leaders hold messages for a consumer's broker, instead of leasing them.
	HoldsMessages() bool
	// WritesInFlight returns how many of the wanted writes a partition queue may have in flight.
	WritesInFlight(wanted int) int
	// CountsReceives reports whether a dead letter records its earlier deliveries.
	CountsReceives() bool
	// ExpiresAtOnce reports whether Message.Immediate takes effect, instead of yielding to Message.TTL.
	ExpiresAtOnce() bool
	// GainsPriorities reports whether the first routed message with a priority may turn on those of its queue.
	GainsPriorities() bool
	// BodyLimit returns the size of the largest body that may be routed to a declared queue.
	BodyLimit(q *topicconfig.Queue) int
	// DelayTopicOf returns the topic for the new delayed messages of a tenant.
	DelayTopicOf(names tenant.Namespace) string

	// These methods say what is stored of queues, bindings, groups and move tasks.

	// FitQueue prepares the settings of a new queue for storing, or refuses them.
	FitQueue(q *topicconfig.Queue) error
	// AllowsSimilarNames reports whether the names of two queues may differ only in '.' and '_'.
	AllowsSimilarNames() bool
	// StoresBindingsAsEntities reports whether a new binding is an entity, and not an element of a list.
	StoresBindingsAsEntities() bool
	// TargetGrantor returns what to store of the user who has named a target queue.
	TargetGrantor(by queuedef.Grantor) queuedef.Grantor
	// MoveGrantor returns what to store of the user who has started a move task.
	MoveGrantor(by queuedef.Grantor) queuedef.Grantor
	// GroupLabel returns the label that keeps the whole of a group's long name.
	GroupLabel(name string) string
}

// Behavior returns the behavior of the cluster's feature level. Every call to a leader asks for it, so it takes no
// lock from level 7 on.
func (c *Client) Behavior() Behavior {
	switch level := c.level(metadata.LevelDelivery); {
	case level >= metadata.LevelSafeguards:
		return level8{}
	case level >= metadata.LevelDelivery:
		return level7{client: c}
	}
	return level6{level7{client: c}}
}

// level8 is the newest Behavior. Each older one embeds the next, and replaces what its brokers would not understand.
type level8 struct{}

func (level8) HoldsMessages() bool                                { return true }
func (level8) ExtendsCalls() bool                                 { return true }
func (level8) CallsBack() bool                                    { return true }
func (level8) CountsReceives() bool                               { return true }
func (level8) StoresBindingsAsEntities() bool                     { return true }
func (level8) AllowsSimilarNames() bool                           { return true }
func (level8) WritesInFlight(wanted int) int                      { return wanted }
func (level8) ExpiresAtOnce() bool                                { return true }
func (level8) GainsPriorities() bool                              { return true }
func (level8) FitQueue(*topicconfig.Queue) error                  { return nil }
func (level8) TargetGrantor(by queuedef.Grantor) queuedef.Grantor { return by }
func (level8) WithholdsLargeMessages() bool                       { return true }
func (level8) GroupLabel(name string) string                      { return name }
func (level8) MoveGrantor(by queuedef.Grantor) queuedef.Grantor   { return by }

func (level8) UseToSend(_ *topicconfig.Queue, use queuedef.Use) (queuedef.Use, bool) {
	return use, true
}

func (level8) BodyLimit(q *topicconfig.Queue) int {
	// An AMQP queue from before feature level 7 has stored the smaller limit, which its client did not choose.
	if queuedef.PolicyOf(q).LargeBodies && q.MaxBytes == queuedef.BodyMax {
		return queuedef.AMQPBodyMax
	}
	return q.MaxBytes
}

func (level8) DelayTopicOf(names tenant.Namespace) string {
	return replica.NameForTenant(queuedef.DelayTopic, names)
}

// level7 may have been chosen from a level that has since been raised, so its few own methods read the metadata.
type level7 struct {
	level8
	client *Client
}

func (l level7) raised() bool {
	return l.client.level(metadata.LevelSafeguards) >= metadata.LevelSafeguards
}

func (l level7) WithholdsLargeMessages() bool { return l.raised() }

func (l level7) GroupLabel(name string) string {
	if l.raised() {
		return name
	}
	return ""
}

// MoveGrantor lets a move task outlive its user.
func (l level7) MoveGrantor(by queuedef.Grantor) queuedef.Grantor {
	by.StoredUser = by.StoredUser && l.raised()
	return by
}

type level6 struct{ level7 }

func (level6) HoldsMessages() bool                             { return false }
func (level6) ExtendsCalls() bool                              { return false }
func (level6) CallsBack() bool                                 { return false }
func (level6) CountsReceives() bool                            { return false }
func (level6) StoresBindingsAsEntities() bool                  { return false }
func (level6) AllowsSimilarNames() bool                        { return false }
func (level6) WritesInFlight(int) int                          { return 1 }
func (level6) ExpiresAtOnce() bool                             { return false }
func (level6) GainsPriorities() bool                           { return false }
func (level6) BodyLimit(q *topicconfig.Queue) int              { return q.MaxBytes }
func (level6) DelayTopicOf(tenant.Namespace) string            { return queuedef.DelayTopic }
func (level6) TargetGrantor(queuedef.Grantor) queuedef.Grantor { return queuedef.Grantor{} }

// UseToSend replaces Observe, which an older leader may not know. Touch also returns the number of consumers, but would
// postpone the expiry of a queue.
func (level6) UseToSend(q *topicconfig.Queue, use queuedef.Use) (queuedef.Use, bool) {
	if use.Action != queuedef.Observe {
		return use, true
	}
	use.Action = queuedef.Touch
	return use, q.Lifetime.Expires <= 0
}

// FitQueue removes the settings that earlier releases accepted without effect, and refuses those that they did not
// accept.
func (level6) FitQueue(q *topicconfig.Queue) error {
	q.DeadRoute.DefaultReceives = 0
	q.MaxBytes = min(q.MaxBytes, queuedef.BodyMax)
	q.Attributes = maps.Clone(q.Attributes)
	delete(q.Attributes, queuedef.AMQPTimed)
	q.Discipline.Immediate = false
	q.Discipline.Overflow = ""
	switch {
	case q.Discipline != (queuedef.Discipline{}):
		return refusals[Disciplines].err
	case !q.DeadRoute.Enabled && q.DeadRoute.MaxReceives > 0:
		return refusals[DroppingLimits].err
	}
	return nil
}
