package objectwal

import (
	"fmt"
	"sync/atomic"
	"time"

	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/objectstore"
	"github.com/weirmq/weir/objectstore/hedge"
	"github.com/weirmq/weir/wal"
	"github.com/weirmq/weir/wal/zonal"
)

// defaultObjects is how many objects may wait untrimmed unless Config says otherwise.
const defaultObjects = 1024

// Capacity is that of a log of the default size, in positions.
const Capacity = defaultObjects * span

// NoLinger, as Config.Linger, has a log whose Config.Commit is zero commit immediately, and leaves an adaptive one
// without a default budget.
const NoLinger time.Duration = -1

// Config shapes a log. Zero fields take the default.
type Config struct {
	Store objectstore.Store // with or without retries of its own
	Slabs *wal.SlabPool     // where objects are filled and put from; several logs may share a pool
	// Linger is how long an object waits for more entries [50 ms]. Bytes is from which size on it does not [4 MiB];
	// no object is larger than a slab.
	Linger time.Duration
	Bytes  int
	// FullSize, unless nil, returns how much an entry counts towards Bytes. It is for simulations in which a small
	// record stands for a large one.
	FullSize func(entry []byte) int64
	// Commit decides when an object that is not full is put. The zero policy always waits for Linger. The adaptive one
	// waits only for its budget, which is one PUT per Linger. The others ignore Linger. A Commit.Bytes above Bytes raises
	// that.
	Commit wal.CommitPolicy
	// Budget, unless nil, returns how many PUTs a second the log may make on average, under any policy. Infinity means
	// no budget, and 0 the policy's own. An object that waits for a budget from here grows beyond Bytes, up to a whole
	// slab. Only such an object and Close exceed it. The log calls Budget for every object with its lock held, so it must
	// not block, and a new result applies at once.
	Budget func() float64
	// Parallel is how many objects may be in flight [4]: entries in them are not acknowledged. An object that is not
	// full also waits while eight PUTs are outstanding.
	Parallel int
	// Objects is how many may be there untrimmed [1024]: a recovery reads as many. A sixteenth is for
	// AppendReserved alone.
	Objects int
	// Attempt bounds one call to the store [10 s]. What a put did that had no answer is not known: it is repeated.
	// Slow puts are hedged well before that.
	Attempt time.Duration
	// Keep bounds the memory, in bytes, for objects that are read back because their slabs are used otherwise [none].
	Keep int64
	// ReadMemory counts the bytes of that memory that are in use. Several logs may share it. It may be nil.
	ReadMemory *atomic.Int64
	// Lease is asked before drafts hear that they are durable: as wal.Config.Lease. The fence needs no second look,
	// for it is the put that won.
	Lease func(sc *host.Scope) (parked bool, err error)
	// Dead is called once, by the task that found out, after the drafts in flight were told. It must not block.
	Dead func(error)
	// Committed is wal.Config.Committed, for each object.
	Committed func(began host.Time, bytes int)
	// Hint is called by the commit task with the durable end, before the drafts below it are told. It may block.
	Hint func(durable wal.Position)
	// Zonal, unless nil, takes the objects that belong in zonal stores. Store is then the bucket behind them.
	Zonal *zonal.Writer
}

func (c *Config) setDefaults() error {
	if c.Store == nil || c.Slabs == nil {
		return fmt.Errorf("objectwal: create a log: a store and slabs are required")
	}
	if c.Linger == 0 {
		c.Linger = 50 * time.Millisecond
	}
	if c.Bytes == 0 {
		c.Bytes = 4 << 20
	}
	if c.Parallel == 0 {
		c.Parallel = 4
	}
	if c.Objects == 0 {
		c.Objects = defaultObjects
	}
	if c.Attempt == 0 {
		c.Attempt = 10 * time.Second
	}
	if c.Linger < NoLinger || c.Bytes < 0 || c.Parallel < 1 || c.Objects < 4 || c.Attempt < 0 {
		return fmt.Errorf("objectwal: create a log: linger %v, bytes %d, parallel %d, objects %d, attempt %v: none may be "+
			"negative, parallel must be at least 1 and objects at least 4", c.Linger, c.Bytes, c.Parallel, c.Objects,
			c.Attempt)
	}
	if err := c.Commit.Validate(); err != nil {
		return fmt.Errorf("objectwal: create a log: commit policy: %w", err)
	}
	c.Bytes = max(c.Bytes, c.Commit.Bytes)
	return nil
}

// object is what a log keeps of an object that is durable and not trimmed.
type object struct {
	length uint32
	place  uint32
	sums   []uint32 // of its blocks; nil if it is lost
	crc    uint32   // of its header
	// spoilt tells that some of its blocks cannot be read, so that it is not read as a whole.
	spoilt bool
}

// Log is an open log. All methods may be called from any task.
type Log struct {
	h       host.Host
	cfg     Config
	id      wal.Identity
	limit   int // no object grows beyond it
	foreign bool
	lines   [2]wal.Line // appends that wait for room; the reserve's users
	reads   host.Semaphore
	done    [2]host.Future[struct{}]
	chain   uint32 // CRC of the last sealed header; the commit task's
	store   objectstore.Store
	hedged  *hedge.Store // store, for the calls that producers wait for

	mu       host.Mutex // guards the fields below; held while Draft.Place copies
	fill     *batch     // takes entries; its slab may be nil
	pending  *batch     // full, waiting for the commit task; may be nil
	flight   []*batch   // sealed, in order of their sequences
	putting  int        // of those, how many the store has not answered for
	durable  uint64     // sequences below are stored, and their drafts may know
	trim     uint64     // sequences below are not needed
	carried  uint64     // metadata carries a trim of this sequence
	deleted  uint64     // keys below are deleted
	objects  []object   // of the sequences from trim to durable
	kept     keep
	pacer    pacer
	closing  bool
	failure  error // what the log is to die of
	err      error // the log has ended
	commitP  host.Parker
	deleteP  host.Parker
	stats    wal.Stats
	attempts uint64

	cancelDeletes atomic.Pointer[func()] // set by the task that deletes
}

// Create begins a log under a uuid that was never used and starts its tasks in sc. Metadata must know id.WAL as fresh
// before, and must be told that it is open before the first append. A log is never opened again: its holder after a
// restart recovers it with Fence, as anybody else would, and creates another.
func Create(sc *host.Scope, h host.Host, cfg Config, id wal.Identity) (*Log, error) {
	if err := cfg.setDefaults(); err != nil {
		return nil, err
	}
	l := &Log{h: h, cfg: cfg, id: id, limit: cfg.Slabs.SlabBytes(), store: cfg.Store}
	l.init()
	if cfg.Zonal != nil {
		cfg.Zonal.Attach(zonalFormat{id.WAL}, l.putInBucket)
	}
	l.fill = &batch{end: headerSize}
	l.pacer = newPacer(cfg.Commit, cfg.Linger)
	l.readBudget(h.Now())
	l.commitP, l.deleteP = h.Parker(), h.Parker()
	for i := range l.lines {
		cfg.Slabs.Join(&l.lines[i])
	}
	h.Go(sc, "objectwal.commit", l.run)
	h.Go(sc, "objectwal.delete", l.runDelete)
	return l, nil
}

func (l *Log) init() {
	l.mu.Init(l.h)
	l.hedged = hedge.New(l.h, l.store)
	l.kept = keep{map[uint64]*keptObject{}, l.cfg.Keep}
	for i := range l.lines {
		l.lines[i].Init(l.h)
	}
	l.reads.Init(l.h, readsAtOnce)
	for i := range l.done {
		l.done[i].Init(l.h)
	}
}

// Name returns the log's place in the store, for people.
func (l *Log) Name() string { return prefix(l.id.WAL) + " in " + l.store.Name() }

// Identity returns whose log it is.
func (l *Log) Identity() wal.Identity { return l.id }

// MaxEntry returns the most bytes an entry may have.
func (l *Log) MaxEntry() int { return largestEntry(l.limit) }

// End returns the position behind everything appended, durable or not.
func (l *Log) End() wal.Position {
	l.mu.Lock()
	defer l.mu.Unlock()
	return Position(l.end())
}

// end returns the sequence behind the last one with an entry. Called with l.mu held.
func (l *Log) end() uint64 {
	if l.fill != nil && len(l.fill.entries) > 0 {
		return l.fill.sequence + 1
	}
	if l.fill != nil {
		return l.fill.sequence
	}
	return l.durable
}

// Durable returns the position below which everything is stored and was acknowledged.
func (l *Log) Durable() wal.Position {
	l.mu.Lock()
	defer l.mu.Unlock()
	return Position(l.durable)
}

// Trimmed returns the position below which nothing is needed any more. It is what CommitObject has metadata carry.
func (l *Log) Trimmed() wal.Position {
	l.mu.Lock()
	defer l.mu.Unlock()
	return Position(l.trim)
}

// Err returns nil while the log takes appends, else why it does not.
func (l *Log) Err() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.err
}

// Stats returns a copy of the counters. Frames are objects, and Syncs are attempts to put one; Capacity and Used count
// in positions: 16 MiB for an object, whatever its size.
func (l *Log) Stats() wal.Stats {
	l.mu.Lock()
	defer l.mu.Unlock()
	s := l.stats
	s.Syncs, s.Hedges = l.attempts, l.hedged.HedgedPuts()
	now := l.h.Now()
	l.readBudget(now)
	s.Budget, s.Tokens = l.pacer.budget.putsPerSecond(), l.pacer.budget.tokens(now)
	s.Capacity = int64(l.cfg.Objects) * span
	s.Used = int64(l.end()-l.trim) * span
	return s
}

// SyncBegan returns when the oldest object in flight was first put, 0 if none is: a holder whose store hangs must not
// keep others from taking over. Waiting for the lease does not count.
func (l *Log) SyncBegan() host.Time {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, b := range l.flight {
		if !b.stored {
			return b.began
		}
	}
	return 0
}

// Trim says that nothing below pos is needed any more. pos is rounded down to the beginning of an object and cannot
// pass what is durable; a lower pos than before is ignored. Keys stay until metadata carries the trim: see Carried.
func (l *Log) Trim(pos wal.Position) {
	l.mu.Lock()
	defer l.mu.Unlock()
	to := min(sequenceOf(pos), l.durable)
	if to <= l.trim || l.err != nil && !l.foreign {
		return
	}
	l.dropKept(to)
	l.objects = append([]object(nil), l.objects[to-l.trim:]...)
	l.trim = to
	l.wake()
	l.poke(l.commitP) // it may have slowed down for lack of objects
	l.poke(l.deleteP)
}

// Carried says that metadata carries a trim of pos: a walk from it never asks for keys below, so they are deleted, in
// the background (PROTOCOL rule 20). It does nothing to another holder's log, whose keys are a collector's.
func (l *Log) Carried(pos wal.Position) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.carried = max(l.carried, sequenceOf(pos))
	l.poke(l.deleteP)
}

// poke wakes a task that may have ended. Called with l.mu held.
func (l *Log) poke(p host.Parker) {
	if p != nil {
		p.Unpark()
	}
}

// Close stops taking appends, waits for those in flight and ends the log with a tombstone. It returns why the log died
// if it did. A second call returns ErrClosed. Another holder's log it only closes.
func (l *Log) Close(sc *host.Scope) error {
	if !l.shut() {
		return wal.ErrClosed
	}
	l.endDeletes(sc)
	for i := range l.done {
		if _, err := l.done[i].Wait(sc, 0); err != nil {
			return err
		}
	}
	if l.foreign {
		return nil
	}
	for i := range l.lines {
		l.cfg.Slabs.Leave(&l.lines[i])
	}
	if err := l.Err(); err != wal.ErrClosed {
		return err
	}
	return nil
}

func (l *Log) shut() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.closing {
		return false
	}
	l.closing = true
	l.dropKept(l.durable)
	l.poke(l.commitP)
	l.poke(l.deleteP)
	for i := range l.lines {
		l.lines[i].WakeAll()
	}
	return true
}
