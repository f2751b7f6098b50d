package interop

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"
	"unicode/utf8"

	"github.com/weirmq/weir/sim/check"
)

// audience is the readers that have one position in the topic, and so get each message between them.
type audience string

const (
	kafkaConsumer  audience = "the Kafka consumer"
	kafkaShare     audience = "the Kafka share group"
	queueConsumers audience = "the SQS, MNS and AMQP consumers"
	wholeGroup     audience = "the RocketMQ group"
	taggedGroup    audience = "the RocketMQ group with a filter"
	mqttSession    audience = "the MQTT session"
	mqttShare      audience = "the shared MQTT subscription"
)

// selects reports whether the audience has subscribed to a message.
func (a audience) selects(m *message) bool {
	switch a {
	case taggedGroup:
		return m.properties[rocketMQTag] == selectedTag
	case mqttSession, mqttShare: // the key must be an MQTT topic
		return m.key != "" && utf8.ValidString(m.key)
	}
	return true
}

// place is where a Kafka consumer has found a message.
type place struct {
	partition int32
	offset    int64
}

// message is what a client has sent, and what has become of it.
type message struct {
	content
	value  check.Value
	writer protocol
	// outcome is Failed for as long as nobody may read it: also while its transaction is open.
	outcome    check.Outcome
	sentAt     int64
	appendedBy int64 // when it was known to be in the log; check.NoReturn until then
	compressed bool

	readBy    []audience
	place     *place
	removable bool // DeleteRecords or retention may have taken it
}

func (m *message) delayed() bool { return m.properties[rocketMQDue] != "" }

func (m *message) String() string {
	return fmt.Sprintf("%s (sent over %s at %v, outcome %v, key %q, read by %q)",
		m.value, m.writer, time.Duration(m.sentAt), m.outcome, m.key, m.readBy)
}

// ledger judges what is read from one topic by what was sent to it.
type ledger struct {
	topic     string // as its clients name it
	compacted bool
	// clockError bounds how far the brokers' wall clocks have been apart, from a time until now.
	clockError func(since int64) time.Duration

	messages []*message // in the order of sentAt
	byValue  map[check.Value]*message
}

func (l *ledger) add(m *message) {
	if l.byValue == nil {
		l.byValue = map[check.Value]*message{}
	}
	l.messages, l.byValue[m.value] = append(l.messages, m), m
}

// read checks a delivery, and returns its message.
func (l *ledger) read(by audience, reader protocol, v check.Value, got content) (*message, error) {
	m := l.byValue[v]
	switch {
	case m == nil:
		return nil, fmt.Errorf("nobody sent it to this topic: %s", got)
	case m.outcome == check.Failed:
		return nil, fmt.Errorf("%s was refused, or its transaction has not committed", m)
	case !by.selects(m):
		return nil, fmt.Errorf("%s is outside the subscription", m)
	}
	want := m.shownBy(reader, l.topic)
	if reader == rocketMQ && m.writer != rocketMQ { // the broker makes these up
		got.properties = maps.Clone(got.properties)
		delete(got.properties, rocketMQID)
		delete(got.properties, rocketMQBorn)
	}
	if !got.equal(&want) {
		return nil, fmt.Errorf("%s has changed\n   got: %s\n  want: %s", m, got, want)
	}
	if !slices.Contains(m.readBy, by) {
		m.readBy = append(m.readBy, by)
	}
	return m, nil
}

// locate notes where a message is. Only an interrupted move of a delayed one may store it twice.
func (m *message) locate(at place, interrupted func(since int64) bool) error {
	if m.place != nil && *m.place != at && (!m.delayed() || !interrupted(m.sentAt)) {
		return fmt.Errorf("%s was sent once, and is at %v and at %v", m, *m.place, at)
	}
	if m.place == nil {
		m.place = &at
	}
	return nil
}

// allowDeletion precedes a DeleteRecords request for offsets that the Kafka consumer has read.
func (l *ledger) allowDeletion(below place) {
	for _, m := range l.messages {
		if m.place != nil && m.place.partition == below.partition && m.place.offset < below.offset {
			m.removable = true
		}
	}
}

// allowExpiry follows the end of a retention limit.
func (l *ledger) allowExpiry(retention time.Duration, now int64) {
	for _, m := range l.messages {
		age := time.Duration(now-m.sentAt) + time.Millisecond // timestamps are rounded down
		m.removable = m.removable || age+l.clockError(m.sentAt) >= retention
	}
}

// mayBeRemoved reports whether the topic's settings and its clients' requests allow that a message is gone.
func (l *ledger) mayBeRemoved(m *message) bool {
	return m.removable || l.compacted && slices.ContainsFunc(l.messages, func(other *message) bool {
		return other != m && other.key == m.key && other.outcome != check.Failed && mayFollow(other, m)
	})
}

func mayFollow(later, earlier *message) bool {
	if later.place != nil && earlier.place != nil {
		return later.place.partition == earlier.place.partition && later.place.offset > earlier.place.offset
	}
	return later.appendedBy >= earlier.sentAt
}

// owed returns the messages that an audience has yet to get. One whose outcome is unknown is owed to all as soon as
// anybody has read it.
func (l *ledger) owed(to audience) (list []*message) {
	for _, m := range l.messages {
		stored := m.outcome == check.OK || len(m.readBy) > 0
		if stored && to.selects(m) && !slices.Contains(m.readBy, to) && !l.mayBeRemoved(m) {
			list = append(list, m)
		}
	}
	return list
}

// requireKept is given all that a new Kafka consumer has read, which must include what earlier ones have.
func (l *ledger) requireKept(found map[check.Value]bool) (err error) {
	for _, m := range l.messages {
		if m.place != nil && !found[m.value] && !l.mayBeRemoved(m) {
			err = errors.Join(err, fmt.Errorf("%s is no longer at %v", m, *m.place))
		}
	}
	return err
}
