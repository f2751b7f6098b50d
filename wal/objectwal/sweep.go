package objectwal

import (
	"time"
	"uuid"

	"github.com/weirmq/weir/internal/backoff"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/invariant"
	"github.com/weirmq/weir/internal/observe/failing"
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
	requests, cancel := sc.Child(0)
	defer cancel()
	l.cancelDeletes.Store(&cancel)
	c := l.client()
	for {
		from, to, over := l.deletable()
		if over {
			return
		}
		var until host.Time
		if from < to {
			if l.cfg.Zonal != nil {
				l.cfg.Zonal.Sweep(requests, to)
			}
			next, err := c.remove(requests, from, to)
			l.gone(next)
			failing.WALDelete.For(l.Name()).Report(l.h.Log(), err)
			if err == nil {
				continue
			}
			until = l.h.Now().Add(deletePause)
		}
		if err := p.Park(sc, until); err != nil && sc.Err() != nil {
			return
		}
	}
}

// endDeletes lets a closing log's last deletes finish, unless they are slow. One lost request must not use up the time
// of a stop, and the collector finds what is left.
func (l *Log) endDeletes(sc *host.Scope) {
	_, _ = l.done[1].Wait(sc, l.h.Now().Add(backoff.Slow)) // Close waits again
	if cancel := l.cancelDeletes.Load(); cancel != nil {
		(*cancel)()
	}
}

// deletable returns the sequences [from, to) to delete, and whether the task is over.
func (l *Log) deletable() (from, to uint64, over bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	limit := min(l.trim, l.carried)
	if l.closing || l.err != nil || l.deleted >= limit {
		return 0, 0, l.closing || l.err != nil
	}
	// Everything below the durable end holds entries: a tombstone lies at or above it.
	invariant.Check(limit <= l.durable, invariant.TombstoneStays, "sequence %d of %s is deleted, durable end %d",
		limit-1, l.id.WAL, l.durable)
	return l.deleted, limit, false
}

func (l *Log) gone(below uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.deleted = below
}

func (l *Log) leaveDelete(p host.Parker) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.deleteP = nil
	//guard:stays Release it only saves the allocation of the next parker
	p.Release()
}

// Everything is a trim below which all of a released log lies.
const Everything = ^wal.Position(0)

// Garbage reports whether a key of the store is one of a log that nobody will ask for: a put that came late, or what
// its holder was not there to delete. trim says of a log, as metadata has it, below which position nothing is needed:
// Everything of one that is released; ok is false for a log that is not known. A tombstone never is garbage, for a put
// may be under way for as long as it likes (PROTOCOL rule 20).
func Garbage(info objectstore.Info, trim func(uuid.UUID) (pos wal.Position, ok bool)) bool {
	id, sequence, ours := ParseKey(info.Key)
	tombstone := info.Size == headerSize // nothing else is a header alone
	if !ours || tombstone {
		return false
	}
	pos, known := trim(id)
	return known && sequence < sequenceOf(pos)
}
