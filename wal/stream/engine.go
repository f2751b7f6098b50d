package stream

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/invariant"
	"github.com/weirmq/weir/internal/probe"
	"github.com/weirmq/weir/objectstore"
	"github.com/weirmq/weir/wal"
)

// Engine keeps all streams of one write-ahead log. See the package comment for its states.
type Engine struct {
	h         host.Host
	cfg       Config
	log       Log
	remote    remoteLog    // log, if it is one
	ringBytes wal.Position // the log's capacity
	maxEntry  int
	store     objectstore.Store
	cat       Catalog
	objects   *objectCache
	states    stateBlocks

	tasks     *host.Group
	uploading host.Semaphore // one unit: who drives uploads
	splitting host.Semaphore // one unit: who appends a split entry
	splitID   uint32         // of the latest one; guarded by splitting
	uploads   pipeline
	pressure  backpressure
	cold      host.Semaphore // bytes of Config.ColdBytes
	lent      host.Semaphore // bytes of reads for other brokers, whose own wait for these: a quarter as many
	answers   host.Semaphore // bytes that cold reads hold which wait for their clients: half as many
	spans     host.Semaphore // bytes of the buffers of concurrent reads from a remote log: a quarter as many

	largeEntries, largeBlocks largeReads // from the WAL, and from objects

	mu      host.Mutex // guards everything below
	work    host.Cond  // stream.upload waits for something to do
	room    host.Cond  // appends wait for entries < MaxEntries
	seals   host.Cond  // Seal waits for what is in flight
	streams map[ID]*streamLog
	owing   []*rangeLog // ranges that owe entries or their state, but for the idle ones
	idle    idleRanges
	// statesDueBelow is a position below which opening states are uploaded at once; see Engine.keep.
	statesDueBelow wal.Position
	ring           ring
	window         logWindow
	slabs          []*cacheSlab // oldest first
	damaged        []wal.Damage // by position; pins the log while a hole is not quarantined
	entries        int          // in the index
	pending        int64        // bytes that can be uploaded
	unsent         int          // entries that hold them
	oldest         host.Time    // when the oldest of those was placed; only meaningful while pending > 0
	tried          host.Time    // since when uploads have been tried and none has ended well; 0 = none is due
	pin            wal.Position // the plan reads entries from here on; noPin without one
	trimmed        wal.Position // what the log was asked to trim to
	newest         wal.Position // frame of the newest entry or state
	planned        wal.Position // newest when the last plan was made
	looked         wal.Position // newest when stream.upload last looked at a ring more than half full
	asleep         host.Time    // when stream.upload wakes by itself; 0 = never
	tellAt         host.Time    // no hole that metadata did not take is told again before
	waitAt         host.Time    // it is not said again before what openings wait for
	rescue         host.Time    // when Rescue was called; 0 = it was not
	closed         bool
	opensStopped   bool  // StopOpening was called
	dead           error // why nothing is appended any more
	fenced         error // why nothing is committed any more
	stats          Stats

	freeDrafts *appendDraft
	freeReads  []*Read
	reads      host.Loans // a Read may hold nothing else that is counted, depending on where it found its entries
}

const noPin = ^wal.Position(0)

// NewEngine returns an engine over a log that was opened and not appended to yet. Give it what the log's
// recovery found with Recover, then Start it. The log and the store stay the caller's.
func NewEngine(h host.Host, cfg Config, log Log, store objectstore.Store, cat Catalog) *Engine {
	cfg.setDefaults()
	e := &Engine{h: h, cfg: cfg, log: log, store: store, cat: cat, streams: map[ID]*streamLog{}, pin: noPin}
	e.ringBytes, e.trimmed = wal.Position(log.Stats().Capacity), log.Trimmed()
	e.newest, e.planned, e.looked = log.End(), e.trimmed, e.trimmed
	e.maxEntry = log.MaxEntry()
	e.remote, _ = log.(remoteLog)
	e.mu.Init(h)
	e.states.init(h)
	e.work.Init(h, &e.mu)
	e.room.Init(h, &e.mu)
	e.seals.Init(h, &e.mu)
	e.uploading.Init(h, 1)
	e.splitting.Init(h, 1)
	e.uploads.e, e.pressure = e, backpressure{e: e, uploadTime: time.Second}
	e.uploads.limit = newPutLimit(&e.cfg, int64(e.ringBytes))
	e.uploads.changed.Init(h, &e.mu)
	e.cold.Init(h, cfg.ColdBytes)
	e.lent.Init(h, cfg.ColdBytes/4)
	e.answers.Init(h, cfg.ColdBytes/2)
	e.spans.Init(h, cfg.ColdBytes/4)
	e.reads.Init(h, "reads of a stream", host.ShortTerm)
	e.largeEntries.init(e)
	e.largeBlocks.init(e)
	e.objects = newObjectCache(h, &cfg, store)
	e.objects.catalog = cat
	return e
}

// Start lets go of what the log does not owe and begins uploading in the background, in tasks within sc.
func (e *Engine) Start(sc *host.Scope) {
	e.trim() // no upload will do so if recovery found all of it committed
	e.tasks = host.NewGroup(e.h, sc)
	e.tasks.Go("stream.upload", e.uploadLoop)
}

// Close stops the background tasks, waits for them and gives the cache's slabs back. It uploads nothing:
// Flush first.
func (e *Engine) Close() error {
	e.mu.Lock()
	e.closed = true
	e.room.Broadcast()
	e.mu.Unlock()
	var err error
	if e.tasks != nil {
		e.tasks.Cancel()
		err = e.tasks.Wait()
	}
	err = errors.Join(err, e.uploads.stop(nil))
	e.objects.loads.close()
	e.releaseAll()
	return err
}

// OpenRange is a range that this log's holder is to append to.
type OpenRange struct {
	ID       ID
	Epoch    Epoch
	Start    int64  // its first offset
	LogStart int64  // the stream's log start offset
	State    []byte // the owner's state at exactly Start
	Shadow   Shadow // the same state, the engine's from now on; nil = Config.NewShadow makes one of State
}

// Open begins a range: it appends the state as the range's first entry and returns when that is durable.
// The command that opened the range must have been seen applied. After an error the range is unusable
// and must be reopened at a higher epoch. A state that does not fit an entry is uploaded as a checkpoint instead: Open
// returns at once, and appends wait for its commit.
func (e *Engine) Open(sc *host.Scope, o OpenRange) (*Stream, error) {
	d := &stateDraft{e: e, state: o.State}
	d.r = &rangeLog{epoch: o.Epoch, start: o.Start, end: o.Start, durable: o.Start,
		committed: o.Start, discharged: o.Start, shadow: o.Shadow, shadowAt: o.Start, checkpointed: o.Start, closed: true}
	d.done.Init(e.h)
	if err := e.install(d.r, o); err != nil {
		return nil, err
	}
	err := e.appendState(sc, d)
	if err == nil {
		_, err = d.done.Wait(sc, 0)
	} else if errors.Is(err, wal.ErrTooLarge) {
		err = e.openByCheckpoint(d.r, o.State)
	}
	if err != nil {
		return nil, fmt.Errorf("stream: open stream %d epoch %d at offset %d: %w", o.ID, o.Epoch, o.Start, err)
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	if d.r.st.gone {
		return nil, ErrGone
	}
	d.r.closed = false
	return &Stream{e: e, r: d.r}, nil
}

// StopOpening makes every later Open fail with ErrClosed. Ranges that are open stay so, and uploads go on.
func (e *Engine) StopOpening() {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.opensStopped = true
}

// openPatience is how long openings wait for room in the log until it is said why there is none.
const openPatience = 10 * time.Second

// reservingLog is a Log that keeps space which ordinary appends cannot use.
type reservingLog interface {
	AppendReserved(sc *host.Scope, until host.Time, d wal.Draft) error
}

// appendState appends d when there is room, and says from time to time what it waits for.
func (e *Engine) appendState(sc *host.Scope, d *stateDraft) error {
	for patience := openPatience / 10; ; patience = openPatience {
		add := e.log.Append
		if log, ok := e.log.(reservingLog); ok && e.Stats().StoreFull {
			add = log.AppendReserved // only deleting a topic makes room now, and for that the broker must start
		}
		err := add(sc, e.h.Now().Add(patience), d)
		if !errors.Is(err, host.ErrTimeout) || sc.Err() != nil {
			return err
		}
		if patience == openPatience {
			e.tellWait()
		}
	}
}

// tellWait says what keeps the log from being trimmed, once for all openings that wait at the same time.
func (e *Engine) tellWait() {
	e.mu.Lock()
	defer e.mu.Unlock()
	if now := e.h.Now(); now < e.waitAt {
		return
	} else {
		e.waitAt = now.Add(openPatience)
	}
	probe.Hit(probe.StreamOpenWaits)
	why, first, ranges := "nothing: a write is in progress", noPin, e.owing
	if e.idle.oldest != nil {
		ranges = append(slices.Clip(ranges), e.idle.oldest)
	}
	for _, r := range ranges {
		at := e.firstOwed(r)
		if at >= first {
			continue
		}
		first = at
		switch why = "pending upload"; {
		case r.hole != nil:
			why = "pending quarantine copy: " + r.hole.Error()
		case r.refused:
			why = "cannot be committed; see earlier errors"
		}
		why = fmt.Sprintf("stream %d epoch %d from offset %d: %s", r.st.id, r.epoch, r.discharged, why)
	}
	e.h.Log().Warn("stream: waiting for WAL space to open partitions", "file", e.log.Name(),
		"pinned by", why)
}

// install puts r behind the ranges of its stream.
func (e *Engine) install(r *rangeLog, o OpenRange) error {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.closed || e.opensStopped {
		return ErrClosed
	}
	st := e.streams[o.ID]
	if st == nil {
		st = &streamLog{id: o.ID}
		e.streams[o.ID] = st
	}
	st.logStart = max(st.logStart, o.LogStart)
	r.st = st
	st.add(r)
	return nil
}

// Drop forgets a stream that was deleted in metadata: its entries owe nothing any more.
func (e *Engine) Drop(id ID) { e.DropAll([]ID{id}) }

// DropAll is Drop for many streams. It goes through the other streams once, not once for each.
func (e *Engine) DropAll(ids []ID) {
	e.mu.Lock()
	before := len(e.streams)
	for _, id := range ids {
		if st := e.streams[id]; st != nil {
			e.drop(st)
		}
	}
	if len(e.streams) == before {
		e.mu.Unlock()
		return
	}
	e.room.Broadcast()
	e.recount()
	e.mu.Unlock()
	e.trim()
}

// drop takes st out of the index. The caller holds e.mu and recounts after.
func (e *Engine) drop(st *streamLog) {
	delete(e.streams, st.id)
	st.gone = true
	owing := 0
	for _, r := range slices.Clone(st.ranges) { // a range with nothing left goes
		if len(r.entries) > r.find(r.discharged) {
			if owing++; owing == 2 {
				probe.Hit(probe.StreamDroppedOwing)
			}
		}
		r.closed = true
		e.discharge(r, r.end)
		e.dischargeState(r)
		r.hole = nil
		e.entries -= len(r.entries)
		r.entries = nil
	}
}

// discharge notes that the log owes nothing of r below end. The caller holds e.mu and recounts after.
func (e *Engine) discharge(r *rangeLog, end int64) {
	i, j := r.find(r.discharged), r.find(end)
	e.unload(r, r.entries[i:max(i, j)])
	r.discharged = max(r.discharged, end)
	e.forget(r)
	e.room.Broadcast() // appends that wait for the index may evict these entries now
}

func (e *Engine) dischargeState(r *rangeLog) {
	if r.awaitsCheckpoint {
		r.awaitsCheckpoint, r.stated = false, true
		e.room.Broadcast()
	}
	if r.stateDue {
		r.stateDue = false
		e.idle.remove(r)
		e.ring.dischargeState(r.state.Frame)
	}
}

// letGoBelow discharges the ranges of st that lie below its log start offset: metadata has let go of them and of
// their checkpoints. One that a later range has not taken its opening state from is still needed for that. It
// reports whether the log owes less now. The caller holds e.mu.
func (e *Engine) letGoBelow(st *streamLog) bool {
	needed := len(st.ranges) - 1
	for needed >= 0 && !st.ranges[needed].stated {
		needed--
	}
	n, listed := 0, false
	for _, r := range slices.Clone(st.ranges[:max(needed, 0)]) {
		if r.closed && r.end <= st.logStart && r.durable == r.end && r.hole == nil && r.owing {
			listed = listed || !r.idle
			e.discharge(r, r.end)
			e.dischargeState(r)
			n++
		}
	}
	if listed {
		e.recount()
	}
	if n > 0 {
		probe.Hit(probe.StreamRangeBelowStart)
		st.prune()
	}
	return n > 0
}

// unload takes entries of r off the frames that carry them.
func (e *Engine) unload(r *rangeLog, entries []entry) {
	if len(r.splits) > 0 && len(entries) > 0 {
		e.unloadSplits(r, entries[0].base, entries[len(entries)-1].end())
	}
	for i := 0; i < len(entries); {
		frame, n, bytes := entries[i].at.Frame, uint32(0), uint32(0)
		for ; i < len(entries) && entries[i].at.Frame == frame; i++ {
			n++
			bytes += r.load(&entries[i])
		}
		r.pending -= int64(bytes)
		e.ring.discharge(frame, n, bytes)
	}
}

// load is how many bytes of en wait for upload: none when it cannot be committed.
func (r *rangeLog) load(en *entry) uint32 {
	if r.refused || r.hole != nil && en.base >= r.hole.From {
		return 0
	}
	return en.at.Len
}

// owe puts r on the list of ranges that owe something.
func (e *Engine) owe(r *rangeLog) {
	e.idle.remove(r)
	if !r.owing {
		r.owing = true
		e.owing = append(e.owing, r)
	}
}

// recount brings the list of owing ranges, the pending bytes and the oldest entry up to date, and lets go of damage
// when the last hole is quarantined, accepted, or dropped with its stream. The caller holds e.mu.
func (e *Engine) recount() {
	e.pending, e.unsent, e.oldest = 0, 0, 0
	holed := false
	first := noPin
	e.owing = slices.DeleteFunc(e.owing, func(r *rangeLog) bool {
		i := r.find(r.discharged)
		if r.pending > 0 {
			e.pending += r.pending
			e.unsent += len(r.entries) - i
			first = min(first, r.entries[i].at.Frame)
		}
		pinning := r.hole != nil && !r.quarantined
		holed = holed || pinning
		if i < len(r.entries) || r.stateDue || r.awaitsCheckpoint || r.checkpointDue() || pinning {
			return false
		}
		r.owing = false
		return true
	})
	if !holed {
		e.damaged = nil
	}
	if f := e.ring.find(first); f != nil {
		e.oldest = f.at
	}
	if e.pending == 0 {
		e.uploads.storeFull = false
		e.tried = 0 // what was tried in vain needs no upload any more
	}
}

// stick takes entries of r that cannot be committed out of the account of what waits for upload. change
// sets the reason.
func (e *Engine) stick(r *rangeLog, change func()) {
	i := r.find(r.discharged)
	was := make([]uint32, len(r.entries)-i)
	for j := range was {
		was[j] = r.load(&r.entries[i+j])
	}
	change()
	for j := range was {
		en := &r.entries[i+j]
		less := was[j] - r.load(en)
		r.pending -= int64(less)
		if f := e.ring.find(en.at.Frame); f != nil {
			invariant.Check(f.bytes >= less, invariant.TrimBelowCommit,
				"entries of the frame at position %d leave the account twice", en.at.Frame)
			f.bytes -= less
		}
	}
	e.recount()
}

// trim tells the log what it may reuse: all below the first entry that is owed or that the plan reads.
func (e *Engine) trim() {
	limit := e.log.Durable() // before looking: later entries lie at or above it
	e.mu.Lock()
	to := min(e.ring.first(limit), e.pin)
	if len(e.damaged) > 0 {
		to = min(to, e.damaged[0].From)
	}
	if to <= e.trimmed || e.dead != nil {
		e.mu.Unlock()
		return
	}
	for _, r := range e.owing {
		if i := r.find(r.discharged); i < len(r.entries) {
			invariant.Check(r.entries[i].at.Frame >= to, invariant.TrimBelowCommit,
				"trim to %d past offset %d of stream %d, owed at %d", to, r.entries[i].base, r.st.id, r.entries[i].at.Frame)
		}
	}
	e.trimmed = to
	//guard:stays release waiting appends would otherwise sit out delays that the freed space has made needless
	e.pressure.release()
	e.mu.Unlock()
	e.log.Trim(to)
}

// LossAccepted notes that an operator gave up what a range's hole lost (AcceptLoss was applied): the hole is a gap from
// now on, which reads skip when the catalog says so. What lies above it in the log is let go once what lies below is
// committed: until then it has to be called again.
func (e *Engine) LossAccepted(id ID, epoch Epoch) {
	e.mu.Lock()
	if st := e.streams[id]; st != nil {
		for _, r := range slices.Clone(st.ranges) {
			if r.epoch != epoch || r.hole == nil {
				continue
			}
			r.gap = true
			if r.discharged >= min(r.hole.From, r.durable) {
				e.discharge(r, r.end)
				e.dischargeState(r)
				e.entries -= len(r.entries)
				r.hole, r.entries = nil, nil
			}
		}
	}
	e.recount()
	e.mu.Unlock()
	e.trim()
}
