package cluster

import (
	"errors"
	"fmt"

	"github.com/weirmq/weir/broker/batch"
	"github.com/weirmq/weir/broker/internal/forward"
	"github.com/weirmq/weir/broker/internal/messaging/queueing/queuedef"
	"github.com/weirmq/weir/broker/internal/replica"
	"github.com/weirmq/weir/broker/internal/session"
	"github.com/weirmq/weir/metadata"
)

// Feature is something that brokers may use only from a feature level on, because older ones would not understand it.
// It is refused below that level. Prefer that to a new method of Behavior, so that the code keeps one behavior.
type Feature uint8

// The features. The table named refusals has the level and the error of each.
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
	ConsumerPriorities
	Policies
	featureCount
)

// HalfFeature names transactional messages in errors.
const HalfFeature = "a transactional message"

// refusals has the level of each Feature, and the error that refuses it below that level.
var refusals = [featureCount]struct {
	level metadata.Level
	err   error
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
	ConsumerPriorities: {metadata.LevelDelivery, replica.Explain(queuedef.ErrInvalid,
		fmt.Sprintf("consumer priorities need feature level %d", metadata.LevelDelivery))},
	Policies: {metadata.LevelSafeguards,
		replica.Explain(queuedef.ErrInvalid, session.NeedsLevel("a policy", metadata.LevelSafeguards))},
}

func invalidBelowDelivery(what string) error {
	return replica.Explain(queuedef.ErrInvalid, session.NeedsLevel(what, metadata.LevelDelivery))
}

func unavailableBelowDelivery(what string) error {
	return replica.Explain(forward.ErrUnavailable, session.NeedsLevel(what, metadata.LevelDelivery))
}

// level returns the cluster's feature level, or some level of at least wanted that the cluster has had. A level never
// falls, so level takes no lock once it has seen wanted.
func (c *Client) level(wanted metadata.Level) metadata.Level {
	level := metadata.Level(c.reached.Load())
	if level < wanted {
		c.Member.Meta.Read(func(s *metadata.State) { level = s.Level() })
		c.reached.Store(int64(level)) // if this overwrites a higher level, the next call finds that again
	}
	return level
}

// Require returns the refusal of a feature, unless the cluster has it.
func (c *Client) Require(f Feature) error {
	if row := refusals[f]; c.level(row.level) < row.level {
		return row.err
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
