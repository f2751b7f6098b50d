package cluster

import (
	"errors"
	"maps"

	"github.com/weirmq/weir/broker/batch"
	"github.com/weirmq/weir/broker/internal/config/topicconfig"
	"github.com/weirmq/weir/broker/internal/forward"
	"github.com/weirmq/weir/broker/internal/queueing/queuedef"
	"github.com/weirmq/weir/broker/internal/replica"
	"github.com/weirmq/weir/broker/internal/session"
	"github.com/weirmq/weir/metadata"
)

// Feature is something that brokers may use only from a feature level on, because older ones would not understand it.
// A new feature should be refused below its level, so that the code keeps one behavior.
type Feature uint8

// The features that are refused below their level. The table named features has the error for each.
const (
	Holds Feature = iota
	Disciplines
	DroppingLimits
	Priorities
	AlternateExchanges
	DelayedExchanges
	HeadersExchanges
	CopyKeys
	VirtualHosts
	Imports
	HalfMessages
	Redrives
	SQLFilters
	LargeDelayedMessages
	GroupReset
	refusedFeatures
)

// The features that brokers do without below their level. The comment says what happens then.
const (
	ExtendedCalls     Feature = refusedFeatures + iota // calls lack the fields of level 7
	CallBacks                                          // every long poll keeps a request in flight
	ParallelWrites                                     // a partition queue has one write in flight
	Observers                                          // looking at a queue counts as a use of it
	ImmediateMessages                                  // Message.Immediate yields to Message.TTL
	ReceiveCounts                                      // a dead letter does not record its earlier deliveries
	LargeBodies                                        // AMQP's queues have the body limit of the others
	ExactNames                                         // '.' and '_' in a queue's name collide, as in Kafka
	Grantors                                           // nobody records who has named a target queue
	TenantDelayTopics                                  // all tenants share one delay topic
	BindingEntities                                    // queues and exchanges list their own bindings
	SizeLimits                                         // a leader withholds no large message
	GroupLabels                                        // a long name of a group is stored only in part
	StoredUsers                                        // a move task outlives its user
)

// HalfFeature names transactional messages in errors.
const HalfFeature = "a transactional message"

// features has the level of each Feature, and the error that refuses it below that level.
var features = [...]struct {
	level   metadata.Level
	refusal error
}{
	Holds: {metadata.LevelDelivery,
		replica.Explain(forward.ErrUnavailable, "waiting for the new feature level")},
	Disciplines: {metadata.LevelDelivery,
		invalidBelowDelivery("a queue with priorities, a length limit or a single active consumer")},
	DroppingLimits:     {metadata.LevelDelivery, invalidBelowDelivery("a delivery limit without dead letters")},
	Priorities:         {metadata.LevelDelivery, invalidBelowDelivery("a message with a priority")},
	AlternateExchanges: {metadata.LevelDelivery, invalidBelowDelivery("an alternate exchange")},
	DelayedExchanges:   {metadata.LevelDelivery, invalidBelowDelivery("a delayed-message exchange")},
	HeadersExchanges:   {metadata.LevelDelivery, invalidBelowDelivery("a headers exchange")},
	CopyKeys:           {metadata.LevelDelivery, invalidBelowDelivery("routing by CC and BCC")},
	VirtualHosts:       {metadata.LevelDelivery, invalidBelowDelivery("a virtual host")},
	Imports:            {metadata.LevelDelivery, invalidBelowDelivery("an import")},
	HalfMessages:       {metadata.LevelDelivery, unavailableBelowDelivery(HalfFeature)},
	Redrives:           {metadata.LevelDelivery, unavailableBelowDelivery("a redrive")},
	SQLFilters:         {metadata.LevelDelivery, unavailableBelowDelivery("an SQL filter")},
	LargeDelayedMessages: {metadata.LevelDelivery,
		replica.Explain(batch.ErrTooLarge, "a delayed message has at most 3 MiB below feature level 7")},
	GroupReset: {metadata.LevelDelivery, errors.ErrUnsupported},

	ExtendedCalls:     {level: metadata.LevelDelivery},
	CallBacks:         {level: metadata.LevelDelivery},
	ParallelWrites:    {level: metadata.LevelDelivery},
	Observers:         {level: metadata.LevelDelivery},
	ImmediateMessages: {level: metadata.LevelDelivery},
	ReceiveCounts:     {level: metadata.LevelDelivery},
	LargeBodies:       {level: metadata.LevelDelivery},
	ExactNames:        {level: metadata.LevelDelivery},
	Grantors:          {level: metadata.LevelDelivery},
	TenantDelayTopics: {level: metadata.LevelDelivery},
	BindingEntities:   {level: metadata.LevelDelivery},
	SizeLimits:        {level: metadata.LevelSafeguards},
	GroupLabels:       {level: metadata.LevelSafeguards},
	StoredUsers:       {level: metadata.LevelSafeguards},
}

func invalidBelowDelivery(what string) error {
	return replica.Explain(queuedef.ErrInvalid, session.NeedsLevel(what, metadata.LevelDelivery))
}

func unavailableBelowDelivery(what string) error {
	return replica.Explain(forward.ErrUnavailable, session.NeedsLevel(what, metadata.LevelDelivery))
}

// Refusal returns the error for a client that asks for the feature below its level.
func (f Feature) Refusal() error { return features[f].refusal }

// Has reports whether the cluster's feature level allows a feature. A level never falls, so once Has is true it stays
// true, and takes no lock.
func (c *Client) Has(f Feature) bool {
	level := features[f].level
	if c.reached.Load() >= int64(level) {
		return true
	}
	if !c.Member.HasLevel(level) {
		return false
	}
	c.reached.Store(int64(level)) // if this overwrites a higher level, the next call finds that again
	return true
}

// Require returns the refusal of a feature, unless the cluster has it.
func (c *Client) Require(f Feature) error {
	if c.Has(f) {
		return nil
	}
	return f.Refusal()
}

// FitToLevel prepares the settings of a new queue for storing. Below feature level 7 it removes those that earlier
// releases accepted without effect, and refuses those that they did not accept.
func (c *Client) FitToLevel(q *topicconfig.Queue) error {
	if c.Has(Disciplines) {
		return nil
	}
	q.DeadRoute.DefaultReceives = 0
	q.MaxBytes = min(q.MaxBytes, queuedef.BodyMax)
	q.Attributes = maps.Clone(q.Attributes)
	delete(q.Attributes, queuedef.AMQPTimed)
	q.Discipline.Immediate = false
	q.Discipline.Overflow = ""
	switch {
	case q.Discipline != (queuedef.Discipline{}):
		return Disciplines.Refusal()
	case !q.DeadRoute.Enabled && q.DeadRoute.MaxReceives > 0:
		return DroppingLimits.Refusal()
	}
	return nil
}

// CheckLevel fails until the cluster's feature level allows queues. No other call may be made before it succeeds.
func (c *Client) CheckLevel() error {
	if c.leveled.Load() {
		return nil
	}
	err := c.Forwarder.CheckLevel("a queue")
	c.leveled.Store(err == nil)
	return err
}
