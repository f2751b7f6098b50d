package queuedef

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

// The headers that brokers add to records (docs/internals/format/queues.md). Their values are text, for the sake of
// Kafka's consumers.
const (
	HeaderPrefix = "weir.queue."

	HeaderDelay = HeaderPrefix + "delay" // milliseconds from the timestamp, so that only the leader's clock counts
	HeaderDedup = HeaderPrefix + "dedup" // the deduplication id
	HeaderTTL   = HeaderPrefix + "ttl"   // milliseconds
	// HeaderPolicyTTL has the milliseconds that the queue's policies gave the message when it arrived.
	HeaderPolicyTTL = HeaderPrefix + "policy-ttl"

	// Of a record that has moved.
	HeaderID        = HeaderPrefix + "id"       // in hexadecimal
	HeaderSent      = HeaderPrefix + "sent"     // the first record's timestamp
	HeaderSource    = HeaderPrefix + "source"   // the queue that gave it up
	HeaderReceives  = HeaderPrefix + "receives" // deliveries from the queues that gave it up
	HeaderSpilled   = HeaderPrefix + "spilled"  // its offset before it went to the delay topic
	HeaderDue       = HeaderPrefix + "due"      // in the delay topic: Unix milliseconds
	HeaderTarget    = HeaderPrefix + "target"   // in the delay topic: topic id and partition, in hexadecimal
	HeaderDelayedBy = HeaderPrefix + "exchange" // instead of a target: the stored name of the exchange that routes it
	HeaderLeft      = HeaderPrefix + "left"     // with HeaderDelayedBy: milliseconds that remain after this partition
)

func isOwnHeader(h batch.Header) bool { return strings.HasPrefix(h.Key, HeaderPrefix) }

// HeaderValue returns the value of a record's header, or nil if the record lacks it.
func HeaderValue(r *batch.Record, key string) []byte {
	for _, h := range r.Headers {
		if h.Key == key {
			return h.Value
		}
	}
	return nil
}

// NumberHeader returns the number in a header, or missing if there is none. It also ignores a number so large that
// adding a duration could overflow.
func NumberHeader(r *batch.Record, key string, missing int64) int64 {
	const bits = 62
	value := HeaderValue(r, key)
	if value == nil {
		return missing
	}
	n, err := strconv.ParseInt(string(value), 10, bits)
	if err != nil {
		return missing
	}
	return n
}

// WithPolicyTTL returns the headers with which a message enters a queue. As in RabbitMQ, a message keeps the TTL of its
// arrival, so a new policy does not expire a backlog.
func WithPolicyTTL(headers []batch.Header, q *topicconfig.Queue) []batch.Header {
	if !q.PolicyTTL.Set {
		return headers
	}
	return append(slices.Clip(headers), NewNumberHeader(HeaderPolicyTTL, q.PolicyTTL.Max))
}

// EarlierCount returns how often other queues had delivered a record before they gave it up.
func EarlierCount(r *batch.Record) int32 {
	const most = 1 << 30 // so that a sum of two fits
	return int32(min(max(NumberHeader(r, HeaderReceives, 0), 0), most))
}

// DelayOfRecord returns the milliseconds for which a record of a declared queue waits after its timestamp. Kafka's
// producers may have written its header.
func DelayOfRecord(q *topicconfig.Queue, r *batch.Record) int64 {
	delay := NumberHeader(r, HeaderDelay, 0)
	if q.FIFO { // as in SQS, a new delay applies to the messages that wait, so none is due before an earlier one
		delay = DelayOf(q)
	}
	return min(max(delay, 0), AtLeastMs(DelayMax))
}

// DelayOf returns a queue's delay in milliseconds. As AtLeastMs does, it adds 1 to a delay above 0.
func DelayOf(q *topicconfig.Queue) int64 { return q.Delay + min(q.Delay, 1) }

// NewNumberHeader returns a header whose value is a decimal number.
func NewNumberHeader(key string, n int64) batch.Header {
	return batch.Header{Key: key, Value: strconv.AppendInt(nil, n, 10)}
}

// UsersHeaders returns the headers that brokers have not added. They may be the record's own slice.
func UsersHeaders(r *batch.Record) []batch.Header {
	if !slices.ContainsFunc(r.Headers, isOwnHeader) {
		return slices.Clip(r.Headers)
	}
	return slices.DeleteFunc(slices.Clone(r.Headers), isOwnHeader)
}

// PartitionBytes encodes a topic id and a partition, for HeaderTarget and for message ids.
func PartitionBytes(p forward.Partition) []byte {
	return binary.BigEndian.AppendUint32(p.Topic[:], uint32(p.Index))
}

// IDAt returns the id of a message that was first stored at an offset.
func IDAt(p forward.Partition, offset int64) MessageID {
	sum := sha256.Sum256(binary.BigEndian.AppendUint64(PartitionBytes(p), uint64(offset)))
	return MessageID(sum[:len(MessageID{})])
}

// IDOf returns the id of a record of the partition p. A record that has moved brings its id along.
func IDOf(p forward.Partition, r *batch.Record) (id MessageID) {
	if value := HeaderValue(r, HeaderID); len(value) == hex.EncodedLen(len(id)) {
		if _, err := hex.Decode(id[:], value); err == nil {
			return id
		}
	}
	return IDAt(p, r.Offset)
}

// SizeOf returns what a record counts towards the limits of batches and responses.
func SizeOf(r *batch.Record) int {
	const overhead = 32 // of a record, and of a header
	n := overhead + len(r.Key) + len(r.Value)
	for _, h := range r.Headers {
		n += overhead + len(h.Key) + len(h.Value)
	}
	return n
}

// HashKey returns the hash that identifies a FIFO message group. A collision is harmless: the messages of the two
// groups merely wait for each other.
func HashKey(key []byte) uint64 {
	h := fnv.New64a()
	_, _ = h.Write(key) // it cannot fail
	return h.Sum64()
}

// CheckMessage returns why a queue with the settings q refuses a message.
func CheckMessage(q *topicconfig.Queue, m *Message) error {
	extras := SizeOf(&batch.Record{Key: m.Key, Headers: m.Headers})
	switch {
	case len(m.Body) > q.MaxBytes && q.Declared():
		return replica.Explain(batch.ErrTooLarge,
			fmt.Sprintf("the message has %d bytes; the queue's limit is %d", len(m.Body), q.MaxBytes))
	case extras > ExtrasMax:
		return replica.Explain(batch.ErrTooLarge,
			fmt.Sprintf("the message's key and headers take %d bytes; the limit is %d", extras, ExtrasMax))
	case slices.ContainsFunc(m.Headers, isOwnHeader):
		return Invalid("the names of headers that begin with %s are reserved", HeaderPrefix)
	case m.DedupID != "" && !q.FIFO:
		return Invalid("only FIFO queues deduplicate messages")
	case len(m.DedupID) > NameMax:
		return Invalid("a deduplication id has at most %d bytes", NameMax)
	case m.Delay == nil:
		return nil
	case *m.Delay > 0 && q.FIFO:
		return Invalid("a FIFO queue has no delay per message; set the queue's")
	}
	return CheckDuration("delay", *m.Delay, DelayMax)
}

// CheckForLater refuses now what a topic would refuse when the record is due and its sender is gone.
func CheckForLater(t *replica.Topic, r *batch.Record) error {
	switch config := t.Config(); {
	case t.Importing():
		return replica.Explain(ErrLimit, t.CheckWritable().Error())
	case SizeOf(r) > config.MaxBatchBytes:
		return replica.Explain(batch.ErrTooLarge,
			fmt.Sprintf("the message takes %d bytes; the topic's max.message.bytes is %d", SizeOf(r), config.MaxBatchBytes))
	case config.Compact && r.Key == nil:
		return Invalid("the topic %s is compacted, so its messages need a key", t.Name)
	}
	return nil
}

// NewTargetHeader returns the HeaderTarget that sends a delayed record to a partition when it is due.
func NewTargetHeader(to forward.Partition) batch.Header {
	return batch.Header{Key: HeaderTarget, Value: hex.AppendEncode(nil, PartitionBytes(to))}
}

// AtLeastMs converts a duration that begins now into milliseconds, rounded up. It adds 1 to make up for the part of the
// current millisecond that has passed. It returns 0 unless d is above 0.
func AtLeastMs(d time.Duration) int64 {
	if d <= 0 {
		return 0
	}
	return (d + time.Millisecond - 1).Milliseconds() + 1
}
