package queueing

import (
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"hash/fnv"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/weirmq/weir/broker/batch"
	"github.com/weirmq/weir/broker/internal/config/topicconfig"
	"github.com/weirmq/weir/broker/internal/forward"
	"github.com/weirmq/weir/broker/internal/replica"
)

// The headers of this package (docs/format/queues.md). Their values are text, for the sake of Kafka's consumers.
const (
	headerPrefix = "weir.queue."

	headerDelay = headerPrefix + "delay" // milliseconds from the timestamp, so that only the leader's clock counts
	headerDedup = headerPrefix + "dedup" // the deduplication id
	headerTTL   = headerPrefix + "ttl"   // milliseconds

	// Of a record that has moved.
	headerID        = headerPrefix + "id"       // in hexadecimal
	headerSent      = headerPrefix + "sent"     // the first record's timestamp
	headerSource    = headerPrefix + "source"   // the queue that gave it up
	headerReceives  = headerPrefix + "receives" // deliveries from the queues that gave it up
	headerSpilled   = headerPrefix + "spilled"  // its offset before it went to the delay topic
	headerDue       = headerPrefix + "due"      // in the delay topic: Unix milliseconds
	headerTarget    = headerPrefix + "target"   // in the delay topic: topic id and partition, in hexadecimal
	headerDelayedBy = headerPrefix + "exchange" // instead of that: the stored name of the exchange that routes it when due
	headerLeft      = headerPrefix + "left"     // with that: milliseconds of its delay that remain after this partition
)

func isOwnHeader(h batch.Header) bool { return strings.HasPrefix(h.Key, headerPrefix) }

// header returns nil for one that the record lacks.
func header(r *batch.Record, key string) []byte {
	for _, h := range r.Headers {
		if h.Key == key {
			return h.Value
		}
	}
	return nil
}

// numberHeader returns missing unless the header holds a number that sums with durations can take.
func numberHeader(r *batch.Record, key string, missing int64) int64 {
	const bits = 62
	value := header(r, key)
	if value == nil {
		return missing
	}
	n, err := strconv.ParseInt(string(value), 10, bits)
	if err != nil {
		return missing
	}
	return n
}

func earlierCount(r *batch.Record) int32 {
	const most = 1 << 30 // so that a sum of two fits
	return int32(min(max(numberHeader(r, headerReceives, 0), 0), most))
}

// dueOf returns when a record of a declared queue is due, or 0. Kafka's producers may have written its header.
func dueOf(q *topicconfig.Queue, r *batch.Record) int64 {
	delay := numberHeader(r, headerDelay, 0)
	if q.FIFO { // as in SQS, a new delay applies to the messages that wait, so none is due before an earlier one
		delay = delayOf(q)
	}
	if delay <= 0 {
		return 0
	}
	return r.Timestamp + min(delay, atLeastMs(DelayMax))
}

// delayOf rounds a queue's delay up, as atLeastMs does.
func delayOf(q *topicconfig.Queue) int64 { return q.Delay + min(q.Delay, 1) }

func newNumberHeader(key string, n int64) batch.Header {
	return batch.Header{Key: key, Value: strconv.AppendInt(nil, n, 10)}
}

// usersHeaders returns the headers that are not this package's. They may be the record's own slice.
func usersHeaders(r *batch.Record) []batch.Header {
	if !slices.ContainsFunc(r.Headers, isOwnHeader) {
		return slices.Clip(r.Headers)
	}
	return slices.DeleteFunc(slices.Clone(r.Headers), isOwnHeader)
}

func partitionBytes(p forward.Partition) []byte {
	return binary.BigEndian.AppendUint32(p.Topic[:], uint32(p.Index))
}

// idAt returns the id of a message that was first stored at an offset.
func idAt(p forward.Partition, offset int64) MessageID {
	sum := sha256.Sum256(binary.BigEndian.AppendUint64(partitionBytes(p), uint64(offset)))
	return MessageID(sum[:len(MessageID{})])
}

func idOf(p forward.Partition, r *batch.Record) (id MessageID) {
	if value := header(r, headerID); len(value) == hex.EncodedLen(len(id)) {
		if _, err := hex.Decode(id[:], value); err == nil {
			return id
		}
	}
	return idAt(p, r.Offset)
}

func sizeOf(r *batch.Record) int {
	const overhead = 32 // of a record, and of a header
	n := overhead + len(r.Key) + len(r.Value)
	for _, h := range r.Headers {
		n += overhead + len(h.Key) + len(h.Value)
	}
	return n
}

// hashKey identifies a FIFO group. Two groups with the same hash only wait for each other.
func hashKey(key []byte) uint64 {
	h := fnv.New64a()
	_, _ = h.Write(key) // it cannot fail
	return h.Sum64()
}

func checkMessage(q *topicconfig.Queue, m *Message) error {
	extras := sizeOf(&batch.Record{Key: m.Key, Headers: m.Headers})
	switch {
	case len(m.Body) > q.MaxBytes && q.Declared():
		return replica.Explain(batch.ErrTooLarge,
			fmt.Sprintf("the message has %d bytes; the queue's limit is %d", len(m.Body), q.MaxBytes))
	case extras > ExtrasMax:
		return replica.Explain(batch.ErrTooLarge,
			fmt.Sprintf("the message's key and headers take %d bytes; the limit is %d", extras, ExtrasMax))
	case slices.ContainsFunc(m.Headers, isOwnHeader):
		return invalid("the names of headers that begin with %s are reserved", headerPrefix)
	case m.DedupID != "" && !q.FIFO:
		return invalid("only FIFO queues deduplicate messages")
	case len(m.DedupID) > NameMax:
		return invalid("a deduplication id has at most %d bytes", NameMax)
	case m.Delay == nil:
		return nil
	case *m.Delay > 0 && q.FIFO:
		return invalid("a FIFO queue has no delay per message; set the queue's")
	}
	return checkDuration("delay", *m.Delay, DelayMax)
}

// checkForLater refuses now what a topic would refuse when the record is due and its sender is gone.
func checkForLater(t *replica.Topic, r *batch.Record) error {
	switch config := t.Config(); {
	case sizeOf(r) > config.MaxBatchBytes:
		return replica.Explain(batch.ErrTooLarge,
			fmt.Sprintf("the message takes %d bytes; the topic's max.message.bytes is %d", sizeOf(r), config.MaxBatchBytes))
	case config.Compact && r.Key == nil:
		return invalid("the topic %s is compacted, so its messages need a key", t.Name)
	}
	return nil
}

func newTargetHeader(to forward.Partition) batch.Header {
	return batch.Header{Key: headerTarget, Value: hex.AppendEncode(nil, partitionBytes(to))}
}

// atLeastMs converts a duration that begins now. One more makes up for the part of this millisecond that has passed.
func atLeastMs(d time.Duration) int64 {
	if d <= 0 {
		return 0
	}
	return (d + time.Millisecond - 1).Milliseconds() + 1
}
