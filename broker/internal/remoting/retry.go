package remoting

import (
	"math"
	"strings"

	"github.com/weirmq/weir/broker/batch"
	"github.com/weirmq/weir/broker/internal/access/acl"
	"github.com/weirmq/weir/broker/internal/forward"
	"github.com/weirmq/weir/broker/internal/queueing/bus"
)

// These are RocketMQ's. Each retry waits one delay level longer.
const defaultRetries, firstRetryLevel = 16, 3

// sendBack copies a message that its consumer has failed to handle. The consumer moves on once the copy is durable.
func (k *call) sendBack() error {
	group, topic := k.request.Fields["group"], k.request.Fields["originTopic"]
	at, level := unpack(k.number("offset")), k.optional("delayLevel", 0)
	limit := k.optional("maxReconsumeTimes", defaultRetries)
	if k.badField != nil {
		return k.badField
	}
	if _, err := k.topic(retryPrefix+group, acl.Write); err != nil {
		return err
	}
	if at.retry {
		topic = retryPrefix + group
	}
	from, r, err := k.reread(topic, at)
	if err != nil {
		return err
	}
	retries := max(numberHeader(r.Headers, headerRetries, 32), 0)
	m := retryOf(topic, idOf(from, r), r)
	addHeader(&m, headerRetries, decimal(min(retries+1, math.MaxInt32)))
	if retries >= limit || level < 0 {
		return k.storeDeadLetter(group, m)
	}
	if level == 0 {
		level = firstRetryLevel + retries
	}
	m.Delay = new(levelDelay(level))
	return k.store(retryPrefix+group, m)
}

// reread fails if the record is gone. The client then sends its own copy to the retry topic.
func (k *call) reread(topic string, at position) (from forward.Partition, _ *batch.Record, _ error) {
	t, err := k.topic(topic, acl.Read)
	if err != nil {
		return from, nil, err
	}
	from, err = k.partition(t, int64(at.partition))
	if err != nil {
		return from, nil, err
	}
	got, err := k.s.Forwarder.NewReader().Read(k.sc, from, at.offset, 1, 0)
	if err != nil {
		return from, nil, err
	}
	id := k.request.Fields["originMsgId"]
	if len(got.Records) == 0 || got.Records[0].Offset != at.offset || id != "" && id != idOf(from, &got.Records[0]) {
		return from, nil, refuse(codeInvalid, "the message is no longer at offset %d of queue %d of %s", at.offset,
			at.partition, topic)
	}
	return from, &got.Records[0], k.hold(messageBody.growth*sizeOf(got.Records), waitMax)
}

// retryOf copies a record, without its count of retries and what has steered it through a delay.
func retryOf(topic, id string, r *batch.Record) bus.Message {
	m := bus.Message{Key: r.Key, Body: r.Value}
	for _, h := range r.Headers {
		if h.Key != headerRetries && h.Key != headerDue && !strings.HasPrefix(h.Key, "weir.queue.") {
			m.Headers = append(m.Headers, h)
		}
	}
	keepFirst := func(key, value string) {
		if header(m.Headers, key) == "" {
			addHeader(&m, key, value)
		}
	}
	keepFirst(propertyTopic, topic)
	keepFirst(propertyOrigin, id)
	keepFirst(headerID, id)
	keepFirst(headerBorn, decimal(r.Timestamp))
	return m
}

// sendRetry is a send to a retry topic. An orderly consumer retries in place, so it sends only what it has given up.
func (k *call) sendRetry(group string, messages []bus.Message) error {
	k.c.mu.Lock()
	g := k.c.groups[k.stored(group)]
	orderly := g != nil && g.orderly
	k.c.mu.Unlock()
	exhausted := k.optional("reconsumeTimes", 0) > k.optional("maxReconsumeTimes", defaultRetries)
	switch {
	case k.badField != nil:
		return k.badField
	case len(messages) > 1:
		return refuse(codeIllegal, "a retry topic takes no batches")
	case orderly || exhausted:
		return k.storeDeadLetter(group, messages[0])
	}
	return k.store(retryPrefix+group, messages...)
}

func (k *call) storeDeadLetter(group string, m bus.Message) error {
	if _, err := k.groupTopic(deadPrefix + group); err != nil {
		return err
	}
	m.Delay, m.Partition = nil, nil
	return k.store(deadPrefix+group, m)
}
