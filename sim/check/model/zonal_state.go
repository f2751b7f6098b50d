package model

import "math/bits"

// Bounds of the model zonal. The bucket has the index after the last zonal store's.
const (
	zonalStores  = 3
	zonalBucket  = zonalStores
	zonalKeys    = 3
	zonalWalkers = 2
)

// The kinds of steps.
const (
	zonalChoose = iota
	zonalStart
	zonalLand
	zonalAck
	zonalReport
	zonalTrim
	zonalDelete
	zonalHarm
	zonalStop
	zonalPropose
	zonalApply
	zonalSnapshot
	zonalAdopt
	zonalFence
	zonalRestore
	zonalAsk
	zonalReadMarker
	zonalLateTombstone
	zonalCopyAhead
	zonalDecide
	zonalRead
	zonalCommit
)

// zonalSet is a set of stores or of keys, one bit each.
type zonalSet uint8

func (z zonalSet) has(i int8) bool      { return z&(1<<i) != 0 }
func (z zonalSet) with(i int8) zonalSet { return z | 1<<i }
func (z zonalSet) size() int            { return bits.OnesCount8(uint8(z)) }

// zonalBytes is what a store holds at a key.
type zonalBytes int8

const (
	zonalAbsent zonalBytes = iota
	zonalObject
	zonalTombstone
	zonalBadObject
	zonalBadTombstone // no reader can tell it from zonalBadObject
)

// zonalStored is where the writer takes an object to be stored.
type zonalStored int8

const (
	zonalOutstanding zonalStored = iota
	zonalInStores
	zonalInBucket
)

// zonalMode is how far the writer is in a change of list.
type zonalMode int8

const (
	zonalUsing zonalMode = iota
	zonalDraining
	zonalProposed
)

// zonalHeard is what a recoverer knows of one store at the key where it stands.
type zonalHeard int8

const (
	zonalSilent     zonalHeard = iota
	zonalMarkerSeen            // the marker was right, and the store has not been asked yet
	zonalUnchecked             // the store has a tombstone, and the marker has not been read yet
	zonalVote
	zonalCopy
	zonalCorrupt
	zonalEmptied
)

// zonalKey is one sequence number: what the stores hold, what may still land, and what the writer knows.
type zonalKey struct {
	in        [zonalStores + 1]zonalBytes
	sent      zonalSet // the stores in which the writer's puts may land, for ever
	asked     zonalSet // the stores in which a recoverer's tombstones may land, for ever
	counts    zonalSet // the stores whose confirmations the writer counts
	confirmed zonalSet
	stored    zonalStored
}

// zonalWalker is a recoverer, or the restore.
type zonalWalker struct {
	on      bool
	done    bool
	stale   bool // metadata has taken the other's result, and will refuse this one's
	list    zonalSet
	at      int8     // when it is done, the end of the log
	highest int8     // the highest key that the restore listed
	covered zonalSet // the keys that it has read or reported as damaged
	heard   [zonalStores]zonalHeard
}

type zonalState struct {
	off      Rules // the same in every state of a walk; NeverStuck needs it to know how a walker decides
	scenario int8  // its index plus one, or zero before the first step
	keys     [zonalKeys]zonalKey
	walkers  [zonalWalkers]zonalWalker

	// The writer.
	started, acked int8
	mode           zonalMode
	uses, proposed int8 // versions of the list

	// Metadata, and its newest snapshot in the bucket.
	fenced                        bool
	version, trim, durable        int8
	snapshotVersion, snapshotTrim int8 // the snapshot's list and trim

	// The faults so far, and the outcome.
	harms           int8
	harmed, emptied zonalSet
	restoring       bool
	damaged         bool
}

// zonalTurn is one state whose successors are being emitted.
type zonalTurn struct {
	s   zonalState
	c   *zonalScenario
	off Rules
	out func(Step, zonalState)
}

func zonalNext(scenarios []zonalScenario, s zonalState, off Rules, emit func(Step, zonalState)) {
	if s.scenario == 0 {
		for i := range scenarios {
			if scenarios[i].concerns(off) {
				emit(Step{Act: zonalChoose, A: int8(i)}, zonalBegin(int8(i), &scenarios[i], off))
			}
		}
		return
	}
	t := &zonalTurn{s: s, c: &scenarios[s.scenario-1], off: off, out: emit}
	t.write()
	t.upkeep()
	t.changeList()
	t.takeOver()
	t.recover()
}

// zonalBegin is the first state of a scenario. Where the list never changes, every put is under way from the start.
func zonalBegin(index int8, c *zonalScenario, off Rules) zonalState {
	s := zonalState{off: off, scenario: index + 1}
	if c.changes() {
		return s
	}
	s.started = c.objects
	for k := range c.objects {
		if c.settled {
			s.keys[k].in = [...]zonalBytes{zonalObject, zonalObject, zonalAbsent, zonalAbsent}
			s.acked++
			continue
		}
		s.keys[k].sent = c.lists[0].with(zonalBucket)
		s.keys[k].counts = c.lists[0]
	}
	return s
}

// emit hands on a successor, with everything erased that can no longer matter.
func (t *zonalTurn) emit(step Step, to zonalState) {
	if to == t.s {
		return
	}
	for k := range to.started {
		key := &to.keys[k]
		mute := !t.c.changes() && (k < to.acked || !t.mayAck(&to))
		if mute || key.stored != zonalOutstanding {
			key.counts = 0
			key.confirmed = 0
		}
		if mute {
			key.stored = zonalInBucket
		}
	}
	for i := range to.walkers {
		w := &to.walkers[i]
		switch {
		case !w.on || w.done:
		case to.keys[w.at].in[zonalBucket] == zonalAbsent:
			to.keys[w.at].asked |= w.list
		case !t.c.trims && !t.off.Has(zonalReread) && !t.off.Has(zonalBucketDecides):
			w.heard = [zonalStores]zonalHeard{} // the key is taken for good, so the walker's put would do nothing
		}
	}
	if to != t.s {
		t.out(step, to)
	}
}

// twin tells that nothing distinguishes a store from the one before it, whose steps then stand for both.
// Sorting the stores would save more states, but would rename them in the middle of a story.
func (t *zonalTurn) twin(store int8) bool {
	if store == 0 || store == zonalBucket || t.c.changes() || !t.c.lists[0].has(store) {
		return false
	}
	same := func(z zonalSet) bool { return z.has(store) == z.has(store-1) }
	for k := range t.s.keys {
		if key := &t.s.keys[k]; key.in[store] != key.in[store-1] || !same(key.confirmed) {
			return false
		}
	}
	for _, w := range t.s.walkers {
		if w.heard[store] != w.heard[store-1] {
			return false
		}
	}
	return same(t.s.harmed) && same(t.s.emptied)
}

func zonalBroken(s zonalState) string {
	for _, w := range s.walkers {
		for k := s.trim; k < s.acked && w.done && !w.stale; k++ {
			if !w.covered.has(k) {
				return "AckedDurable"
			}
		}
	}
	first := s.walkers[0]
	second := s.walkers[1]
	switch {
	case first.done && second.done && !first.stale && !second.stale && first.at != second.at:
		return "SameEnd"
	case s.damaged && s.harms < 2:
		return "NoFalseDamage"
	case s.isStuck():
		return "NeverStuck"
	}
	return ""
}
