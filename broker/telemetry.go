package broker

import (
	"github.com/weirmq/weir/broker/internal/kafka"
	"github.com/weirmq/weir/broker/internal/replica"
)

// Telemetry configures request tracing.
type Telemetry = kafka.Telemetry

// TopicTraffic is what clients wrote to and read from a topic on one broker since it started.
type TopicTraffic = replica.TopicTraffic

// TopicTraffic returns the traffic of the first 1,000 existing topics that had any, sorted by name. A last entry with
// the name "(other)" sums up all further topics.
func (b *Broker) TopicTraffic() []TopicTraffic { return b.partitions.TopicTraffic() }
