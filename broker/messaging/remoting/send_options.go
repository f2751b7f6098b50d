package remoting

import (
	"strconv"
	"strings"

	"github.com/weirmq/weir/broker/messaging/queueing/bus"
	wire "github.com/weirmq/weir/broker/messaging/remoting/remotingwire"
)

// The system flags of a send, besides those of its compression. docs/reference/rocketmq-options.md lists all.
const (
	// sendWithheld is set for a message that consumers must not get: one whose transaction is prepared or rolled back.
	sendWithheld = 1 << 2
	// sendInnerBatch asks to store a batch as one message, which consumers unpack.
	sendInnerBatch = 1<<6 | 1<<7
)

// unsupportedProperties ask for more than a delivery to the topic's consumers.
var unsupportedProperties = map[string]string{
	"INNER_MULTI_DISPATCH": "light queues",
	"__LITE_TOPIC":         "lite topics",
	"REPLY_TO_CLIENT":      "request and reply",
	"TIMER_DEL_UNIQKEY":    "recalling a delayed message",
}

// isTrue reads a boolean as Java does.
func isTrue(text string) bool { return strings.EqualFold(text, "true") }

func checkSendFlags(flags int64, half bool) error {
	switch {
	case flags&sendInnerBatch != 0:
		return refuse(wire.RequestCodeNotSupported,
			"weir does not support inner batches (sysFlag %d); send an ordinary batch", flags)
	case flags&sendWithheld != 0 && !half:
		return refuse(wire.MessageIllegal, "sysFlag %d marks a transaction, which needs the property %s", flags, propertyHalf)
	}
	return nil
}

func checkProperties(p wire.Properties) error {
	for name := range p.All {
		if feature := unsupportedProperties[name]; feature != "" {
			return refuse(wire.RequestCodeNotSupported, "weir does not support %s; leave out the property %s", feature, name)
		}
	}
	return nil
}

// priorityOf returns the queue that a message's priority asks for. As in RocketMQ, the priority of a transactional,
// delayed or ordered message is ignored, and counts is then false.
func priorityOf(m *bus.Message) (_ int64, counts bool) {
	text := header(m.Headers, "_SYS_MSG_PRIORITY_")
	if text == "" || m.Delay != nil || m.Key != nil || isTrue(header(m.Headers, propertyHalf)) {
		return 0, false
	}
	priority, err := strconv.ParseInt(text, 10, 32)
	return priority, err == nil && priority >= 0
}
