package objectwal

import (
	"time"

	"github.com/weirmq/weir/host"
	"github.com/weirmq/weir/internal/invariant"
	"github.com/weirmq/weir/objectstore"
	"github.com/weirmq/weir/wal"
)

// deletePause is how long the owner waits after a delete that failed.
const deletePause = time.Second

// runDelete deletes the keys below the trim that metadata carries, while the log is open.
func (l *Log) runDelete(sc *host.Scope) {
	defer l.done[1].Complete(struct{}{}, nil)
	p := l.deleteP
	defer l.leaveDelete(p)
	c := l.client()
	for {
		sequence, due, over := l.deletable()
		if over {
			return
		}
		var until host.Time
		if due {
			key := Key(l.id.WAL, sequence)
			err := c.once(sc, func(sc *host.Scope) error { return l.store.Delete(sc, key) })
			if err == nil {
				l.gone(sequence)
				continue
			}
			until = l.h.Now().Add(deletePause)
		}
		if err := p.Park(sc, until); err != nil && sc.Err() != nil {
			return
		}
	}
}

// deletable returns the next key to delete, if there is one, and whether the task is over.
func (l *Log) deletable() (sequence uint64, due, over bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	limit := min(l.trim, l.carried)
	if l.closing || l.err != nil || l.deleted >= limit {
		return 0, false, l.closing || l.err != nil
	}
	// Everything below the durable end holds entries: a tombstone lies at or above it.
	invariant.Check(l.deleted < l.durable, invariant.TombstoneStays, "sequence %d of %s is deleted, durable end %d",
		l.deleted, l.id.WAL, l.durable)
	return l.deleted, true, false
}

func (l *Log) gone(sequence uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.deleted = sequence + 1
}

func (l *Log) leaveDelete(p host.Parker) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.deleteP = nil
	p.Release()
}

// Everything is a trim below which all of a released log lies.
const Everything = ^wal.Position(0)

// Garbage reports whether a key of the store is one of a log that nobody will ask for: a put that came late, or what
// its holder was not there to delete. trim says of a log, as metadata has it, below which position nothing is needed:
// Everything of one that is released; ok is false for a log that is not known. A tombstone never is garbage, for a put
// may be under way for as long as it likes (PROTOCOL rule 20).
func Garbage(info objectstore.Info, trim func(wal.UUID) (pos wal.Position, ok bool)) bool {
	id, sequence, ours := ParseKey(info.Key)
	tombstone := info.Size == headerSize // nothing else is a header alone
	if !ours || tombstone {
		return false
	}
	pos, known := trim(id)
	return known && sequence < sequenceOf(pos)
}
