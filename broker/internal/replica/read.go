package replica

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/weirmq/weir/broker/partition"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/invariant"
	"github.com/weirmq/weir/internal/probe"
	"github.com/weirmq/weir/objectstore/bandwidth"
	"github.com/weirmq/weir/wal/stream"
)

// Consumer is the read-ahead state of one client connection. One task uses it at a time.
type Consumer struct {
	ps   *Partitions
	sc   *host.Scope
	wake func()
	cold *stream.Reader // nil until a read misses the tail cache

	emptied map[stream.ID]Gap // for each stream, the empty batches that its latest read skipped; see readVisible
}

// NewConsumer returns a consumer that lives as long as sc. It calls wake when records have been loaded.
func (ps *Partitions) NewConsumer(sc *host.Scope, wake func()) *Consumer {
	return &Consumer{ps: ps, sc: sc, wake: wake}
}

// Fetch collects one response from many partitions, in one or more passes. It is usable only inside Consumer.Fetch or
// Consumer.Poll, which check the fence once for all its reads.
//
// It belongs to the task that fetches. The check comes after the reads, so a broker that was replaced in between
// returns ErrNotLeader instead of stale watermarks or a false out-of-range error (rule 28).
type Fetch struct {
	coldFetch
	// Pace is the state of the client's connection, which Consumer.Fetch updates.
	Pace *Pace

	// Of the latest pass.
	partitions int                  // how many partitions the pass was to read
	arriving   int                  // partitions that are about to open here
	movesUntil host.Time            // until then it is worth waiting for the outcome of a move
	parts      []partitionRead      // the partitions that it read, which a long poll can watch
	logs       []Readable           // the same for partitions of the offsets topic
	latest     *stream.Read         // the records read from the last of parts
	outOfRange bool                 // a requested offset was out of range, which takes a stricter check of the fence
	truncated  bool                 // a partition has more records than the response
	aborts     partition.AbortIndex // of the partition that is being read

	// What a long poll is registered with, between watch and unwatch.
	waiter        fetchWaiter
	watched       []partitionRead
	watchedLogs   []Readable
	watchesTopics bool // it is also woken when any partition opens
}

// hintWait is how long a fetch waits for the outcome of a move, which normally takes a few milliseconds. Without the
// wait, the client would learn that this broker no longer leads, but not which broker does.
const hintWait = 200 * time.Millisecond

// Fetch calls gather, which reads through f and returns how many record bytes it kept. If the broker's lease has
// lapsed, Fetch first waits for its renewal, but not past leaseBy. After an error the caller must discard what it read.
// ErrNotLeader means that the broker may have been fenced, so that watermarks and out-of-range errors may be stale too
// (rule 28).
func (c *Consumer) Fetch(f *Fetch, leaseBy host.Time, gather func() (int, error)) error {
	ps := c.ps
	f.consumer, f.began = c, ps.h.Now()
	defer func() { f.consumer = nil }()
	ps.member.WaitForLease(c.sc, leaseBy) // a Java consumer that is rejected at once retries at once
	bytes, err := gather()
	if err != nil {
		return err
	}
	f.Pace.sent(f, bytes)
	if tail := bytes - f.finish(); tail > 0 { // cold reads are charged for their GETs
		if err := ps.storage.Bandwidth().Wait(c.sc, bandwidth.Tail, int64(tail)); err != nil {
			return err
		}
	}
	//guard:refuse CanRejectOffset CanServeReads
	if f.outOfRange && !ps.storage.CanRejectOffset(c.sc) || !f.outOfRange && !ps.storage.CanServeReads() {
		return ErrNotLeader
	}
	f.countTraffic()
	return nil
}

// BeginPass forgets the previous pass and prepares to read n partitions. EndPass must follow.
func (f *Fetch) BeginPass(n int) {
	f.begin()
	f.partitions, f.logs, f.truncated = n, f.logs[:0], false
	f.parts, f.arriving, f.movesUntil, f.outOfRange = slices.Grow(f.parts[:0], n), 0, 0, false
}

// ReadRequest asks for whole batches of a partition, from the one that holds Offset.
type ReadRequest struct {
	Partition   int32
	LeaderEpoch int32 // that the client expects; -1 for any
	Offset      int64
	MaxBytes    int
	Strict      bool // MaxBytes applies to the first batch too
	Committed   bool // stop at the last stable offset
	NoRecords   bool // the response is full: report only the watermarks
}

// ReadResult is what Read found. Unknown watermarks are -1; some errors come with watermarks.
type ReadResult struct {
	HighWatermark, LastStable, LogStart int64

	Records *stream.Read // may be nil; the caller passes it to Took and releases it
	// Aborted lists, for a Committed read, the aborted transactions that overlap Records, each producer's in order. A
	// transactional batch is aborted if its producer has an entry here whose First and Last enclose it.
	Aborted []partition.Aborted
	// Truncated means that the partition has more records than the request's limits admit.
	Truncated bool
}

// Read returns the records that are in memory and starts to load the rest. It does not block. It may move
// want.Offset past offsets that hold no record.
func (f *Fetch) Read(t *Topic, want *ReadRequest) (ReadResult, error) {
	if t.Name == OffsetsTopic {
		out, err := f.readOffsetsTopic(t, want)
		f.truncated = f.truncated || out.Truncated
		return out, err
	}
	if t.Coordinator && t.Has(want.Partition) { // empty, for clients that subscribe to all topics
		return ReadResult{}, nil
	}
	f.latest, f.aborts = nil, partition.AbortIndex{}
	out := ReadResult{HighWatermark: -1, LastStable: -1, LogStart: -1}
	if p := t.unopened(want.Partition); p != nil {
		err := f.readUnopened(t, p, want, &out)
		return out, err
	}
	p, since, err := f.consumer.ps.topics.Lookup(t, want.Partition)
	switch {
	case err == nil:
		err = f.readOpen(p, want, &out)
	case errors.Is(err, ErrStorage):
		err = f.readRemains(t, want, &out)
	case since != 0: // most open within milliseconds, and a rejected client backs off for far longer
		f.AwaitArrival(since)
		err = ErrMoving
	}
	f.consumer.ps.stalls.observe(t, want, &out, err)
	f.truncated = f.truncated || out.Truncated
	f.outOfRange = f.outOfRange || errors.Is(err, partition.ErrOffsetOutOfRange)
	return out, err
}

// AwaitArrival has a poll wait for a partition that Topics.Lookup has reported as arriving.
func (f *Fetch) AwaitArrival(since host.Time) {
	f.arriving++
	f.movesUntil = max(f.movesUntil, since.Add(hintWait))
}

func (f *Fetch) readOpen(p *Partition, want *ReadRequest, out *ReadResult) error {
	err := f.place(p, want, out)
	if err == nil || errors.Is(err, ErrMoving) {
		f.parts = append(f.parts, partitionRead{p: p})
	}
	limit := out.HighWatermark
	if want.Committed {
		limit = out.LastStable
	}
	switch {
	case err != nil || want.Offset >= limit:
	case want.NoRecords:
		f.skip(p.ID, want.Offset)
		out.Truncated = true
	default:
		end := limit
		if want.Offset == out.LogStart {
			end = p.endOfLeadingGap(want.Offset, limit)
		}
		out.Records, err = f.readRecords(p.name, p.ID, want, end)
		if out.Records != nil {
			p.bridgeGap(out.Records, want, end)
		}
		if want.Committed && out.Records != nil {
			err = f.resolveAborts(p.ID, out)
		}
		f.latest, out.Truncated = out.Records, endsBefore(out.Records, limit)
	}
	return err
}

// endsBefore reports whether a read took place and stopped short of limit.
func endsBefore(read *stream.Read, limit int64) bool {
	if read == nil || len(read.Chunks) == 0 {
		return read != nil
	}
	last := &read.Chunks[len(read.Chunks)-1]
	return last.Base+int64(last.Count) < limit
}

// place validates the leader epoch and the offset, and fills in the partition's watermarks. Once the next leader may be
// serving, the watermarks here may be stale (rule 28). place then returns ErrMoving, and the fetch waits up to hintWait
// to learn the next leader.
func (f *Fetch) place(p *Partition, want *ReadRequest, out *ReadResult) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if err := p.watermarksLocked(want.LeaderEpoch, out); err != nil {
		if errors.Is(err, ErrMoving) {
			probe.Hit(probe.BrokerFetchGiven)
			f.movesUntil = max(f.movesUntil, p.given.Add(hintWait))
		}
		return err
	}
	f.aborts = p.log.State().Aborts()
	if err := p.log.CheckFetch(want.Offset); err != nil {
		probe.Hit(probe.BrokerFetchBeyond)
		return err
	}
	return nil
}

func (p *Partition) watermarksLocked(leaderEpoch int32, out *ReadResult) error {
	//guard:refuse closed
	if p.closed != nil {
		return p.closed
	}
	//guard:refuse CheckLeaderEpoch
	if err := p.log.CheckLeaderEpoch(leaderEpoch); err != nil {
		return err
	}
	//guard:refuse given
	if p.given != 0 {
		return ErrMoving
	}
	out.HighWatermark, out.LastStable, out.LogStart = p.log.HighWatermark(), p.log.LastStable(), p.log.LogStart()
	// This is not counted with invariant.Holds, because all fetches would contend for its counter.
	if out.LastStable > out.HighWatermark || out.HighWatermark > p.log.LogEnd() {
		invariant.Fail(invariant.OffsetOrder, "stream %d epoch %d: last stable offset %d, high watermark %d, log end %d",
			p.ID, p.Epoch, out.LastStable, out.HighWatermark, p.log.LogEnd())
	}
	return nil
}

// readRecords returns nil if the records below limit are not in memory yet.
func (f *Fetch) readRecords(topic string, id stream.ID, want *ReadRequest, limit int64) (*stream.Read, error) {
	read, err := f.readVisible(id, want, limit)
	if err == nil {
		return read, nil
	}
	if ended := f.consumer.sc.Err(); ended != nil || errors.Is(err, stream.ErrNotNow) {
		return nil, ended
	}
	probe.Hit(probe.BrokerFetchFailed)
	if errors.Is(err, stream.ErrOutOfRange) {
		return nil, fmt.Errorf("%w: %w", partition.ErrOffsetOutOfRange, err)
	}
	f.consumer.ps.h.Log().Error("failed to read partition", "topic", topic, "partition", want.Partition,
		"offset", want.Offset, "error", err)
	return nil, ErrStorage
}
