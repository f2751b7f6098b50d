package wal

import (
	"fmt"

	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/probe"
)

// ScansAtOnce is how many logs of other holders are scanned at a time with one Reading; more wait. It is more than one
// because the scan of a volume that hangs does not end.
const ScansAtOnce = 2

// Reading is the memory with which the logs of other holders are read. It is never given back, and all logs
// that OpenReadOnly opens with it share it: one is enough for a process.
type Reading struct {
	h     host.Host
	bufs  readBuffers
	turns host.Semaphore // a unit for each of scans that nobody has
	mu    host.Mutex     // guards what follows
	scans [][]byte       // memory for scans; nil where it was not needed yet
}

// NewReading takes the memory for reads by position, about 1 MiB; more only for scans that find no slab.
func NewReading(h host.Host) (*Reading, error) {
	r := &Reading{h: h, scans: make([][]byte, ScansAtOnce)}
	r.turns.Init(h, ScansAtOnce)
	r.mu.Init(h)
	return r, r.bufs.init(h, readChunk)
}

// spareSlabs are left to the logs that append when a scan borrows a slab.
const spareSlabs = 3

// lend is memory for a scan of l: a slab if more than enough are free, else what all such scans share.
func (r *Reading) lend(sc *host.Scope, l *Log, s *scanner) (func(), error) {
	if l.pool != nil && l.pool.bytes >= s.frameLimit && l.pool.Free() > spareSlabs {
		if slab := l.pool.take(); slab != nil {
			s.buf = slab.mem
			return func() { slab.Release(HolderLog) }, nil
		}
	}
	if err := r.turns.Acquire(sc, 1); err != nil {
		return nil, err
	}
	mem := r.take()
	if len(mem) < s.frameLimit {
		more, err := r.h.Disk().Memory(s.frameLimit)
		if err != nil {
			r.put(mem)
			return nil, fmt.Errorf("wal: allocate memory to scan %s: %w", l.ring.name, err)
		}
		mem = more
	}
	s.buf = mem
	return func() { r.put(mem) }, nil
}

// take returns the memory that the last scan gave back, which is none before. The caller has a turn.
func (r *Reading) take() []byte {
	r.mu.Lock()
	defer r.mu.Unlock()
	mem := r.scans[len(r.scans)-1]
	r.scans = r.scans[:len(r.scans)-1]
	return mem
}

// put gives back what take returned, or more in its place, and the turn.
func (r *Reading) put(mem []byte) {
	r.mu.Lock()
	r.scans = append(r.scans, mem)
	r.mu.Unlock()
	r.turns.Release(1)
}

// ReadConfig is what OpenReadOnly needs.
type ReadConfig struct {
	Reading *Reading
	Slabs   *SlabPool // lends the scan a slab if it has some to spare; may be nil
	// Fence is read once more after the scan, so that who was overtaken meanwhile hears of it; may be nil.
	Fence func() error
	Heads int // as Config.Heads
	// Whole has all of the ring read, whatever its index says: where metadata knows of damage that is not copied yet,
	// the scan must find it as who found it first did.
	Whole bool
}

// OpenReadOnly scans the WAL of another holder, for that one's recovery (PROTOCOL rules 7, 8, 18): by the same
// table as Open, synced before it is returned. What the log's index tells of is not looked at: it is in
// Recovery.Entries although its bytes may be spoilt, which a read of them finds. The caller has written its
// generation into the fence word and has read metadata after that. No byte of the file is ever changed: neither
// superblock says that somebody was here, what is torn stays, and Trim is for this process alone. The log can be
// read by position and closed, and takes no appends (ErrReadOnly).
//
// A holder that does not know yet that it was fenced may still be writing. What it writes is not acknowledged any
// more, so it does not matter whether the scan has it.
func OpenReadOnly(
	sc *host.Scope, h host.Host, vol host.Volume, name string, cfg ReadConfig, want Expect,
) (*Log, *Recovery, error) {
	if err := sc.Err(); err != nil {
		return nil, nil, err
	}
	l := &Log{h: h, pool: cfg.Slabs, foreign: true, whole: cfg.Whole, reading: cfg.Reading, bufs: &cfg.Reading.bufs,
		cfg: Config{Slabs: cfg.Slabs, Fence: cfg.Fence, Heads: cfg.Heads}}
	l, rec, err := open(sc, h, vol, name, l, want)
	if err != nil {
		return nil, nil, err
	}
	probe.Hit(probe.WalReadForeign)
	return l, rec, nil
}

// settleForeign sets the log up for reading behind a finished scan.
func (l *Log) settleForeign(found *slots) error {
	l.sb, l.id = found.newest, found.newest.id
	l.trim, l.freed = found.newest.trim, found.newest.trim.pos
	l.fill, l.err = l.blank(), ErrReadOnly
	for i := range l.done {
		l.done[i].Complete(struct{}{}, nil) // it has no tasks
	}
	//guard:refuse fence
	return l.fence()
}

// overtaken reports with an error that another holder's log has a later holder, who may write its ring again: what is
// read then proves no damage.
func (l *Log) overtaken() error {
	if !l.foreign {
		return nil
	}
	//guard:refuse fence
	return l.fence()
}

// SearchRest searches what of the ring the scan did not look at for a frame which says that the log was durable
// beyond the scan's end (rule 16): records that were acknowledged would be missing then, and the file must not be
// let go. A DamageError tells of one. It is for a log that OpenReadOnly opened, before its WAL is released; other
// logs search as they write. It reads most of the ring, in bounded chunks.
func (l *Log) SearchRest(sc *host.Scope) error {
	buf, err := l.borrow(sc)
	if err != nil {
		return err
	}
	defer l.giveBack(buf)
	end := l.sb.trim.pos + Position(l.ring.capacity) // as the scan began
	for pos := l.start; pos < end; {
		if err := sc.Err(); err != nil {
			return err
		}
		n := int(min(Position(len(buf)), end-pos))
		if _, err := l.readSearching(sc, buf[:n], pos); err != nil {
			return err
		}
		for i := 0; i < n; i += BlockSize {
			h, err := decodeHeader(buf[i : i+headerSize])
			if at := pos + Position(i); err == nil && h.wal == l.id.WAL && h.pos == at && h.durable > l.start {
				probe.Hit(probe.WalLaterFrameFound)
				return &DamageError{l.ring.name, l.start, l.ring.offset(l.start), fmt.Sprintf(
					"the log appeared to end here, but a frame at position %d shows that it was durable up to %d",
					at, h.durable)}
			}
		}
		pos += Position(n)
	}
	return nil
}
