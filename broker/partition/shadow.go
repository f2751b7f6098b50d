package partition

import (
	"cmp"
	"iter"
	"slices"

	"github.com/weirmq/weir/broker/batch"
	"github.com/weirmq/weir/internal/invariant"
)

// Shadow follows a log behind its leader, at the end of what is committed to objects, so that each commit
// can carry the state there. It replays the same bytes with the same code.
//
// A Shadow from Log.Shadow shares the leader's producers, so the caller locks both together. Its own table holds only
// those that have written at or above its end; the leader copies an entry there before it changes it.
type Shadow struct {
	state  *State
	leader *producers // nil if the shadow stands alone
}

// Shadow returns a shadow at the log end offset that shares the log's producers. It replaces any earlier one.
func (l *Log) Shadow() *Shadow {
	own := *l.state
	own.epochs, own.producers = slices.Clone(own.epochs), newProducers()
	own.producers.open = slices.Clone(l.state.producers.open)
	for level, spans := range own.aborts.levels() {
		if len(spans) < cap(spans) {
			own.aborts.setLevel(level, slices.Clip(spans)) // both append
		}
	}
	l.state.producers.shadow = &own
	return &Shadow{state: &own, leader: &l.state.producers}
}

// Reset moves the shadow to an offset, given a snapshot of the state there.
func (s *Shadow) Reset(at int64, snapshot []byte) error {
	own, err := Restore(snapshot)
	if err != nil {
		return err
	}
	if err := own.SkipTo(at); err != nil {
		return err
	}
	s.state = own
	if s.leader == nil {
		return nil
	}
	s.leader.shadow = own
	s.release(0)
	// After a loss the snapshot may disagree with the leader about a shared producer.
	own.producers.open = nil
	for p := range s.producers() {
		if p.txnFirst != noOffset {
			own.producers.open = append(own.producers.open, p.txnFirst)
		}
	}
	slices.Sort(own.producers.open)
	return nil
}

// release drops the shadow's copies that it has written to from an offset on, and that have caught up with the leader.
func (s *Shadow) release(from int64) {
	if s.leader == nil {
		return
	}
	own := &s.state.producers
	for p := own.newest; p != nil && p.last >= from; {
		older, shared := p.older, s.leader.get(p.id)
		expired := shared == nil && p.txnFirst == noOffset // an open transaction still needs its marker replayed
		if expired || shared != nil && shared.last < s.state.end {
			own.remove(p)
		}
		p = older
	}
}

// producers lists the producers of a shadow from Log.Shadow, by last offset.
func (s *Shadow) producers() iter.Seq[*producer] {
	list := append(s.leader.listUnpacked(s.state.end), s.state.producers.listUnpacked(s.state.end)...)
	slices.SortFunc(list, func(a, b *producer) int { return cmp.Compare(a.last, b.last) })
	return s.leader.packed.mergedWith(list, s.state.end) // only a Log packs
}

// NewShadow begins at the snapshot given, usually the one that its range opened with.
func NewShadow(snapshot []byte) (*Shadow, error) {
	s, err := Restore(snapshot)
	if err != nil {
		return nil, err
	}
	return &Shadow{state: s}, nil
}

// Apply replays data: count offsets from base on. Entries come in order and from our own log, so a batch
// that does not fit is a bug.
func (s *Shadow) Apply(base int64, count uint32, data []byte) {
	if !invariant.Holds(base >= s.state.end, invariant.StateAtStart) {
		invariant.Fail(invariant.StateAtStart, "replay at offset %d with state at %d", base, s.state.end)
	}
	if err := s.state.ApplyAll(data); err != nil {
		invariant.Fail(invariant.StateMatchesLog, "replay at offset %d: %v", base, err)
	}
	if end := base + int64(count); !invariant.Holds(s.state.end == end, invariant.StateMatchesLog) {
		invariant.Fail(invariant.StateMatchesLog, "replay to offset %d left the state at %d", end, s.state.end)
	}
	s.release(base)
}

// ApplyHead is Apply for an entry of size bytes of which only the beginning is at hand. The state needs the header
// of a data batch and all of a marker; it reports false if the head is not that much of exactly that entry.
func (s *Shadow) ApplyHead(base int64, count uint32, head []byte, size int) bool {
	if len(head) < batch.HeaderSize {
		return false
	}
	b := batch.Batch(head)
	if b.Size() != size || b.BaseOffset() != base || b.NextOffset() != base+int64(count) || b.Control() && len(b) < size {
		return false
	}
	if err := s.state.Apply(b); err != nil {
		invariant.Fail(invariant.StateAtStart, "replay at offset %d: %v", base, err)
	}
	s.release(base)
	return true
}

// End is the offset that Snapshot would be of.
func (s *Shadow) End() int64 { return s.state.end }

// Stable reports whether no transaction is open at End.
func (s *Shadow) Stable() bool { return len(s.state.producers.open) == 0 }

// Snapshot encodes the state at End.
func (s *Shadow) Snapshot() []byte {
	if s.leader == nil {
		return s.state.Snapshot()
	}
	s.state.producers.expired = s.leader.expired
	s.state.producers.expired.last = min(s.leader.expired.last, s.state.end-1) // it is higher after a Reset
	return s.state.encode(s.producers(), s.Size())
}

// Size estimates the size of a Snapshot, in constant time.
func (s *Shadow) Size() int { return s.state.snapshotSize(cmp.Or(s.leader, &s.state.producers)) }
