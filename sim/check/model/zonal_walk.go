package model

// zonalMissing is a decision beside the kinds of bytes: the object is lost below the known durable position.
const zonalMissing = zonalBadTombstone + 1

// takeOver fences the writer and starts the recoverers, or starts a restore.
func (t *zonalTurn) takeOver() {
	s := &t.s
	if s.fenced {
		return
	}
	oldest := s.version
	if t.off.Has(zonalListAfterFence) {
		oldest = 0
	}
	for version := oldest; version <= s.version && t.c.recoverers > 0; version++ {
		to := *s
		to.fenced = true
		for i := range t.c.recoverers {
			to.walkers[i] = zonalWalker{on: true, list: t.c.lists[version]}
			t.move(&to.walkers[i], s.trim)
		}
		t.emit(Step{Act: zonalFence, A: s.trim, B: int8(t.c.lists[version])}, to)
	}
	if !t.c.restores {
		return
	}
	list := t.c.lists[s.snapshotVersion]
	if t.off.Has(zonalRestoreZonal) {
		list = 0
	}
	for listed := range list + 1 {
		if listed&^list == 0 && ((listed&^s.emptied).size() >= list.size()-1 || t.off.Has(zonalRestoreQuorum)) {
			t.restore(list, listed)
		}
	}
}

// restore begins at the lowest key, from the snapshot's trim on, that the bucket or one of the listed stores holds.
func (t *zonalTurn) restore(list, listed zonalSet) {
	to := t.s
	to.fenced = true
	to.restoring = true
	w := zonalWalker{on: true, list: list}
	lowest := to.snapshotTrim
	for k := t.c.objects - 1; k >= to.snapshotTrim; k-- {
		for store, held := range to.keys[k].in {
			if held != zonalAbsent && listed.with(zonalBucket).has(int8(store)) {
				lowest = k
				w.highest = max(w.highest, k)
			}
		}
	}
	t.move(&w, lowest)
	to.walkers[0] = w
	// The old cluster's metadata is gone, and its writer does nothing more.
	to.mode = zonalUsing
	to.proposed = 0
	to.version = 0
	to.snapshotVersion = 0
	to.snapshotTrim = 0
	t.emit(Step{Act: zonalRestore, A: lowest, B: int8(list), C: int8(listed)}, to)
}

// move takes a walker to a key. The log ends after the scenario's last object at the latest.
func (t *zonalTurn) move(w *zonalWalker, k int8) {
	w.at = k
	w.done = k == t.c.objects
	w.heard = [zonalStores]zonalHeard{}
}

// recover is rules 108 and 109.
func (t *zonalTurn) recover() {
	s := &t.s
	for k := range t.c.objects {
		for store := range int8(zonalStores) {
			if s.keys[k].asked.has(store) && s.keys[k].in[store] == zonalAbsent && !t.twin(store) {
				to := *s
				to.keys[k].in[store] = zonalTombstone
				t.emit(Step{Act: zonalLateTombstone, A: k, B: store}, to)
			}
		}
	}
	for i := range int8(zonalWalkers) {
		w := s.walkers[i]
		switch {
		case !w.on || i > 0 && w == s.walkers[0]:
		case !w.done:
			t.walk(i)
		case t.c.trims && !s.restoring && !w.stale:
			to := *s
			to.trim = w.at
			to.walkers[1-i].stale = to.walkers[1-i].on
			t.emit(Step{Act: zonalCommit, A: i, B: w.at}, to)
		}
	}
}

func (t *zonalTurn) walk(i int8) {
	s := &t.s
	w := &s.walkers[i]
	held := s.keys[w.at].in[zonalBucket]
	if held != zonalAbsent {
		to := *s
		t.believe(&to, i, held)
		t.emit(Step{Act: zonalRead, A: i, B: w.at, C: int8(held)}, to)
	}
	for store := range int8(zonalStores) {
		if !w.list.has(store) || t.twin(store) {
			continue
		}
		if held == zonalAbsent {
			t.ask(i, store)
		}
		for k := w.at + 1; k < t.c.objects; k++ {
			if s.keys[k].in[store] == zonalObject && s.keys[k].in[zonalBucket] == zonalAbsent {
				to := *s
				to.keys[k].in[zonalBucket] = zonalObject
				t.emit(Step{Act: zonalCopyAhead, A: i, B: k, C: store}, to)
			}
		}
	}
	t.decide(i)
}

// ask is a walker's next exchange with one store.
func (t *zonalTurn) ask(i, store int8) {
	to := t.s
	w := &to.walkers[i]
	heard := &w.heard[store]
	held := &to.keys[w.at].in[store]
	marker := zonalVote
	if to.emptied.has(store) && !t.off.Has(zonalMarker) {
		marker = zonalEmptied
	}
	switch {
	case *heard > zonalUnchecked:
		return
	case *heard == zonalUnchecked, *heard == zonalSilent && t.off.Has(zonalMarkerAfter):
		if *heard == zonalSilent && marker == zonalVote {
			marker = zonalMarkerSeen
		}
		*heard = marker
		t.emit(Step{Act: zonalReadMarker, A: i, B: store, C: int8(marker)}, to)
		return
	}
	if *held == zonalAbsent && !t.off.Has(zonalTombstoneVotes) {
		*held = zonalTombstone
	}
	switch {
	case *held == zonalObject:
		*heard = zonalCopy
	case *held >= zonalBadObject && !t.off.Has(zonalCorruptNoVote):
		*heard = zonalCorrupt
	case *heard == zonalMarkerSeen:
		*heard = zonalVote
	case to.harms < t.c.harms:
		*heard = zonalUnchecked
	default:
		*heard = marker // no fault is left that could come between the response and the marker
	}
	t.emit(Step{Act: zonalAsk, A: i, B: store, C: int8(*held)}, to)
}

// decision is what a walker may put in the bucket after what it has heard, or zonalAbsent if it must wait.
func (s *zonalState) decision(w *zonalWalker) zonalBytes {
	var count [zonalEmptied + 1]int
	for _, heard := range w.heard {
		count[heard]++
	}
	stores := w.list.size()
	all := count[zonalVote]+count[zonalCorrupt]+count[zonalEmptied] == stores
	need := stores - 1
	switch {
	case s.off.Has(zonalEnoughVotes):
		need--
	case s.off.Has(zonalSparesOne):
		need++
	}
	known := w.at < s.durable
	switch {
	case count[zonalCopy] > 0:
		return zonalObject
	case count[zonalVote] >= need && !known:
		return zonalTombstone
	case count[zonalCorrupt] > 0 && (all || s.off.Has(zonalCorruptLast)):
		return zonalBadObject
	case known && (all || count[zonalVote] >= need && s.off.Has(zonalHearAll)):
		return zonalMissing
	}
	return zonalAbsent
}

// decide puts the walker's decision in the bucket. The walker may have stopped listening long before, which makes
// this a late put.
func (t *zonalTurn) decide(i int8) {
	to := t.s
	w := &to.walkers[i]
	decision := to.decision(w)
	if decision == zonalAbsent {
		return
	}
	step := Step{Act: zonalDecide, A: i, B: int8(decision)}
	held := &to.keys[w.at].in[zonalBucket]
	direct := decision == zonalMissing || t.off.Has(zonalBucketDecides)
	if *held == zonalAbsent && !direct {
		*held = decision
	}
	w.heard = [zonalStores]zonalHeard{}
	switch {
	case direct:
		step.C = 2
		t.believe(&to, i, decision)
	case t.off.Has(zonalReread):
		step.C = 1
		t.believe(&to, i, decision)
	}
	t.emit(step, to)
}

// believe lets a walker act on what it takes its key to hold.
func (t *zonalTurn) believe(to *zonalState, i int8, held zonalBytes) {
	w := &to.walkers[i]
	switch {
	case held != zonalTombstone:
		w.covered = w.covered.with(w.at)
		to.damaged = to.damaged || held != zonalObject && !w.stale
		t.move(w, w.at+1)
	case w.at < w.highest && !t.off.Has(zonalRestorePastGaps):
		t.move(w, w.at+1)
	default:
		t.move(w, w.at)
		w.done = true
	}
}

// isStuck tells whether some walker could not decide even after it had heard all stores but one, all of them intact.
// Trying each store as the silent one stands for its death at this moment.
func (s *zonalState) isStuck() bool {
	for _, w := range s.walkers {
		if !w.on || w.done || w.stale || s.keys[w.at].in[zonalBucket] != zonalAbsent {
			continue
		}
		for dead := range int8(zonalStores) {
			if !w.list.has(dead) || s.harmed&^(1<<dead) != 0 {
				continue
			}
			later := w
			for store := range int8(zonalStores) {
				if store == dead || !w.list.has(store) || w.heard[store] > zonalUnchecked {
					continue
				}
				later.heard[store] = zonalVote
				if s.keys[w.at].in[store] == zonalObject {
					later.heard[store] = zonalCopy
				}
			}
			if s.decision(&later) == zonalAbsent {
				return true
			}
		}
	}
	return false
}
