package forward

import (
	"cmp"
	"errors"
	"slices"
	"time"

	"github.com/weirmq/weir/broker/batch"
	"github.com/weirmq/weir/broker/internal/replica"
	"github.com/weirmq/weir/broker/partition"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/probe"
)

const (
	// readBytesMax bounds a response, except for its first batch. forwardedBatchMax bounds that batch, so that it fits in
	// an rpc response.
	readBytesMax      = 4 << 20
	forwardedBatchMax = 48 << 20
	// cursorIdle is how long a leader keeps the read-ahead of a Reader that does not come back.
	cursorIdle = 10 * time.Second
)

// cursors holds the read-ahead state of the Readers that use this broker's partitions.
//
// Each forwarded read is a separate request, so without it a Reader of a backlog would start cold every time. A request
// takes its cursor out of idle and puts it back afterwards, so two requests never share one.
type cursors struct {
	f *Forwarder

	mu       host.Mutex // guards the fields below, and parker of every cursor
	idle     map[int64]*cursor
	sweeping bool
}

// cursor is one Reader at a leader. It is either in cursors.idle or used by one request.
type cursor struct {
	id       int64
	consumer *replica.Consumer
	pace     replica.Pace
	close    func()
	usedAt   host.Time
	parker   host.Parker
}

func (cs *cursors) init(f *Forwarder) {
	cs.f, cs.idle = f, map[int64]*cursor{}
	cs.mu.Init(f.h)
}

func (cs *cursors) take(id int64) *cursor {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	if c := cs.idle[id]; c != nil {
		delete(cs.idle, id)
		return c
	}
	partitions := cs.f.deps.Partitions
	sc, cancel := cs.f.deps.Supervisor.Root.Child(0)
	c := &cursor{id: id, pace: partitions.NewPace(), close: cancel}
	c.consumer = partitions.NewConsumer(sc, func() { cs.wake(c) })
	return c
}

func (cs *cursors) wake(c *cursor) {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	if c.parker != nil {
		c.parker.Unpark()
	}
}

// put keeps a cursor for its Reader's next request.
func (cs *cursors) put(c *cursor) {
	if !cs.keep(c) { // an attempt that timed out ran beside its retry
		c.close()
	}
}

func (cs *cursors) keep(c *cursor) bool {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	if cs.idle[c.id] != nil {
		return false
	}
	c.usedAt = cs.f.h.Now()
	cs.idle[c.id] = c
	if !cs.sweeping {
		cs.sweeping = true
		cs.f.h.Go(cs.f.deps.Supervisor.Root, "broker.forward.cursors", cs.sweep)
	}
	return true
}

// sweep closes unused cursors until none is left.
func (cs *cursors) sweep(sc *host.Scope) {
	for more := true; more && cs.f.h.Sleep(sc, cursorIdle) == nil; {
		var expired []*cursor
		expired, more = cs.expire()
		for _, c := range expired {
			c.close()
		}
	}
}

func (cs *cursors) expire() (expired []*cursor, more bool) {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	for _, c := range cs.idle {
		expired = append(expired, c)
	}
	slices.SortFunc(expired, func(a, b *cursor) int { return cmp.Compare(a.id, b.id) })
	now := cs.f.h.Now()
	expired = slices.DeleteFunc(expired, func(c *cursor) bool { return now.Sub(c.usedAt) < cursorIdle })
	for _, c := range expired {
		delete(cs.idle, c.id)
	}
	cs.sweeping = len(cs.idle) > 0
	return expired, cs.sweeping
}

// leaderRead is one request of a Reader. It implements replica.Poller.
type leaderRead struct {
	f        *Forwarder
	cursor   *cursor
	fetch    replica.Fetch
	from     Partition
	offset   int64
	maxBytes int
	room     int64 // see readRequest

	// Of the latest pass.
	response []byte
	err      error
}

func (f *Forwarder) serveRead(sc *host.Scope, request []byte) ([]byte, error) {
	r := &leaderRead{f: f}
	var id, maxBytes, wait int64
	var err error
	if r.from, request, err = cutPartition(request); err != nil {
		return nil, err
	}
	request, err = cutNumbers(request, &id, &r.offset, &maxBytes, &wait)
	if err == nil && len(request) > 0 {
		_, err = cutNumbers(request, &r.room)
	}
	if err != nil {
		return nil, err
	}
	if _, err := f.topic(sc, r.from); err != nil {
		return nil, err
	}
	r.cursor = f.cursors.take(id)
	defer f.cursors.put(r.cursor)
	r.fetch.Pace, r.maxBytes = &r.cursor.pace, int(min(max(maxBytes, 1), readBytesMax))
	now := f.h.Now()
	if resume := r.cursor.pace.ResumeAt(); resume > now { // a backlog yields to producers, as for Kafka's consumers
		if err := f.h.Sleep(sc, min(resume.Sub(now), time.Second)); err != nil {
			return nil, err
		}
	}
	until := now.Add(min(time.Duration(wait), pollMax))
	if err := r.cursor.consumer.Poll(sc, &r.fetch, r, replica.Wait{Since: now, Until: until}); err != nil {
		return nil, err
	}
	return r.response, r.err
}

// Pass implements replica.Poller.
func (r *leaderRead) Pass(*host.Scope) (replica.Progress, error) {
	t := r.f.deps.Topics.ByID(r.from.Topic)
	if t == nil || t.Deleting {
		return replica.Progress{}, replica.ErrUnknownPartition
	}
	r.fetch.BeginPass(1)
	defer r.fetch.EndPass()
	want := replica.ReadRequest{
		Partition: r.from.Index, LeaderEpoch: -1, Offset: r.offset, MaxBytes: r.maxBytes, Committed: true,
	}
	got, err := r.fetch.Read(t, &want)
	next := want.Offset
	if errors.Is(err, partition.ErrOffsetOutOfRange) {
		next, err = max(next, got.LogStart), nil
	}
	r.response, r.err = nil, err
	if err != nil {
		return replica.Progress{Final: !errors.Is(err, replica.ErrMoving)}, nil
	}
	size := 0
	var batches []batch.Batch
	if got.Records != nil {
		defer got.Records.Release()
		if batches, next, err = r.visibleBatches(t, &got, next); err != nil {
			return replica.Progress{}, err
		}
		size = got.Records.Bytes
		if r.room > 0 && int64(size) > r.room {
			probe.Hit(probe.BrokerReadWithheld)
			r.response = encodeWithheld(Fetched{Next: r.offset, Start: got.LogStart, End: got.LastStable}, size)
			return replica.Progress{Final: true}, nil
		}
		r.fetch.Took(got.Records)
		r.f.traffic.read.Add(uint64(size))
	}
	// The response is three 8-byte numbers, followed by the batches.
	r.response = appendNumbers(make([]byte, 0, 3*8+size), next, got.LogStart, got.LastStable)
	for _, b := range batches {
		r.response = append(r.response, b...)
	}
	return replica.Progress{Bytes: size, Final: next > r.offset}, nil
}

// visibleBatches returns the batches that have records for a consumer, and the offset after all that were read.
func (r *leaderRead) visibleBatches(
	t *replica.Topic, got *replica.ReadResult, next int64,
) ([]batch.Batch, int64, error) {
	var list []batch.Batch
	for _, chunk := range got.Records.Chunks {
		b, err := batch.Parse(chunk.Data)
		if err != nil {
			return nil, 0, replica.Explain(replica.ErrStorage, err.Error())
		}
		next = b.NextOffset()
		aborted := b.Transactional() && slices.ContainsFunc(got.Aborted, func(a partition.Aborted) bool {
			return a.ProducerID == b.ProducerID() && a.First <= b.BaseOffset() && b.BaseOffset() <= a.Last
		})
		switch {
		case b.Control() || b.Count() == 0 || aborted:
		case len(b) > forwardedBatchMax:
			r.f.h.Log().Error("skipping a record batch that is too large to forward", "topic", t.Name,
				"partition", r.from.Index, "offset", b.BaseOffset(), "bytes", len(b))
		default:
			list = append(list, b)
		}
	}
	return list, next, nil
}

// Discard implements replica.Poller. A pass keeps nothing of the log.
func (*leaderRead) Discard() {}

// Interrupted implements replica.Poller. A partition that closes ends the poll by itself.
func (*leaderRead) Interrupted() bool { return false }

// WakeWith implements replica.Poller.
func (r *leaderRead) WakeWith(p host.Parker) {
	r.f.cursors.mu.Lock()
	defer r.f.cursors.mu.Unlock()
	r.cursor.parker = p
}

func (f *Forwarder) serveOffsets(sc *host.Scope, request []byte) ([]byte, error) {
	of, _, err := cutPartition(request)
	if err != nil {
		return nil, err
	}
	t, err := f.topic(sc, of)
	if err != nil {
		return nil, err
	}
	queries := []replica.OffsetQuery{
		{Topic: t, Partition: of.Index, LeaderEpoch: -1, Target: replica.Earliest},
		{Topic: t, Partition: of.Index, LeaderEpoch: -1, Target: replica.Latest},
	}
	if err := f.deps.Partitions.FindOffsets(sc, f.h.Now().Add(replica.ArrivalWait), queries); err != nil {
		return nil, err
	}
	if err := cmp.Or(queries[0].Err, queries[1].Err); err != nil {
		return nil, err
	}
	return appendNumbers(nil, queries[0].Found.Offset, queries[1].Found.Offset), nil
}
