package model

// The faults of a zonal store, as a step's C.
const (
	zonalEmpties = iota
	zonalCorrupts
	zonalLoses
)

func (t *zonalTurn) mayAck(s *zonalState) bool {
	return !s.restoring && (!s.fenced || t.off.Has(zonalLease))
}

// write is rule 107.
func (t *zonalTurn) write() {
	s := &t.s
	if s.started < t.c.objects && !s.restoring {
		to := *s
		key := &to.keys[s.started]
		if s.mode == zonalUsing {
			key.counts = t.c.lists[s.uses]
		}
		key.sent = key.counts.with(zonalBucket)
		to.started++
		t.emit(Step{Act: zonalStart, A: s.started, B: int8(key.counts)}, to)
	}
	for k := range s.started {
		for store := range int8(zonalBucket + 1) {
			if s.keys[k].sent.has(store) && !t.twin(store) {
				t.land(k, store)
			}
		}
	}
	if s.acked < s.started && s.keys[s.acked].stored != zonalOutstanding && t.mayAck(s) {
		to := *s
		to.acked++
		t.emit(Step{Act: zonalAck, A: s.acked}, to)
	}
}

// land lets one of the writer's puts reach a store. The writer hears the answer or does not.
func (t *zonalTurn) land(k, store int8) {
	to := t.s
	key := &to.keys[k]
	if key.in[store] == zonalAbsent {
		key.in[store] = zonalObject
		t.emit(Step{Act: zonalLand, A: k, B: store}, to)
	}
	own := key.in[store] == zonalObject
	if to.restoring || key.stored == zonalInBucket || !own && !t.off.Has(zonalCompare) {
		return
	}
	others := key.confirmed &^ (1 << store)
	switch {
	case store == zonalBucket:
		key.stored = zonalInBucket
	case !key.counts.has(store):
		return
	case others != 0, key.confirmed != 0 && t.off.Has(zonalDistinct), t.off.Has(zonalTwoCopies):
		key.stored = zonalInStores
	default:
		key.confirmed = key.confirmed.with(store)
	}
	if key.stored == zonalInStores && !t.c.changes() {
		key.stored = zonalInBucket // only a change of list asks where an object is stored
	}
	step := Step{Act: zonalLand, A: k, B: store, C: 1}
	if !own {
		step.C = 2
	}
	t.emit(step, to)
}

// upkeep is what metadata learns from the writer, the deletes of rule 111, and the faults of the stores.
func (t *zonalTurn) upkeep() {
	s := &t.s
	if !s.fenced && t.c.harms > 0 && !t.c.restores && s.durable < s.acked {
		to := *s
		to.durable++
		t.emit(Step{Act: zonalReport, A: s.durable}, to)
	}
	if !s.fenced && t.c.trims && s.trim < s.acked {
		to := *s
		to.trim++
		t.emit(Step{Act: zonalTrim, A: to.trim}, to)
	}
	if !s.restoring && t.c.restores {
		to := *s
		to.snapshotVersion = s.version
		to.snapshotTrim = s.trim
		t.emit(Step{Act: zonalSnapshot, A: s.version, B: s.trim}, to)
	}
	for store := range int8(zonalBucket + 1) {
		if t.twin(store) {
			continue
		}
		if t.c.trims && (!t.c.stopped || !s.restoring) {
			t.delete(store)
		}
		if s.harms < t.c.harms && t.c.lists[0].has(store) {
			t.harm(store)
		}
	}
}

func (t *zonalTurn) delete(store int8) {
	s := &t.s
	for k := range t.c.objects {
		held := s.keys[k].in[store]
		early := held == zonalObject && k < s.acked && t.off.Has(zonalTrimRecorded)
		tidy := held == zonalTombstone && store != zonalBucket && s.walkers[0].done && t.off.Has(zonalTombstoneStays)
		if held != zonalAbsent && (k < s.trim || early || tidy) {
			to := *s
			to.keys[k].in[store] = zonalAbsent
			t.emit(Step{Act: zonalDelete, A: k, B: store, C: int8(held)}, to)
		}
	}
}

func (t *zonalTurn) harm(store int8) {
	harmed := t.s
	harmed.harms++
	harmed.harmed = harmed.harmed.with(store)
	if harmed.harmed.size() > 1 {
		harmed.harmed = t.c.lists[0] // NeverStuck asks only whether all stores but one are intact
	}
	emptied := harmed
	emptied.emptied = emptied.emptied.with(store)
	tombstones := false
	for k := range t.c.objects {
		held := t.s.keys[k].in[store]
		tombstones = tombstones || held == zonalTombstone || held == zonalBadTombstone
		emptied.keys[k].in[store] = zonalAbsent
		to := harmed
		if held == zonalObject || held == zonalTombstone {
			to.keys[k].in[store] = held + zonalBadObject - zonalObject
			t.emit(Step{Act: zonalHarm, A: k, B: store, C: zonalCorrupts}, to)
		}
		if held == zonalObject && (k < t.s.durable || t.off.Has(zonalKeepsObjects)) {
			to.keys[k].in[store] = zonalAbsent
			t.emit(Step{Act: zonalHarm, A: k, B: store, C: zonalLoses}, to)
		}
	}
	if !tombstones || t.off.Has(zonalKeepsTombstones) {
		t.emit(Step{Act: zonalHarm, B: store, C: zonalEmpties}, emptied)
	}
}

// changeList is rule 110. A command that was proposed can be applied at any later time, and again.
func (t *zonalTurn) changeList() {
	s := &t.s
	if s.restoring {
		return
	}
	for version := int8(1); version <= s.proposed; version++ {
		if (s.version == version-1 || t.off.Has(zonalVersioned)) && (!s.fenced || t.off.Has(zonalUnfenced)) {
			to := *s
			to.version = version
			t.emit(Step{Act: zonalApply, A: version}, to)
		}
	}
	to := *s
	switch {
	case s.mode == zonalUsing && int(s.uses)+1 < len(t.c.lists):
		to.mode = zonalDraining
		for k := range to.keys {
			if !t.off.Has(zonalForget) {
				to.keys[k].counts = 0
				to.keys[k].confirmed = 0
			}
		}
		t.emit(Step{Act: zonalStop}, to)
	case s.mode == zonalDraining && (t.evacuated() || t.off.Has(zonalEvacuate)):
		to.mode = zonalProposed
		to.proposed = s.uses + 1
		t.emit(Step{Act: zonalPropose, A: to.proposed}, to)
	case s.mode == zonalProposed:
		to.mode = zonalUsing
		if s.version != s.proposed && t.off.Has(zonalNoWayBack) {
			t.emit(Step{Act: zonalAdopt, A: s.uses, B: 1}, to)
		}
		if s.version == s.proposed && (s.snapshotVersion == s.proposed || t.off.Has(zonalSnapshotFirst)) {
			to.uses = s.proposed
			t.emit(Step{Act: zonalAdopt, A: to.uses}, to)
		}
	}
}

func (t *zonalTurn) evacuated() bool {
	for k := t.s.trim; k < t.s.started; k++ {
		if t.s.keys[k].stored == zonalInStores {
			return false
		}
	}
	return true
}
