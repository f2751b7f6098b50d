package topicconfig

import "strings"

// Attributes of AMQP queues that policies can change, and their values. Package queuedef explains the strategy.
const (
	AMQPStrategy = "amqp.strategy"
	AMQPParks    = "amqp.parks"
	AtLeastOnce  = "at-least-once"
	AtMostOnce   = "at-most-once"
)

// The prefix of the names in a virtual host begins with HostStart and ends with HostEnd.
const (
	HostStart = "vhost-"
	HostEnd   = "--"
)

// HostPrefixOf returns the prefix that a name begins with, or "". Its virtual host need not exist.
func HostPrefixOf(name string) string {
	end := strings.Index(name, HostEnd)
	if end < 0 || !strings.HasPrefix(name, HostStart) {
		return ""
	}
	return name[:end+len(HostEnd)]
}
