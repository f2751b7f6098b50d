package storage

import (
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/invariant"
	"github.com/weirmq/weir/objectstore"
	"github.com/weirmq/weir/wal"
	"github.com/weirmq/weir/wal/objectwal"
)

// objectLog is a WAL of objects. Its fence is the store: a put that won is one, and without a put it takes a request to
// find out. So whoever asks while a request is under way shares the next one.
type objectLog struct {
	*objectwal.Log
	mu     host.Mutex // guards the fields below
	round  host.Cond  // broadcast when one has ended
	begun  uint64     // rounds that have begun …
	ended  uint64     // … and ended
	answer error      // of the last one
}

var _ Log = (*objectLog)(nil)

func newObjectLog(h host.Host, log *objectwal.Log) *objectLog {
	l := &objectLog{Log: log}
	l.mu.Init(h)
	l.round.Init(h, &l.mu)
	return l
}

// CheckFence implements Log. The answer is of a round that began after the call.
func (l *objectLog) CheckFence(sc *host.Scope) error {
	for want := l.next(); ; {
		mine, err := l.turn(sc, want)
		if !mine {
			return err
		}
		err = l.Log.CheckFence(sc)
		if l.over(err, sc.Err()); sc.Err() != nil {
			return sc.Err()
		}
	}
}

// next is the first round that begins from now on.
func (l *objectLog) next() uint64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.begun + 1
}

// turn waits for the round want, and returns its answer; or it begins a round, which is the caller's.
func (l *objectLog) turn(sc *host.Scope, want uint64) (mine bool, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for l.ended < want {
		if l.begun == l.ended {
			l.begun++
			return true, nil
		}
		if err := l.round.Wait(sc, 0); err != nil {
			return false, err
		}
	}
	return false, l.answer
}

// over ends a round. One that was broken off says nothing: who waits begins another.
func (l *objectLog) over(answer, broken error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	// With two checks in flight, a caller could get the answer of one that began before its call.
	if !invariant.Holds(l.begun == l.ended+1, invariant.Contract) {
		invariant.Fail(invariant.Contract, "fence check %d ends after check %d", l.begun, l.ended)
	}
	if broken != nil {
		l.begun--
	} else {
		l.ended, l.answer = l.begun, answer
	}
	l.round.Broadcast()
}

// Raw implements Log.
func (l *objectLog) Raw(sc *host.Scope, from, to wal.Position) (RawBytes, error) {
	list, err := l.Pieces(sc, from, to)
	if err != nil {
		return nil, err
	}
	b := &objectBytes{log: l.Log}
	for _, p := range list {
		var head [pieceHeader]byte
		binary.LittleEndian.PutUint64(head[:], p.Sequence)
		binary.LittleEndian.PutUint64(head[8:], uint64(p.Size))
		b.parts = append(b.parts, objectPart{Piece: p, head: head, at: b.total})
		b.total += pieceHeader + p.Size
	}
	return b, nil
}

// pieceHeader is the sequence and the size of an object, before its bytes.
const pieceHeader = 16

// objectBytes are whole objects, one behind the other, each with a header.
type objectBytes struct {
	log   *objectwal.Log
	parts []objectPart
	total int64
}

type objectPart struct {
	objectwal.Piece
	head [pieceHeader]byte
	at   int64 // of its header
}

func (b *objectBytes) size() int64     { return b.total }
func (b *objectBytes) version() uint16 { return quarantineOfObjects }

func (b *objectBytes) read(sc *host.Scope, off int64, dst []byte) error {
	for i := range b.parts {
		p := &b.parts[i]
		in := off - p.at
		if in >= 0 && in < pieceHeader && len(dst) > 0 {
			n := copy(dst, p.head[in:])
			dst, off, in = dst[n:], off+int64(n), in+int64(n)
		}
		if in -= pieceHeader; in < 0 || in >= p.Size || len(dst) == 0 {
			continue
		}
		n := int(min(int64(len(dst)), p.Size-in))
		err := b.log.ReadRaw(sc, p.Sequence, in, dst[:n])
		if errors.Is(err, objectstore.ErrNotFound) { // deleted since it was listed: the copy must start again without it
			return fmt.Errorf("%w: %w", wal.ErrTrimmed, err)
		}
		if err != nil {
			return err
		}
		dst, off = dst[n:], off+int64(n)
	}
	return nil
}
