package records

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/broker/batch"
	"github.com/weirmq/weir/broker/console"
)

// Limits of one fetch, and of the window: the number of offsets that one backward step reads.
const (
	fetchPartitions = 256
	fetchBytes      = 4 << 20
	partitionBytes  = 2 << 20
	fetchWaitMs     = 1000 // for records that the broker has to load from the store

	windowGrowth = 4
	windowMax    = 1 << 50 // crosses the largest gaps, and cannot overflow
)

var errNotLoaded = errors.New("its records came too late; the object store may be slow, or a quota throttles you")

// step is the offsets [from, to) of one partition that one fetch is to read. They lie on one side of the last stable
// offset, because only a read_committed fetch lists the aborted transactions, and only a read_uncommitted fetch reads
// beyond that offset.
type step struct {
	*part
	from, to int64
}

func (s *scan) stepOf(p *part) step {
	st := step{p, p.low, p.high}
	if s.backward() {
		st.from = max(p.low, p.high-p.window)
	}
	switch {
	case st.from >= p.stable || st.to <= p.stable:
	case s.backward():
		st.from = p.stable
	default:
		st.to = p.stable
	}
	return st
}

func (st step) isolation() int8 {
	if st.from < st.stable {
		return readCommitted
	}
	return readUncommitted
}

// nextRound returns the steps of the next fetch. It takes the first partition that needs more records, and adds those
// with the same leader and isolation level, unless a partition has to be fetched alone.
func (s *scan) nextRound() (round []step) {
	leader := func(st step) int32 { return s.topic.Partitions[st.id].Leader }
	for _, p := range s.parts {
		s.ruleOut(p)
		if !p.wantsMore() {
			continue
		}
		st := s.stepOf(p)
		if len(round) == 0 || !p.alone && leader(st) == leader(round[0]) && st.isolation() == round[0].isolation() {
			round = append(round, st)
		}
		if round[0].alone || len(round) == fetchPartitions {
			break
		}
	}
	return round
}

// read runs one fetch and offers its records to the page. It then moves the partitions that got records to the end of
// s.parts, so that the others have their turn.
func (s *scan) read(ctx context.Context, round []step) error {
	allowance := min(fetchBytes/len(round), partitionBytes)
	fetched, err := s.fetch(ctx, round, allowance)
	if failure, ok := errors.AsType[*console.CallError](err); ok && failure.Failure == console.FailedTooLarge {
		s.skipTooLarge(round)
		return nil
	}
	if ctx.Err() != nil {
		return ctx.Err()
	}
	decoding, cancel := context.WithDeadline(ctx, s.deadline.Add(decodeGrace))
	defer cancel()
	served := map[*part]bool{}
	for _, st := range round {
		got := fetched[st.id]
		s.ruleOut(st.part)
		switch {
		case got == nil: // a quota leaves every partition out
			st.err = err
		case got.ErrorCode == kerr.TopicAuthorizationFailed.Code:
			return kerr.TopicAuthorizationFailed
		case got.ErrorCode != 0:
			st.err = kerr.ErrorForCode(got.ErrorCode)
		// Leave the partition for later if the page has no room for it, if nothing came, or if the budget is spent. The first
		// partition with records is decoded even then, so that every fetch makes progress.
		case st.full || len(got.RecordBatches) == 0 || len(served) > 0 && s.spent():
		case s.backward():
			s.stepBackward(decoding, st, got, allowance)
			served[st.part] = true
		default:
			s.stepForward(decoding, st, got)
			served[st.part] = true
		}
	}
	// Nothing came, as when the broker is still loading the records. Move the first partition back anyway, so that it does
	// not hold up the partitions of other leaders.
	if len(served) == 0 {
		served[round[0].part] = true
		if s.spent() {
			round[0].err = cmp.Or(round[0].err, errNotLoaded)
		}
	}
	waiting := slices.DeleteFunc(slices.Clone(s.parts), func(p *part) bool { return served[p] })
	s.parts = append(waiting, slices.DeleteFunc(s.parts, func(p *part) bool { return !served[p] })...)
	return nil
}

func (s *scan) fetch(
	ctx context.Context, round []step, allowance int,
) (map[int32]*kmsg.FetchResponseTopicPartition, error) {
	topic := kmsg.FetchRequestTopic{Topic: s.topic.Topic, TopicID: s.topic.ID}
	for _, st := range round {
		p := kmsg.NewFetchRequestTopicPartition()
		p.Partition, p.FetchOffset, p.PartitionMaxBytes = st.id, st.from, int32(allowance)
		topic.Partitions = append(topic.Partitions, p)
	}
	req := kmsg.NewPtrFetchRequest()
	req.Topics, req.IsolationLevel = []kmsg.FetchRequestTopic{topic}, round[0].isolation()
	req.MinBytes, req.MaxBytes, req.MaxWaitMillis, req.SessionEpoch = 1, fetchBytes, fetchWaitMs, -1
	resp, err := req.RequestWith(ctx, s.topic.client.Broker(int(s.topic.Partitions[round[0].id].Leader)))
	if err != nil {
		return nil, err
	}
	// The client sleeps for the throttle time before its next request, so end the page if that would pass the deadline.
	s.page.Throttled = time.Duration(resp.ThrottleMillis)*time.Millisecond > max(0, time.Until(s.deadline))
	fetched := map[int32]*kmsg.FetchResponseTopicPartition{}
	for _, t := range resp.Topics {
		for i := range t.Partitions {
			fetched[t.Partitions[i].Partition] = &t.Partitions[i]
			s.Budget -= len(t.Partitions[i].RecordBatches)
		}
	}
	return fetched, kerr.ErrorForCode(resp.ErrorCode)
}

// skipTooLarge handles a response that was too large. Successive calls narrow the fetch to one partition and then to
// one offset, which is listed as too large and skipped.
func (s *scan) skipTooLarge(round []step) {
	s.Budget -= console.ResultBytesMax
	st := round[0]
	switch {
	case len(round) > 1:
		for _, other := range round {
			other.alone = true
		}
	case s.backward() && st.to-st.from > 1:
		st.window = 1
	case s.backward():
		st.high = st.from
		s.offer(st.part, tooLarge(st.from))
	default:
		st.low = st.from + 1
		s.offer(st.part, tooLarge(st.from))
	}
}

func tooLarge(offset int64) Record {
	return Record{Offset: offset, Timestamp: -1, State: stateTooLarge, ProducerID: batch.NoProducer}
}

func (s *scan) stepForward(ctx context.Context, st step, got *kmsg.FetchResponseTopicPartition) {
	reached, _ := s.decode(ctx, st, got, func(r Record) bool {
		s.offer(st.part, r)
		return !st.full
	})
	if !st.full {
		st.low = min(reached, st.to)
	}
}

// stepBackward offers the records of a window, newest first. Kafka only fetches forward, so the records are of use only
// if the fetch has reached the window's end. Otherwise stepBackward drops them and halves the window. A window of one
// offset is always covered.
func (s *scan) stepBackward(ctx context.Context, st step, got *kmsg.FetchResponseTopicPartition, allowance int) {
	if first, err := batch.Parse(got.RecordBatches); err == nil { // so that no batch is decoded twice
		st.from = max(st.low, min(st.from, first.BaseOffset()))
	}
	var newest []Record
	scanned := s.page.Scanned
	reached, size := s.decode(ctx, st, got, func(r Record) bool {
		if len(newest) > s.Limit { // keep one more than a page: the extra one marks the partition as full
			newest = newest[1:]
		}
		newest = append(newest, r)
		return true
	})
	if reached < st.to {
		st.window, s.page.Scanned = max(1, min(st.window, st.to-st.from)/2), scanned
		return
	}
	if size <= allowance/windowGrowth {
		st.window = min(st.window*windowGrowth, windowMax)
	}
	st.high = st.from
	for i := len(newest) - 1; i >= 0 && !st.full; i-- {
		s.offer(st.part, newest[i])
	}
}

// decode visits the matches among a step's offsets, until visit returns false or the budget ends. It returns the offset
// after the batches that it has finished, and their bytes.
func (s *scan) decode(
	ctx context.Context, st step, got *kmsg.FetchResponseTopicPartition, visit func(Record) bool,
) (reached int64, size int) {
	reached = st.from
	outcomes := outcomes{pending: got.AbortedTransactions, aborting: map[int64]bool{}, stable: st.stable}
	for reached < st.to {
		b, err := batch.Parse(got.RecordBatches[size:])
		if err != nil {
			break // the response may end within a batch
		}
		state := outcomes.stateOf(b)
		if b.BaseOffset() < st.to && !s.decodeBatch(ctx, st, b, state, visit) {
			break
		}
		reached, size = max(reached, b.NextOffset()), size+len(b)
		if s.spent() {
			break
		}
	}
	return reached, size
}

func (s *scan) decodeBatch(ctx context.Context, st step, b batch.Batch, state string, visit func(Record) bool) bool {
	switch {
	case b.Count() == 0, b.Control() && (!s.Uncommitted || s.selective()):
		return true
	case state == stateAborted && !s.Uncommitted:
		s.page.HidAborted = true
		return true
	}
	if err := s.decoder.OpenCompacted(b); err != nil { // the broker has verified it, so only its size can be at fault
		s.Budget -= unpackedBytesMax
		return visit(tooLarge(max(st.from, b.BaseOffset())))
	}
	var r batch.Record
	for s.decoder.Next(&r) {
		if b.Codec() != batch.None {
			s.Budget -= s.decoder.RecordSize()
		}
		if r.Offset < st.from || r.Offset >= st.to {
			continue
		}
		s.page.Scanned++
		if b.Control() {
			r.Key, r.Value = nil, nil
		}
		match, matches := s.view(ctx, b, &r, state)
		if matches && !visit(match) {
			return false
		}
	}
	st.err = s.decoder.Err()
	return st.err == nil
}

// outcomes follows the transactions of one partition through the batches of a response.
type outcomes struct {
	pending  []kmsg.FetchResponseTopicPartitionAbortedTransaction // those that have yet to begin
	aborting map[int64]bool                                       // by producer id
	stable   int64
}

// stateOf returns the transaction state of the records in b. It must be called for each batch in order, because it
// tracks which aborted transactions have begun and ended.
func (o *outcomes) stateOf(b batch.Batch) string {
	o.pending = slices.DeleteFunc(o.pending, func(t kmsg.FetchResponseTopicPartitionAbortedTransaction) bool {
		begun := t.FirstOffset < b.NextOffset()
		if begun {
			o.aborting[t.ProducerID] = true
		}
		return begun
	})
	switch key, _, _ := b.ControlRecord(); {
	case b.Control() && len(key) >= 4 && key[2] == 0 && key[3] == 0: // the key is a version and a type; 0 is abort
		delete(o.aborting, b.ProducerID())
		return stateAbortMarker
	case b.Control():
		return stateCommitMarker
	case !b.Transactional():
		return ""
	case b.BaseOffset() >= o.stable:
		return stateUndecided
	case o.aborting[b.ProducerID()]:
		return stateAborted
	}
	return stateCommitted
}
