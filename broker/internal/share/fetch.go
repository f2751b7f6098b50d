package share

import (
	"cmp"
	"errors"
	"slices"
	"time"

	"github.com/weirmq/weir/broker/internal/delivery"
	"github.com/weirmq/weir/broker/internal/delivery/queue"
	"github.com/weirmq/weir/broker/internal/replica"
	"github.com/weirmq/weir/broker/partition"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/window"
	"github.com/weirmq/weir/wal/stream"
)

// partitionBytesMax bounds one read of a partition, except for its first batch.
const partitionBytesMax = 1 << 20

// lookAhead is how many records beyond its limit a fetch considers, because others may be in flight or finished.
const lookAhead = 2000

// recheckEvery bounds how late a fetch notices what does not wake it, such as a revoked permission.
const recheckEvery = time.Second

// Memory admits the copies that a fetch makes, before it acquires their records. If the fetch has acquired any, its
// caller releases the memory.
type Memory interface {
	// Admit reports, without waiting, whether there is memory to copy a read. It may shorten the read to fit. first says
	// that the response is still empty.
	Admit(read *stream.Read, first bool) bool
	// Await waits for the memory of a read that Admit has refused, and reports whether it has got it.
	Await(sc *host.Scope, bytes int) bool
	Release()
}

// FetchRequest asks for records from the partitions of a session.
type FetchRequest struct {
	MaxRecords int64
	MaxBytes   int           // the first batch may exceed it, unless it is 0
	Exact      bool          // do not exceed MaxRecords to complete a batch
	Until      host.Time     // how long to wait for the first record
	Pace       *replica.Pace // of the client's connection
	Memory     Memory

	// Hurry reports whether the wait should end. Waiting is told which parker to wake for that, and nil afterwards.
	Hurry   func() bool
	Waiting func(host.Parker)

	// Denied, if set, reports whether the client may not read a topic. Every pass asks again.
	Denied func(topic string) bool
}

// Fetched is the records acquired from a partition, or its error.
type Fetched struct {
	delivery.Key
	Err         error
	LeaderEpoch int32
	Records     []byte // whole batches, which may include records that were not acquired
	Deliveries  []queue.Delivery

	partition *sharePartition
}

// fetch is one call of Session.Fetch, and runs in the request's task as a replica.Poller. A pass reads the log without
// the service's mutex, and then takes it to lock the records that are still available.
//
// The first pass that acquires records ends the poll, because a further pass would discard a response whose records are
// locked. If the fetch fails after that, giveBack undoes the acquisitions without counting a delivery.
type fetch struct {
	*FetchRequest
	m         *Session
	s         *Service
	reads     replica.Fetch
	keys      []delivery.Key
	committed bool        // the group reads only committed records
	parker    host.Parker // while it waits; guarded by the service's mutex

	// Of the latest pass. Only the last one acquires records.
	out     []Fetched
	records int64
	bytes   int
	urgent  bool // the client should hear of an error at once
	again   bool // another pass may find records without waiting
	wanted  int  // bytes of the first batch that was left out for lack of memory
}

// Fetch acquires records, and waits until there are some. It returns the partitions that have records or an error, and
// fails only if sc ends.
func (m *Session) Fetch(sc *host.Scope, req *FetchRequest) ([]Fetched, error) {
	s := m.g.s
	f := &fetch{FetchRequest: req, m: m, s: s, reads: replica.Fetch{Pace: req.Pace}}
	f.begin()
	err := m.g.consumer.Poll(sc, &f.reads, f, replica.Wait{Since: s.h.Now(), Until: req.Until, Prompt: true})
	f.end()
	if f.records > 0 {
		window.Enter(s.h, window.ShareAcquired)
	}
	// A leader that has been replaced without knowing it could offer records that were acknowledged since (rule 28).
	if err == nil && f.records > 0 && !s.Storage.HoldsFence(sc) {
		err = replica.ErrNotLeader
	}
	if err == nil {
		return f.out, nil
	}
	f.giveBack()
	if !errors.Is(err, replica.ErrNotLeader) {
		return nil, err
	}
	out := make([]Fetched, len(f.keys))
	for i, key := range f.keys {
		out[i] = Fetched{Key: key, Err: err}
	}
	return out, nil
}

func (f *fetch) begin() {
	m := f.m
	f.s.mu.Lock()
	defer f.s.mu.Unlock()
	m.wake() // an earlier fetch gives way
	m.poll, f.committed = f, m.settings.ReadCommitted
	if n := len(m.keys); n > 0 { // the first partition may fill the response, so they take turns
		first := int(m.epoch) % n
		f.keys = slices.Concat(m.keys[first:], m.keys[:first])
	}
}

func (f *fetch) end() {
	f.s.mu.Lock()
	defer f.s.mu.Unlock()
	if f.m.poll == f {
		f.m.poll = nil
	}
}

// giveBack undoes the acquisitions of a response that is not sent.
func (f *fetch) giveBack() {
	f.s.mu.Lock()
	defer f.s.mu.Unlock()
	for _, out := range f.out {
		if !out.partition.isOpen() || f.m.g.partitions[out.Key] != out.partition {
			continue
		}
		acks := make([]queue.Ack, len(out.Deliveries))
		for i, d := range out.Deliveries {
			acks[i] = queue.Ack{Range: d.Range, Outcome: queue.Return}
		}
		// It fails if the locks have ended otherwise.
		f.m.g.modify(out.partition, func(q *queue.Queue) { _ = q.Acknowledge(f.m.member, acks, 0) })
	}
}

// WakeWith implements replica.Poller.
func (f *fetch) WakeWith(p host.Parker) {
	f.Waiting(p)
	f.s.mu.Lock()
	defer f.s.mu.Unlock()
	f.parker = p
}

// Interrupted implements replica.Poller.
func (f *fetch) Interrupted() bool {
	if f.Hurry() {
		return true
	}
	f.s.mu.Lock()
	defer f.s.mu.Unlock()
	return f.m.closed || f.m.poll != f
}

// Discard implements replica.Poller. A pass that acquires records is final, and the others hold nothing.
func (*fetch) Discard() {}

// Pass implements replica.Poller. While it waits for memory it holds no read, no record lock and no turn of its group.
func (f *fetch) Pass(sc *host.Scope) (replica.Progress, error) {
	for {
		progress, err := f.visitAll(sc)
		if f.records == 0 {
			f.Memory.Release()
		}
		if err != nil || progress.Final || f.wanted == 0 {
			return progress, err
		}
		if !f.Memory.Await(sc, f.wanted) {
			return replica.Progress{Final: true}, sc.Err() // the client fetches again
		}
	}
}

// visitAll visits every partition.
func (f *fetch) visitAll(sc *host.Scope) (replica.Progress, error) {
	if err := f.m.g.reading.Acquire(sc, 1); err != nil {
		return replica.Progress{}, err
	}
	defer f.m.g.reading.Release(1)
	f.reads.BeginPass(len(f.keys))
	f.out, f.urgent, f.again = f.out[:0], false, false
	f.wanted = 0
	for _, key := range f.keys {
		out := Fetched{Key: key}
		if out.Err = f.visit(&out); out.Err != nil || len(out.Deliveries) > 0 {
			f.out = append(f.out, out)
		}
		// These errors end the wait, because the client can act on them. Any other is reported only when the wait is over, or
		// the client would retry without a pause.
		f.urgent = f.urgent || errors.Is(out.Err, ErrUnknownTopic) || errors.Is(out.Err, ErrDenied) ||
			errors.Is(out.Err, replica.ErrNotLeader) && !errors.Is(out.Err, replica.ErrMoving)
	}
	f.reads.EndPass()
	return replica.Progress{
		Bytes: f.bytes, Final: f.records > 0 || f.urgent || len(f.keys) == 0, Again: f.again,
		WakeAt: f.s.h.Now().Add(recheckEvery),
	}, sc.Err()
}

// visit acquires what it can from one partition.
func (f *fetch) visit(out *Fetched) error {
	t, err := f.s.topic(out.Topic)
	if err != nil {
		return err
	}
	if f.Denied != nil && f.Denied(t.Name) {
		return ErrDenied
	}
	leader, arriving, err := f.s.Topics.Lookup(t, out.Partition)
	switch {
	case arriving != 0 && t.BeganDormant(out.Partition):
		f.reads.AwaitWake(t, out.Partition)
		return nil
	case arriving != 0:
		f.reads.AwaitArrival(arriving)
		return replica.ErrMoving
	case errors.Is(err, replica.ErrInternalTopic): // share groups see it as empty
		return nil
	case err != nil:
		return err
	}
	out.LeaderEpoch = leader.Epoch
	from, err := f.position(out)
	if from < 0 || f.records >= f.MaxRecords || f.bytes >= f.MaxBytes {
		return err
	}
	want := replica.ReadRequest{
		Partition: out.Partition, LeaderEpoch: -1, Offset: from, Committed: f.committed,
		MaxBytes: max(1, min(f.MaxBytes-f.bytes, partitionBytesMax)), Strict: f.bytes > 0,
	}
	got, err := f.reads.Read(t, &want)
	if err != nil && !errors.Is(err, partition.ErrOffsetOutOfRange) { // a start beyond the end waits for the log
		return err
	}
	// Metadata has a trim before the partition does. Meanwhile two members would wake each other without a pause, each
	// with another load of the deleted offset.
	if trimmed, ok := errors.AsType[*stream.OutOfRangeError](err); ok {
		got.LogStart = max(got.LogStart, trimmed.LogStart)
	}
	if got.Records == nil {
		f.acquire(out, from, got.LogStart, nil)
		return nil
	}
	defer got.Records.Release()
	if !f.Memory.Admit(got.Records, f.bytes == 0) {
		f.wanted = cmp.Or(f.wanted, got.Records.Bytes)
		return nil
	}
	batches, err := batchesOf(&got, from, f.MaxRecords+lookAhead)
	if err != nil {
		f.s.h.Log().Error("failed to read partition", "topic", t.Name, "partition", out.Partition, "error", err)
		return replica.ErrStorage
	}
	f.acquire(out, from, got.LogStart, batches)
	f.take(out, got.Records, batches)
	return nil
}

// position returns the offset to read from, or -1 if nothing can be acquired now.
func (f *fetch) position(out *Fetched) (int64, error) {
	f.s.mu.Lock()
	defer f.s.mu.Unlock()
	m := f.m
	sub, subscribed := m.subscriptions[out.Key]
	if !subscribed {
		return -1, nil
	}
	p := m.g.partition(out.Key, out.LeaderEpoch)
	switch {
	case p == nil:
		return -1, replica.ErrNotLeader
	case !p.isOpen():
		return -1, p.err
	// Nothing is delivered while the group's state cannot be stored, or before the write that a new subscription waits for
	// (see subscription).
	case m.g.stalled || sub.partition == p && p.durable < sub.sequence:
		return -1, nil
	}
	out.partition, p.queue.Limits = p, limitsOf(m.settings)
	if from, ok := p.queue.Next(); ok {
		return from, nil
	}
	return -1, nil
}

// acquire locks the available records of batches for the member. It first gives up the records below logStart, which
// the log no longer has.
func (f *fetch) acquire(out *Fetched, from, logStart int64, batches []queue.Batch) {
	if len(batches) == 0 && logStart <= from {
		return
	}
	f.s.mu.Lock()
	defer f.s.mu.Unlock()
	m, p := f.m, out.partition
	if m.closed || m.g.partitions[out.Key] != p {
		return
	}
	m.g.modify(p, func(q *queue.Queue) {
		q.Trim(logStart)
		out.Deliveries = q.Acquire(queue.Request{
			Holder: m.member, Until: f.s.h.Now().Add(m.lockDuration()), Max: f.MaxRecords - f.records, Exact: f.Exact,
		}, batches)
	})
	next, ok := p.queue.Next()
	f.again = f.again || ok && next != from
}
