package broker

import (
	"errors"
	"slices"

	"github.com/weirmq/weir/broker/internal/replica"
	"github.com/weirmq/weir/broker/internal/txncoord"
	"github.com/weirmq/weir/broker/internal/txncoord/txn"
	"github.com/weirmq/weir/broker/partition"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/peek"
)

// Handler makes the calls of the Kafka server's handlers, with their checks of ownership (rule 28). It is for the
// simulator. A broker that has lost its lease closes its connections, so only a request that it had already read gets
// that far, and a client seldom has one there at the right moment.
type Handler struct {
	b  *Broker
	sc *host.Scope
}

// Ask calls request in a new task of the broker, unless that is stopping or has failed. It does not block.
func (b *Broker) Ask(request func(Handler)) {
	if b.sup.Draining() {
		return
	}
	b.sup.Go("broker.ask", func(sc *host.Scope) error {
		request(Handler{b, sc})
		return nil
	})
}

// ListOffsets asks for the end of a partition.
func (h Handler) ListOffsets(topic string, n int32) peek.Marks {
	marks := peek.Refused
	t := h.b.topics.Live(topic)
	if t == nil {
		return marks
	}
	queries := []replica.OffsetQuery{{Topic: t, Partition: n, LeaderEpoch: -1, Target: replica.Latest}}
	if h.b.partitions.FindOffsets(h.sc, h.b.h.Now(), queries) == nil && queries[0].Err == nil {
		marks.HighWatermark = queries[0].Found.Offset
	}
	return marks
}

// Fetch returns the marks of a fetch at an offset, and whether it reports that offset as out of range.
func (h Handler) Fetch(topic string, n int32, offset int64) (marks peek.Marks, outOfRange bool) {
	t := h.b.topics.Live(topic)
	if t == nil {
		return peek.Refused, false
	}
	f := replica.Fetch{Pace: new(h.b.partitions.NewPace())}
	var read replica.ReadResult
	var readErr error
	err := h.b.partitions.NewConsumer(h.sc, func() {}).Fetch(&f, h.b.h.Now(), func() (int, error) {
		f.BeginPass(1)
		defer f.EndPass()
		read, readErr = f.Read(t, &replica.ReadRequest{Partition: n, LeaderEpoch: -1, Offset: offset, NoRecords: true})
		return 0, nil
	})
	outOfRange = errors.Is(readErr, partition.ErrOffsetOutOfRange)
	if err != nil || readErr != nil && !outOfRange {
		return peek.Refused, false
	}
	return peek.Marks{LogStart: read.LogStart, LastStable: read.LastStable, HighWatermark: read.HighWatermark}, outOfRange
}

// OffsetFetch returns a group's offsets as Broker.PeekOffsets does.
func (h Handler) OffsetFetch(groupID, topic string) func(partition int32) int64 {
	stale := h.b.topics.CatchUp(h.sc) != nil
	offsets, _, err := h.b.groups.Offsets(h.sc, groupID, stale)
	if err != nil {
		return nil
	}
	return offsetsIn(topic, offsets)
}

// DescribeTransaction returns the epoch of a transactional id as Broker.PeekProducerEpoch does.
func (h Handler) DescribeTransaction(id string) (epoch int16, answered bool) {
	entry, err := h.b.txns.Describe(id)
	if entry == nil {
		return txn.NoProducer.Epoch, err == nil
	}
	return entry.Producer.Epoch, true
}

// ListTransactions returns the epoch of a transactional id, if the broker lists that id.
func (h Handler) ListTransactions(id string) (epoch int16, listed bool) {
	entries, _ := h.b.txns.List() // there are none after an error
	i := slices.IndexFunc(entries, func(e txn.Entry) bool { return e.ID == id })
	if i < 0 {
		return txn.NoProducer.Epoch, false
	}
	return entries[i].Producer.Epoch, true
}

// VerifyTransaction asks, as a partition's leader does, whether a partition is in the transaction of the producer that
// the coordinator has stored. It returns that producer's epoch, and whether the coordinator accepted it as current.
func (h Handler) VerifyTransaction(id string) (epoch int16, accepted bool) {
	producer, err := h.b.txns.PeekProducer(id)
	if err != nil {
		return producer.Epoch, false
	}
	_, errs := h.b.txns.EnrollLocal(h.sc, txncoord.Enrollment{ID: id, Producer: producer, Partitions: []txn.Partition{{}}})
	return producer.Epoch, errors.Is(errs[0], txn.ErrNotEnrolled)
}
