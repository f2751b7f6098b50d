package custodymodel

import (
	"time"

	"github.com/weirmq/weir/controller/custody"
	"github.com/weirmq/weir/internal/host"
)

// The steps of the system while broker 0 writes the WAL.

// now is the time of every step. Memories keep ages, from which each step derives the times before now.
const now = host.Time(1000 * time.Hour)

// troubles returns the kinds of trouble that the writer watches for.
func (s *state) troubles() [3]custody.Trouble {
	if s.setup().medium == custody.Objects {
		return [...]custody.Trouble{custody.PutStalled, custody.StoreLost, custody.Unreachable}
	}
	return [...]custody.Trouble{custody.VolumeStalled, custody.StoreLost, custody.Unreachable}
}

// suffers reports whether b has a trouble, taking PutStalled to be about the store of the writer's WAL.
func (s *state) suffers(b int8, t custody.Trouble) bool {
	switch t {
	case custody.VolumeStalled:
		return s.fault[b] == stalled
	case custody.PutStalled:
		return s.fault[b] == stalled || !s.hasStore(b, s.setup().walStoreOf(writer))
	case custody.StoreLost:
		return !s.hasStore(b, dataStore)
	default:
		return s.fault[b] == unreachable
	}
}

// couldTakeOver reports whether b is really better off than the writer. A writer whose volume has stalled serves no
// write, so for that trouble it is enough that b can take new partitions.
func (s *state) couldTakeOver(b int8, t custody.Trouble) bool {
	w := s.setup()
	reaches := w.reaches.has(b) || t == custody.VolumeStalled
	return b != writer && s.seated(b) && reaches && !s.suffers(b, t)
}

// mustGiveWay reports whether the writer has a fault of its own, and a healthy successor that it can know of.
func (s *state) mustGiveWay() bool {
	w := s.setup()
	return s.fault[writer] != healthy && s.outage.store == noStore && anyBroker(func(b int8) bool {
		known := w.names(b) || w.medium == custody.Volume && (w.racks[b] == "" || s.fault[writer] == stalled)
		return b != writer && s.seated(b) && s.fault[b] == healthy && w.reaches.has(b) && known
	})
}

// answer returns what the witnesses say.
func (x *explorer) answer(s *state, q custody.Question) custody.Answer {
	for _, witness := range q.Witnesses {
		b, test := int8(witness.ID), q.Test
		if x.off.Has(storeTested) && test == custody.TestDataStore {
			test = custody.TestWALStore
		}
		passes := s.fault[b] != unreachable && (test == custody.TestDialBack || s.fault[b] != stalled)
		switch test {
		case custody.TestWALStore:
			passes = passes && s.hasStore(b, s.setup().walStoreOf(b))
		case custody.TestDataStore:
			passes = passes && s.hasStore(b, dataStore)
		default:
		}
		if passes || x.off.Has(witnessAsked) {
			return custody.Yes
		}
	}
	return custody.No
}

// watch steps one of the writer's watches. Any trouble has already outlasted its limit, and the checks are half of
// Limits.ConfirmFor apart.
func (x *explorer) watch(s *state, view *custody.View, t custody.Trouble, m watchMemory) watchMemory {
	var length time.Duration
	if s.suffers(writer, t) && !x.off.Has(givesWay) {
		length = time.Hour
	}
	interval := t.Limits().ConfirmFor / 2
	if x.off.Has(confirmed) {
		interval *= 2
	}
	w := custody.Watch{Trouble: t, Verdict: m.verdict, Turn: int(m.turn), Silence: int(m.silence)}
	if m.yeses > 0 {
		w.Since = now.Add(-time.Duration(m.yeses) * interval)
	}
	own := x.siteOf(s, writer)
	own = custody.OwnSite(writer, own.Rack, own.Medium == custody.Objects,
		s.setup().medium == custody.LocalVolume && !x.off.Has(localKnown), own.Store)
	if q := w.Ask(view, own, length, true); len(q.Witnesses) > 0 {
		w.Hear(now, x.answer(s, q), length)
	}
	// There are at most two successors, so larger counts behave like these.
	m = watchMemory{verdict: w.Verdict, turn: int8(w.Turn % 2), silence: int8(min(w.Silence, 2))}
	if w.Since != 0 {
		m.yeses = int8(now.Sub(w.Since)/interval) + 1
	}
	if x.off.Has(nextWitness) {
		m.turn = 0
	}
	return m
}

// check lets each of the writer's watches ask once.
func (x *explorer) check(s state) state {
	view := x.view(&s)
	leaves, backed := false, false
	for i, t := range s.troubles() {
		s.watches[i] = x.watch(&s, view, t, s.watches[i])
		leaves = leaves || s.watches[i].verdict == custody.GiveWay
		backed = backed || s.suffers(writer, t) && anyBroker(func(b int8) bool { return s.couldTakeOver(b, t) })
	}
	if leaves {
		// A successor may fail just after its last answer, which no protocol can rule out.
		return s.endWriter(backed || s.wasBacked)
	}
	s.wasBacked = backed
	if s.outage.ended != 0 {
		s.outage.checks++
	}
	if s.outage.checks == 2 {
		s.outage = outage{}
	}
	return s
}

func (s *state) endWriter(backed bool) state {
	next := *s
	switch {
	case s.fault[writer] == healthy:
		next.broken = sharedOutage
	case !backed:
		next.broken = noSuccessor
	}
	next.fence(writer)
	return next
}

// watchUploads lets a controller leader watch twice the deadline for uploads pass, while the writer cannot upload.
// The leader cannot know whether a successor has the volume, so only SharedOutage applies.
func (x *explorer) watchUploads(s state) state {
	if s.hasStore(writer, dataStore) || s.outage.ended != 0 {
		return s
	}
	leader := custody.NewLeader(deadlines)
	for passed := time.Duration(0); passed <= 2*deadlines.Owed; passed += deadlines.Owed / 3 {
		view := x.view(&s)
		for b := range int8(brokers) {
			if s.hasStore(b, dataStore) || x.off.Has(othersUpload) {
				view.Brokers[b].Committed = uint64(passed)
			}
		}
		uploads := &custody.Uploads{Stalls: map[int32]time.Duration{writer: passed}}
		if len(leader.Step(view, custody.Evidence{Now: now.Add(passed), Uploads: uploads}).Suspects) > 0 {
			return s.endWriter(true)
		}
	}
	return s
}
