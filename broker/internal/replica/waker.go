package replica

import (
	"sync/atomic"

	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/probe"
)

const (
	// wakingMax bounds the partitions that wake at a time, and so the tasks and the memory that one request for all topics
	// takes. Further partitions wait for their turn.
	wakingMax = 8192
	// wakingUnaskedMax is the same bound for partitions that no request waits for. It keeps them from delaying the others
	// by more than a few rounds of store requests.
	wakingUnaskedMax = 4 * openingsMax
)

// waker opens dormant partitions, each in a task of its own. No method blocks.
//
// A partition that waits for its turn is still dormant, so a move or a deletion closes it without waiting for the
// openings ahead of it, which last as long as a store outage. Lock order: Topics.mu, then mu, then Replica.openMu.
type waker struct {
	ps      *Partitions
	movedAt atomic.Int64 // the host.Time at which the latest opening began

	mu     host.Mutex // guards the fields below, and Replica.queued
	waking int
	queue  []*Partition // that requests wait for; empty unless wakingMax are waking
}

func (w *waker) init(ps *Partitions) {
	w.ps = ps
	w.mu.Init(ps.h)
}

// demand wakes p for a request, now or in its turn. It reports whether this call began the opening.
func (w *waker) demand(p *Partition) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.waking < wakingMax {
		return w.beginLocked(p)
	}
	if !p.queued {
		p.queued = true
		w.queue = append(w.queue, p)
	}
	return false
}

// offer wakes p, which no request waits for, unless many are waking. It reports whether this call began the opening.
func (w *waker) offer(p *Partition) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.waking < wakingUnaskedMax && w.beginLocked(p)
}

func (w *waker) beginLocked(p *Partition) bool {
	if !p.endDormancy() {
		return false
	}
	probe.Hit(probe.BrokerDormantWoken)
	ps := w.ps
	w.waking++
	w.movedAt.Store(int64(p.since))
	ps.sup.Go("broker.open", func(sc *host.Scope) error {
		ps.topics.noteOpening(p.Replica)
		ps.topics.openPublished(sc, p.Replica, ps.sup, ps.storage)
		p.wakePolls()
		if sc.Err() == nil {
			w.passTurn()
		}
		return nil
	})
	return true
}

// passTurn gives the turn of an opening that has ended to the partition that has waited longest.
func (w *waker) passTurn() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.waking--
	for len(w.queue) > 0 && w.waking < wakingMax {
		next := w.queue[0]
		w.queue[0] = nil
		w.queue = w.queue[1:]
		w.beginLocked(next)
	}
}
