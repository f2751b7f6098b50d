package queueing

import (
	"cmp"
	"errors"
	"slices"
	"time"

	"github.com/weirmq/weir/broker/batch"
	"github.com/weirmq/weir/broker/internal/config/topicconfig"
	"github.com/weirmq/weir/broker/internal/delivery/queue"
	"github.com/weirmq/weir/broker/internal/forward"
	"github.com/weirmq/weir/broker/internal/replica"
	"github.com/weirmq/weir/host"
	"github.com/weirmq/weir/internal/tenant"
	"github.com/weirmq/weir/metadata"
)

const (
	// aheadBytes is read at once for first deliveries, and behindBytes for the others, which lie further apart.
	aheadBytes  = 256 << 10
	behindBytes = 32 << 10
	// unstoredMax is how many changes that nobody waits for may gather before they are written.
	unstoredMax = 1024
	// Stats looks for delayed messages among the newest sampleRecords, in at most sampleReads reads.
	sampleRecords = 1000
	sampleReads   = 8
)

// policy is what a search needs to know of its queue.
type policy struct {
	queue.Policy
	settings *topicconfig.Queue
	name     string
	names    tenant.Namespace // of name
	relay    bool             // it is the delay topic
	match    Matcher          // nil for all records
	// groupTopic is the dead-letter topic of a consumer group, which is created when the first one moves.
	groupTopic string

	deadLetters          metadata.UUID
	deadLetterPartitions int
	delays               metadata.UUID // the delay topic, with MoveDelayed
}

func (l *leader) policyOf(t *replica.Topic, group string) *policy {
	q := queueOf(t)
	if group != "" {
		q = plainQueue
	}
	p := &policy{settings: q, name: cmp.Or(q.Name, t.Name), relay: t.Internal}
	p.names = l.Namespace(p.name)
	p.FIFO, p.MoveExpired = q.FIFO, p.relay
	p.MoveEagerly = q.Declared() && host.Buggify(l.h, "broker.queue.spill")
	copy(p.deadLetters[:], q.DeadLetterID)
	if q.DeadLetter != "" && l.exists(p.deadLetters) {
		p.MaxCount, p.MoveExpired, p.deadLetterPartitions = q.MaxReceives, q.MoveExpired, 1
		if target := l.deps.Topics.ByID(p.deadLetters); target != nil {
			p.deadLetterPartitions = len(target.Partitions)
		}
	}
	if q.DeadRoute.Enabled {
		p.MaxCount, p.MoveExpired = cmp.Or(q.DeadRoute.MaxReceives, queue.Rejected), true
	}
	if delays := l.deps.Topics.ByName(DelayTopic); delays != nil && delays.Internal {
		p.MoveDelayed, p.delays = true, delays.ID
	}
	return p
}

// window is a part of the log, decoded. Its records are never changed.
type window struct {
	reader     *forward.Reader
	from, next int64
	records    []batch.Record
	bytes      int
}

// find returns the record at an offset, or how many offsets have none. It reports false outside the window.
func (w *window) find(offset int64) (r *batch.Record, gap int64, ok bool) {
	if offset < w.from || offset >= w.next {
		return nil, 0, false
	}
	i, found := slices.BinarySearchFunc(w.records, offset, func(r batch.Record, offset int64) int {
		return cmp.Compare(r.Offset, offset)
	})
	switch {
	case found:
		return &w.records[i], 0, true
	case i < len(w.records):
		return nil, w.records[i].Offset - offset, true
	}
	return nil, w.next - offset, true
}

func (w *window) clear() { *w = window{reader: w.reader} }

func (u *unit) find(offset int64) (r *batch.Record, gap int64, ok bool) {
	if r, gap, ok = u.ahead.find(offset); ok {
		return r, gap, true
	}
	return u.behind.find(offset)
}

// read fills a window from an offset on. It may stay empty while the records are loaded from the store.
func (u *unit) read(sc *host.Scope, until host.Time, w *window, offset int64, maxBytes int) error {
	if u.h.Now() >= until {
		return errSlow
	}
	sc, cancel := sc.Child(until)
	defer cancel()
	if w.reader == nil {
		w.reader = u.deps.Forwarder.NewReader()
	}
	got, err := w.reader.Read(sc, u.address(), offset, maxBytes, time.Second)
	if err != nil && sc.Err() != nil {
		return errSlow
	} else if err != nil {
		return err
	}
	*w = window{reader: w.reader, from: offset, next: got.Next, records: got.Records}
	for i := range w.records {
		const decodedBytes = 64
		w.bytes += decodedBytes + sizeOf(&w.records[i])
	}
	return nil
}

// scan adds to a search what it finds in u.
func (u *unit) scan(sc *host.Scope, s *search) error {
	if err := u.beginScan(sc, s.until); err != nil {
		return err
	}
	defer u.scanning.Release(1)
	start, end, err := u.partition.Bounds()
	if err != nil {
		return err
	}
	scan := &queue.Scan{Policy: s.Policy, Mode: s.mode, End: end, Max: s.max, MaxBytes: s.maxBytes, LeaseMs: s.leaseMs}
	defer u.endScan(s, scan)
	for {
		missing, w, err := u.advance(s, scan, start)
		if w == nil {
			return err
		}
		maxBytes := aheadBytes
		if w == &u.behind {
			maxBytes = behindBytes
		}
		if err := u.read(sc, s.until, w, missing, maxBytes); err != nil {
			return err
		}
	}
}

// beginScan waits until u is loaded, and takes u.scanning.
func (u *unit) beginScan(sc *host.Scope, until host.Time) error {
	if err := u.locked(func() error { return u.awaitLoaded(sc, until) }); err != nil {
		return err
	}
	if u.scanning.TryAcquire(1) {
		return nil
	}
	sc, cancel := sc.Child(until)
	defer cancel()
	if u.scanning.Acquire(sc, 1) != nil {
		return errSlow
	}
	return nil
}

func (u *unit) locked(do func() error) error {
	u.mu.Lock()
	defer u.mu.Unlock()
	return do()
}

// advance takes a scan as far as the windows allow. Unless it is over, it returns which to fill from which offset.
func (u *unit) advance(s *search, scan *queue.Scan, logStart int64) (missing int64, _ *window, _ error) {
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.err != nil {
		return 0, nil, u.err
	}
	now := u.wall()
	u.d.Trim(logStart)
	scan.Crowded = u.crowded || !u.deps.Memory.Fits(0)
	scan.Unconfirmed = cmp.Or(u.writingLeasedAt, u.leasedAt)
	inspect := func(offset int64) (queue.Record, bool) { return u.inspect(s.policy, offset, now) }
	missing, more := u.d.Advance(scan, inspect, now)
	if len(scan.Found) > 0 && s.mode == queue.Take {
		u.leasedAt = cmp.Or(u.leasedAt, now)
	}
	if len(scan.Found) > 0 && len(s.found) == 0 {
		s.until = min(s.until, u.h.Now().Add(fillTimeout))
	}
	for _, e := range scan.Found {
		r, _, _ := u.find(e.Start)
		s.found = append(s.found, u.deliveryOf(r, e.Lease))
		s.max--
		s.maxBytes -= sizeOf(r)
	}
	for _, m := range scan.Moves {
		r, _, _ := u.find(m.Offset)
		u.moves = append(u.moves, u.planMove(s.policy, r, m.Reason, now))
	}
	s.moves += len(scan.Moves)
	if len(scan.Moves) > 0 || u.d.Unstored() >= unstoredMax {
		u.commitLocked()
	}
	switch {
	case !more:
		return 0, nil, nil
	case missing >= u.d.Next || missing == u.behind.next:
		return missing, &u.ahead, nil
	}
	return missing, &u.behind, nil
}

// inspect describes an offset to the dispatcher. u.mu is held.
func (u *unit) inspect(p *policy, offset, now int64) (queue.Record, bool) {
	r, gap, ok := u.find(offset)
	switch {
	case r == nil:
		return queue.Record{Gap: gap}, ok
	case p.match != nil && !p.match(r):
		return queue.Record{Gap: 1}, true
	case p.relay:
		return queue.Record{Size: sizeOf(r), Expires: releaseTime(r, u.partition.Index, now)}, true
	case p.groupTopic != "":
		return queue.Record{Size: sizeOf(r), Key: hashKey(r.Key), Unkeyed: len(r.Key) == 0}, true
	case !p.settings.Declared():
		return queue.Record{Size: sizeOf(r)}, true
	case numberHeader(r, headerSpilled, queue.MaxOffset) < u.d.Purged: // it was away during the purge
		return queue.Record{Gap: 1}, true
	}
	out := queue.Record{Size: sizeOf(r), Due: dueOf(p.settings, r)}
	if p.FIFO {
		out.Key = hashKey(r.Key)
	}
	ttl := p.settings.TTL
	if own := numberHeader(r, headerTTL, 0); own > 0 {
		ttl = min(own, cmp.Or(ttl, own))
	}
	if ttl > 0 {
		out.Expires = max(r.Timestamp, out.Due) + ttl
	}
	return out, true
}

func (u *unit) deliveryOf(r *batch.Record, lease queue.Lease) Delivery {
	d := Delivery{
		Receipt: Receipt{Partition: u.partition.Index, Offset: r.Offset, Count: lease.Count},
		ID:      idOf(u.address(), r), Key: r.Key, Body: r.Value, Headers: usersHeaders(r),
		DedupID: string(header(r, headerDedup)), Source: string(header(r, headerSource)),
		SentAt: numberHeader(r, headerSent, r.Timestamp), LeasedUntil: max(lease.Until, u.wall()),
	}
	if lease.Count > 0 { // it was rounded down
		d.FirstReceivedAt = max(lease.First, min(r.Timestamp, u.wall()))
	}
	return d
}

// endScan drops the windows that are used up, or that the broker has no memory for.
func (u *unit) endScan(s *search, scan *queue.Scan) {
	wakeAt := scan.WakeAt
	if scan.WantsMoveDelayed {
		u.createDelayTopic()
		wakeAt = u.wall() + promptVisitMs
	}
	if wakeAt != 0 && (s.wakeAt == 0 || wakeAt < s.wakeAt) {
		s.wakeAt = wakeAt
	}
	u.Counters.Expired.Add(int64(scan.Dropped))
	u.mu.Lock()
	defer u.mu.Unlock()
	// Windows take at most half of the memory, so that leases and deduplication ids have room.
	tight := !u.deps.Memory.Fits(u.deps.Memory.Limit()/2 + int64(u.ahead.bytes+u.behind.bytes-u.cached))
	if tight || u.ahead.next <= u.d.Floor() {
		u.ahead.clear()
	}
	if tight || u.behind.next <= u.d.Floor() {
		u.behind.clear()
	}
	u.cached = u.ahead.bytes + u.behind.bytes
	u.charge()
}

// stats counts messages after a queue.Tidy has dropped and delayed those at the head. With sample it also reads the
// newest, to find those that are delayed.
func (u *unit) stats(sc *host.Scope, s *search, sample bool) (stats Stats, _ error) {
	if err := u.scan(sc, s); err != nil && !errors.Is(err, errSlow) { // the numbers are approximate anyway
		return stats, err
	}
	_, end, err := u.partition.Bounds()
	if err != nil {
		return stats, err
	}
	var next int64
	if err := u.locked(func() error {
		err := u.awaitLoaded(sc, s.until)
		if err == nil {
			stats.Visible, stats.InFlight, stats.Delayed = u.d.Count(u.wall())
			next = min(u.d.Next, end)
		}
		return err
	}); err != nil {
		return stats, err
	}
	unseen := end - next
	for _, g := range u.deps.Topics.Gaps(u.partition.TopicID(), u.partition.Index) {
		unseen -= max(0, min(g.To, end)-max(g.From, next))
	}
	delayed := int64(0)
	if sample && s.settings.Declared() {
		delayed = u.countDelayed(sc, s, max(next, end-sampleRecords), end)
	}
	stats.Visible += unseen - delayed
	stats.Delayed += delayed
	return stats, nil
}

// countDelayed returns how many records of a range are not due, as far as a few reads show.
func (u *unit) countDelayed(sc *host.Scope, s *search, from, end int64) (n int64) {
	var w window
	for reads := 0; from < end && reads < sampleReads && u.read(sc, s.until, &w, from, aheadBytes) == nil; reads++ {
		now := u.wall()
		for i := range w.records {
			if r := &w.records[i]; r.Offset < end && dueOf(s.settings, r) > now {
				n++
			}
		}
		from = w.next
	}
	return n
}
