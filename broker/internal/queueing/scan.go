package queueing

import (
	"cmp"
	"math"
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
	// A partition's dead letters and delayed messages that are on their way may take one in movingPart of the memory for
	// queues, up to movingBytesMax. A move takes two writes, so this decides how many move in a second.
	movingPart, movingBytesMax = 8, 16 << 20
)

// policy is what a search needs to know of its queue.
type policy struct {
	queue.Policy
	settings *topicconfig.Queue
	name     string
	names    tenant.Namespace // of name
	relay    bool             // it is the delay topic
	halves   bool             // it is a topic of half messages
	match    Matcher          // nil for all records
	// groupTopic is the dead-letter topic of a consumer group, which is created when the first one moves.
	groupTopic string

	deadLetters          metadata.UUID
	deadLetterPartitions int
	stampsCounts         bool          // dead letters get headerReceives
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
	p.applyDiscipline()
	p.MoveEagerly = q.Declared() && host.Buggify(l.h, "broker.queue.spill")
	if q.DeadLetter != "" {
		p.deadLetters = l.targets.resolve(q.DeadLetter, q.DeadLetterID, q.Grantor, p.names.Strip(p.name))
	}
	if q.DeadLetter != "" && l.exists(p.deadLetters) {
		p.MaxCount, p.MoveExpired, p.deadLetterPartitions = q.MaxReceives, q.MoveExpired, 1
		if target := l.deps.Topics.ByID(p.deadLetters); target != nil {
			p.deadLetterPartitions = len(target.Partitions)
		}
	}
	switch limit := cmp.Or(q.DeadRoute.MaxReceives, q.DeadRoute.DefaultReceives); {
	case q.DeadRoute.Enabled:
		p.MaxCount, p.MoveExpired = cmp.Or(limit, queue.Rejected), true
		p.Parks = q.Attributes[AMQPParks] != ""
	case limit > 0 && q.DeadLetter == "":
		p.MaxCount, p.DropExhausted = limit, true
	}
	p.stampsCounts = q.DeadLetter != "" && l.hasDeliveryLevel()
	if delays := l.deps.Topics.Live(l.delayTopicOf(p.names)); delays != nil && delays.Internal {
		p.MoveDelayed, p.delays = true, delays.ID
	}
	return p
}

// promptCount is the MaxCount that applies without a receive. As in SQS, a message moves to a dead-letter queue only
// when it would be delivered again, so that a slow consumer can still accept it.
func (p *policy) promptCount() int32 {
	if p.MaxCount > 0 && (p.settings.DeadLetter != "" || p.groupTopic != "") {
		return queue.Rejected
	}
	return p.MaxCount
}

func (l *leader) tidySearch(p *policy) *search {
	p.MaxCount, p.Rules = p.promptCount(), queue.Rules{}
	return &search{policy: p, mode: queue.Tidy, max: 1, until: l.h.Now().Add(searchTimeout)}
}

// window is a part of the log, decoded. Its records are never changed.
type window struct {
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

// windows are the two parts of its log that a unit has used last.
type windows struct {
	latest, earlier window
	// Each has its own read-ahead: one for first deliveries, and one for the others.
	ahead, behind *forward.Reader
}

func (ws *windows) find(offset int64) (r *batch.Record, gap int64, ok bool) {
	if r, gap, ok = ws.latest.find(offset); ok {
		return r, gap, true
	}
	ws.latest, ws.earlier = ws.earlier, ws.latest
	if r, gap, ok = ws.latest.find(offset); !ok {
		ws.latest, ws.earlier = ws.earlier, ws.latest
	}
	return r, gap, ok
}

func (ws *windows) bytes() int { return ws.latest.bytes + ws.earlier.bytes }

// dropBelow forgets the windows that end at or below an offset.
func (ws *windows) dropBelow(offset int64) {
	for _, w := range []*window{&ws.latest, &ws.earlier} {
		if w.next <= offset {
			*w = window{}
		}
	}
}

// read fills a window from an offset on. It may stay empty while the records are loaded from the store.
func (u *unit) read(sc *host.Scope, s *search, offset int64, first bool) error {
	if u.h.Now() >= s.until {
		return errSlow
	}
	sc, cancel := sc.Child(s.until)
	defer cancel()
	ws := &u.windows
	if ws.ahead == nil {
		ws.ahead, ws.behind = u.deps.Forwarder.NewReader(), u.deps.Forwarder.NewReader()
	}
	reader, maxBytes := ws.behind, behindBytes
	if first {
		reader = ws.ahead
	}
	if first || offset == ws.latest.next || offset == ws.earlier.next {
		maxBytes = aheadBytes
	}
	var got forward.Fetched
	var err error
	if selector, selects := s.match.(Selector); selects {
		got, err = u.readSelected(sc, s, selector, offset, maxBytes)
	} else {
		memory := s.admission(u.deps.Forwarder)
		got, err = reader.ReadAdmitted(sc, memory, u.address(), offset, maxBytes, time.Second)
		if s.memory == nil {
			memory.Hold.Release()
		}
	}
	if err != nil && sc.Err() != nil {
		return errSlow
	} else if err != nil {
		return err
	}
	w := window{from: offset, next: got.Next, records: got.Records}
	for i := range w.records {
		const decodedBytes = 64
		w.bytes += decodedBytes + sizeOf(&w.records[i])
	}
	ws.latest, ws.earlier = w, ws.latest
	return nil
}

// admission returns the memory for the next read. Without s.memory it lasts only for that read, because the windows
// are then all that keeps the records, and endScan counts those.
func (s *search) admission(f *forward.Forwarder) forward.Admission {
	if s.memory == nil {
		return forward.Admission{Hold: f.NewHold(string(s.names))}
	}
	return forward.Admission{Hold: s.memory, Beside: s.foundBytes}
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
	scan.Holder, scan.Admit = s.holder, s.admit
	scan.SizeMax = s.sizeMax
	defer u.endScan(s, scan)
	for {
		missing, err := u.advance(s, scan, start)
		if missing == nil {
			return err
		}
		if s.counts && s.available > 0 { // an estimate will do for the rest
			s.available += scan.Unseen()
			return nil
		}
		if err := u.read(sc, s, missing.offset, missing.first); err != nil {
			return err
		}
	}
}

// beginScan waits until u is loaded, and takes u.scanning.
func (u *unit) beginScan(sc *host.Scope, until host.Time) error {
	if err := u.locked(func() error { return u.awaitServing(sc, until) }); err != nil {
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

// missingRecord is what a scan needs next.
type missingRecord struct {
	offset int64
	first  bool // no scan has passed it
}

// advance takes a scan as far as the windows allow, and returns nil if it is over.
func (u *unit) advance(s *search, scan *queue.Scan, logStart int64) (*missingRecord, error) {
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.err != nil {
		return nil, u.err
	}
	if h := s.holder; h != nil && (h.Sequence != s.sequence || u.d.Holds.Find(h.Holder) != h) {
		return nil, errSlow // the holder has given this request up, and would never settle what it takes
	}
	if s.claimed && !u.d.Holds.Claim(s.holder) {
		return nil, errSlow // a better consumer has come while it was reading
	}
	now := u.wall()
	u.noteArrivals(scan.End)
	u.d.Trim(logStart)
	scan.Crowded = u.writer.Crowded() || !u.memory.Fits(0)
	scan.MovingBytes = int(min(u.memory.Limit()/movingPart, movingBytesMax))
	scan.Unconfirmed, scan.AwaitedSince = u.unconfirmed(), u.d.Holds.Demand().Since
	inspect := func(offset int64) (queue.Record, bool) { return u.inspect(s.policy, offset, now) }
	scan.Departing = !u.partition.BeginOperation()
	missing, more := u.d.Advance(scan, inspect, now)
	if !scan.Departing {
		u.keepOperation(len(scan.Moves) > 0)
	}
	if len(scan.Found) > 0 && s.mode == queue.Take {
		u.next.leasedAt = cmp.Or(u.next.leasedAt, now)
	}
	if len(scan.Found) > 0 && len(s.found) == 0 {
		s.until = min(s.until, u.h.Now().Add(fillTimeout))
	}
	s.available += int64(len(scan.Found))
	if !s.counts {
		s.found = slices.Grow(s.found, len(scan.Found))
		for _, e := range scan.Found {
			r, _, _ := u.windows.find(e.Start)
			s.found = append(s.found, u.deliveryOf(r, e.Lease, now))
			s.max--
			s.maxBytes -= sizeOf(r)
			s.foundBytes += sizeOf(r)
		}
	}
	for _, m := range scan.Moves {
		r, _, _ := u.windows.find(m.Offset)
		u.next.moves = append(u.next.moves, u.planMove(s.policy, r, m.Reason, now))
	}
	s.moves += len(scan.Moves)
	if len(scan.Moves) > 0 || u.d.Removed.Overflowed > 0 || u.d.Unstored() >= unstoredMax {
		u.commitLocked()
	}
	if !more {
		return nil, nil
	}
	return &missingRecord{missing, missing >= u.d.Next}, nil
}

// inspect describes an offset to the dispatcher. u.mu is held.
func (u *unit) inspect(p *policy, offset, now int64) (queue.Record, bool) {
	r, gap, ok := u.windows.find(offset)
	switch {
	case r == nil:
		return queue.Record{Gap: gap}, ok
	case p.match != nil && !p.match.Matches(r):
		return queue.Record{Gap: 1}, true
	case p.isOthersRetry(r):
		return queue.Record{Gap: 1}, true
	case p.halves:
		return queue.Record{Size: sizeOf(r), Unkeyed: true, Due: firstCheckTime(r, now)}, true
	case p.relay:
		return describeDelayed(r, u.partition.Index, now), true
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
	if p.Prioritized || u.d.Listed() > 0 {
		out.Priority = rankOf(p.settings, r.Headers)
	}
	if p.settings.Discipline.MaxBytes.Set {
		out.Weight = int64(len(r.Value))
	}
	ttl, own := p.settings.TTL, numberHeader(r, headerTTL, -1)
	out.Immediate = own == 0 || p.settings.Discipline.Immediate
	if own > 0 {
		ttl = min(own, cmp.Or(ttl, own))
	}
	if ttl > 0 {
		out.Expires = max(r.Timestamp, out.Due, u.arrivalOf(offset)) + ttl
	}
	return out, true
}

func (u *unit) deliveryOf(r *batch.Record, lease queue.Lease, now int64) Delivery {
	d := Delivery{
		Receipt: Receipt{Partition: u.partition.Index, Offset: r.Offset, Count: lease.Count},
		ID:      idOf(u.address(), r), Key: r.Key, Body: r.Value, Headers: usersHeaders(r),
		DedupID: string(header(r, headerDedup)), Source: string(header(r, headerSource)),
		SentAt: numberHeader(r, headerSent, r.Timestamp), LeasedUntil: max(lease.Until, now),
		Uncertain: r.Offset < u.d.Uncertain, EarlierCount: earlierCount(r),
	}
	if lease.Count > 0 { // it was rounded down
		d.FirstReceivedAt = max(lease.First, min(r.Timestamp, now))
	}
	return d
}

// endScan drops the windows that are used up, or that the broker has no memory for.
func (u *unit) endScan(s *search, scan *queue.Scan) {
	s.admitted = scan.Admitted
	if len(s.found) == 0 {
		s.withheld = scan.Withheld
	}
	if scan.Behind {
		u.partition.VisitQueueBy(u.wall() + promptVisitMs)
	}
	if scan.Unordered {
		u.NoteStall(s.name, "has too long a backlog to order by priority, and delivers its oldest messages first")
	}
	wakeAt := scan.WakeAt
	if scan.WantsMoveDelayed {
		u.createDelayTopic(s.names)
		wakeAt = u.wall() + promptVisitMs
	}
	if wakeAt != 0 && (s.wakeAt == 0 || wakeAt < s.wakeAt) {
		s.wakeAt = wakeAt
	}
	if scan.Limit != queue.NoLimit && s.available == 0 {
		s.limit = scan.Limit
		u.NoteStall(s.name, limitTexts[s.limit])
	}
	u.mu.Lock()
	defer u.mu.Unlock()
	u.limited = scan.Limit != queue.NoLimit || u.limited && s.mode == queue.Tidy
	if u.limited && u.writer.Crowded() && u.stored == u.wanted { // only a write tells when the owner has room again
		u.commitLocked()
	}
	// Windows take at most half of the memory, so that leases and deduplication ids have room.
	if u.memory.FitsLeaving(2, int64(u.windows.bytes()-u.cached)) {
		u.windows.dropBelow(u.d.Floor())
	} else {
		u.windows.dropBelow(math.MaxInt64)
	}
	u.cached = u.windows.bytes()
	u.charge()
}
