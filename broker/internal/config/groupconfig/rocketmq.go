package groupconfig

import (
	"slices"
	"strconv"

	"github.com/weirmq/weir/broker/internal/config/topicconfig"
	"github.com/weirmq/weir/controller/metadata"
)

// The keys of the settings that only RocketMQ's tools set and show.
const (
	rocketPrefix    = "rocketmq."
	rocketBroadcast = rocketPrefix + "broadcast.enable"
	rocketConsume   = rocketPrefix + "consume.enable"
	rocketFromMin   = rocketPrefix + "from.min.enable"
	rocketOrderly   = rocketPrefix + "orderly"
)

var rocketSettings = []topicconfig.Setting{
	own(rocketBroadcast, "true", topicconfig.Flag(), "Whether broadcast consumers get messages."),
	own(rocketConsume, "true", topicconfig.Flag(), "Whether any consumer gets messages."),
	own(rocketFromMin, "true", topicconfig.Flag(), "No effect, as in RocketMQ."),
	own(rocketOrderly, "false", topicconfig.Flag(), "No effect: a message group is always delivered in order."),
}

// The bounds of RocketMQ.Retries. They follow from those of share.delivery.count.limit, which counts the first attempt.
const RetriesMin, RetriesMax = 1, 24

// RocketMQ holds the settings of a RocketMQ consumer group.
type RocketMQ struct {
	Consume, Broadcast, FromMin, Orderly bool
	Retries                              int
}

// RocketMQDefaults returns the settings of a group that no administrator has changed.
func RocketMQDefaults() RocketMQ {
	return RocketMQ{Consume: true, Broadcast: true, FromMin: true, Retries: 16}
}

// LookupRocketMQ returns the settings of a group, which need not exist.
func LookupRocketMQ(s *metadata.State, id string) RocketMQ {
	c := RocketMQDefaults()
	for _, entry := range s.Entities().Get(Kind, id) {
		switch enabled := entry.Value == "true"; entry.Key {
		case rocketBroadcast:
			c.Broadcast = enabled
		case rocketConsume:
			c.Consume = enabled
		case rocketFromMin:
			c.FromMin = enabled
		case rocketOrderly:
			c.Orderly = enabled
		case deliveryLimit:
			c.Retries = number(entry.Value) - 1
		}
	}
	return c
}

// Apply returns a group's overrides with these settings. It stores no default, and keeps the group's other overrides.
func (c RocketMQ) Apply(current topicconfig.Overrides) (topicconfig.Overrides, error) {
	changes := c.changes()
	for i, usual := range RocketMQDefaults().changes() {
		if changes[i].Value == usual.Value {
			changes[i].Op = topicconfig.Delete
		}
	}
	return current.ApplyWith(slices.Concat(Settings, rocketSettings), "group", changes)
}

func (c RocketMQ) changes() []topicconfig.Change {
	return []topicconfig.Change{
		{Op: topicconfig.Set, Name: rocketBroadcast, Value: strconv.FormatBool(c.Broadcast)},
		{Op: topicconfig.Set, Name: rocketConsume, Value: strconv.FormatBool(c.Consume)},
		{Op: topicconfig.Set, Name: rocketFromMin, Value: strconv.FormatBool(c.FromMin)},
		{Op: topicconfig.Set, Name: rocketOrderly, Value: strconv.FormatBool(c.Orderly)},
		{Op: topicconfig.Set, Name: deliveryLimit, Value: strconv.Itoa(c.Retries + 1)},
	}
}
