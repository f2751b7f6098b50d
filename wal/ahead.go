package wal

import (
	"bytes"
	"fmt"
	"time"

	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/probe"
)

const (
	// aheadChunk is how much of the ring is searched and zeroed at a time.
	aheadChunk = 1 << 20
	// aheadHaste is how far in front of the write position the task does not rest between two chunks: a start has other
	// things to read and to sync, of this log and of others on the same disk.
	aheadHaste = 8 << 20
	aheadRest  = 10 * time.Millisecond
)

// runAhead is the task in front of the write position. Before any byte of the ring is written for the
// first time since Open it looks there for frames that would show that the scan ended too early (rule
// 16), and on the first lap it writes zeros, so that frames do not wait for the file system to allocate.
// Frames are not placed behind l.cleared.
func (l *Log) runAhead(sc *host.Scope) {
	defer l.done[1].Complete(struct{}{}, nil)
	p := l.aheadP
	defer l.leaveAhead(p)
	buf, err := l.h.Disk().Memory(int(min(aheadChunk, l.ring.capacity/16/BlockSize*BlockSize+BlockSize)))
	if err != nil {
		l.giveUp(fmt.Errorf("wal: allocate memory to search ahead in %s: %w", l.ring.name, err))
		return
	}
	for {
		from, n, more := l.aheadOf(len(buf))
		if !more {
			return
		}
		if n == 0 {
			if err := p.Park(sc, 0); err != nil {
				return
			}
			continue
		}
		if host.Buggify(l.h, "wal.ahead.late") && l.h.Sleep(sc, 5*time.Millisecond) != nil {
			return
		}
		if err := l.clearAhead(sc, buf[:n], from); err != nil {
			l.giveUp(err)
			return
		}
		if l.setCleared(from+Position(n)) && l.h.Sleep(sc, aheadRest) != nil {
			return
		}
	}
}

// aheadOf returns the next n bytes to clear, at most room; n is 0 if the write position is far enough
// behind, more is false when a whole lap was cleared or the log has ended.
func (l *Log) aheadOf(room int) (from Position, n int, more bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	lap := l.start + Position(l.ring.capacity)
	if l.cleared >= lap {
		l.cleared = ^Position(0)
		l.line.wake()
		return 0, 0, false
	}
	if l.err != nil || l.closing && len(l.pending) == 0 && len(l.fill.entries) == 0 {
		return 0, 0, false
	}
	target := min(lap, l.next+Position(l.window))
	if l.cleared >= target {
		return 0, 0, true
	}
	return l.cleared, int(min(Position(room), target-l.cleared)), true
}

// clearAhead searches and, on the first lap, zeroes the bytes from pos on.
func (l *Log) clearAhead(sc *host.Scope, buf []byte, pos Position) error {
	readable, err := l.readSearching(sc, buf, pos)
	if err != nil {
		return err
	}
	for i := 0; i < len(buf); i += BlockSize {
		h, err := decodeHeader(buf[i : i+headerSize])
		if at := pos + Position(i); err == nil && h.wal == l.id.WAL && h.pos == at {
			probe.Hit(probe.WalLaterFrameFound)
			return &DamageError{l.ring.name, l.start, l.ring.offset(l.start), fmt.Sprintf(
				"the log appeared to end here, but a frame at position %d shows that it was durable up to %d",
				at, h.durable)}
		}
	}
	virgin := min(Position(l.ring.capacity), pos+Position(len(buf)))
	if pos >= virgin {
		return nil
	}
	// Writing zeros over zeros only allocates the blocks. That saves large frames little, and takes half their bandwidth.
	if readable && l.writesLargeFrames() && bytes.Count(buf, []byte{0}) == len(buf) {
		return nil
	}
	//guard:refuse fence
	if err := l.fence(); err != nil {
		return err
	}
	if l.Err() != nil {
		return nil // dead: nothing is written any more
	}
	clear(buf)
	if err := l.ring.write(buf[:virgin-pos], pos); err != nil {
		return err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.stats.Zeroed += uint64(virgin - pos)
	return nil
}

// writesLargeFrames reports whether recent frames average a 32nd of the largest, which is 512 KiB in a server.
func (l *Log) writesLargeFrames() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.meanFrame >= max(l.frameLimit/32, 2*BlockSize)
}

// setCleared notes that the ring is clear up to pos, and reports whether that is enough for a while.
func (l *Log) setCleared(pos Position) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.cleared = pos
	l.stats.Searched = uint64(pos - l.start)
	l.line.wake()
	return pos > l.next+Position(max(aheadHaste, 2*l.frameLimit))
}

// giveUp makes the commit task end the log.
func (l *Log) giveUp(err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.failure = err
	l.poke()
}

// leaveAhead gives the task's parker back.
func (l *Log) leaveAhead(p host.Parker) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.aheadP = nil
	//guard:stays Release it only saves the allocation of the next parker
	p.Release()
}

// readPatiently reads for the search. A read that fails says nothing about what is durable, so it is
// tried again before the log is given up.
func (l *Log) readPatiently(sc *host.Scope, buf []byte, pos Position) error {
	const tries = 5
	for i := 1; ; i++ {
		err := l.ring.read(buf, pos)
		if err == nil || i == tries {
			return err
		}
		probe.Hit(probe.WalSearchReadAgain)
		if e := l.h.Sleep(sc, time.Duration(i)*10*time.Millisecond); e != nil {
			return e
		}
	}
}
