package group

import (
	"math"
	"slices"
	"time"

	"github.com/weirmq/weir/internal/invariant"
	"github.com/weirmq/weir/internal/probe"
)

// Consumers commit their offsets every few seconds even if these have not changed. Such a repeated commit would change
// only the commit time, so the coordinator keeps that time in memory and writes no record.

// repeatPeriod bounds how far the stored commit time lags behind: the first commit in each period of the wall clock is
// stored. All groups use the same periods, so that their records share one upload. A new coordinator relies on this
// value to bound the repeats that its predecessor accepted, so a later release may shorten it but never lengthen it.
const repeatPeriod = time.Hour

// retentionJitter is how much shorter an offset's own retention may seem in a repeated commit. The caller computes
// Offset.Expires a moment before the coordinator reads the clock.
const retentionJitter = time.Second

// RepeatResult answers a Commit that wrote no record, because the same offsets are durable. No write has shown that the
// coordinator still owns its partition, so the caller must confirm that before it reports success (rule 28).
type RepeatResult struct{ CommitResult }

// RepeatedAt returns o as it would be after the same commit at the time wall, in Unix milliseconds. The commit time and
// any expiry time move forward by the same amount.
func (o *Offset) RepeatedAt(wall int64) Offset {
	repeated, later := *o, max(0, wall-o.Committed)
	repeated.Committed += later
	if hasExpiry(repeated) {
		repeated.Expires = min(o.Expires, math.MaxInt64-later) + later
	}
	return repeated
}

// periodEnd returns the first time after the repeatPeriod in which wall lies.
func periodEnd(wall int64) int64 {
	period := repeatPeriod.Milliseconds()
	return wall - wall%period + period
}

// repeats reports whether next needs no record when old is stored: both lie in one repeatPeriod, and they differ only
// in their times.
func repeats(old, next Offset) bool {
	if next.Committed < old.Committed || next.Committed >= periodEnd(old.Committed) {
		return false
	}
	expected := old.RepeatedAt(next.Committed)
	if shorter := expected.Expires - next.Expires; 0 <= shorter && shorter <= retentionJitter.Milliseconds() {
		expected.Expires = next.Expires
	}
	return next == expected
}

// commitsInFlight indexes a group's commit records that are not durable yet.
//
// A new commit is compared with the newest offset in flight, if there is one, and not with the stored offset. Otherwise
// a commit that returns to the stored offset would pass for a repeat, and the record in flight would then overwrite it.
type commitsInFlight struct {
	records int
	newest  map[Part]offsetInFlight
}

type offsetInFlight struct {
	Offset
	record uint64 // the ID of its Persist
}

// offsetInFlightCost is about the memory of an entry in commitsInFlight.newest, and of its copy for the record.
const offsetInFlightCost = 320

func (f *commitsInFlight) add(record uint64, offsets []Offset) {
	if f.newest == nil {
		f.newest = map[Part]offsetInFlight{}
	}
	f.records++
	for _, o := range offsets {
		f.newest[o.Part()] = offsetInFlight{o, record}
	}
}

func (f *commitsInFlight) remove(record uint64, offsets []Offset) {
	f.records--
	if f.records == 0 {
		f.newest = nil
		return
	}
	for _, o := range offsets {
		if f.newest[o.Part()].record == record {
			delete(f.newest, o.Part())
		}
	}
}

// trackCommit keeps the offsets of the newest record in g.commits until it is durable.
func (g *machine) trackCommit(offsets []Offset) {
	record := g.pending[len(g.pending)-1].id
	g.commits.add(record, offsets)
	forget := func() { g.commits.remove(record, offsets) }
	g.afterPending(len(offsets)*offsetInFlightCost, forget, forget)
}

// commitRepeated answers a valid commit without writing a record if every offset in it is a repeat. It reports whether
// it has taken the commit. If not, the caller must store it.
func (g *machine) commitRepeated(token Token, kinds []Kind, offsets []Offset) bool {
	// Any other record in flight may delete offsets or add them to a transaction. The commit then follows it in the log.
	if len(g.pending) > g.commits.records {
		return false
	}
	store, at := g.room.store, g.now.Wall
	var durable, inFlight []Part
	for _, o := range offsets {
		part := o.Part()
		// A client that commits faster than the log writes always has a record in flight, so those count too.
		if newest, found := g.commits.newest[part]; found {
			if !repeats(newest.Offset, o) {
				return false
			}
			inFlight = append(inFlight, part)
			continue
		}
		if old, found := store.Offset(g.id, part); !found || !repeats(old, o) || store.mayBeReplaced(g.id, part) {
			return false
		}
		durable = append(durable, part)
	}
	probe.Hit(probe.GroupCommitRepeated)
	store.repeat(g.id, durable, at)
	result := RepeatResult{CommitResult{kinds}}
	if len(inFlight) == 0 {
		g.reply(token, result)
		return true
	}
	g.afterPending(recordCost+len(inFlight)*offsetInFlightCost, func() {
		store.repeat(g.id, inFlight, at)
		g.reply(token, result)
	}, func() { g.reply(token, CommitResult{fill(kinds, NotCoordinator)}) })
	return true
}

// mayBeReplaced reports whether an open transaction will replace the partition's offset if it commits. A later commit
// takes precedence over the transaction only if it is in the log, so it must not be treated as a repeat.
func (s *Store) mayBeReplaced(id string, p Part) bool {
	return slices.ContainsFunc(s.groups[id].pending[p], func(o pendingOffset) bool { return !o.superseded })
}

// repeat notes in memory that offsets were committed again, and tells the observer as it would of a stored commit.
func (s *Store) repeat(id string, parts []Part, wall int64) {
	for _, p := range parts {
		o, found := s.Offset(id, p)
		if !invariant.Holds(found, invariant.GroupState) {
			invariant.Fail(invariant.GroupState, "group %q repeats an offset of %s-%d that is not stored",
				id, p.Topic, p.Partition)
		}
		repeated := o.RepeatedAt(wall)
		entry := s.groups[id].offsets.entry(p)
		entry.repeatedAfter = int32(repeated.Committed - o.Committed)
		entry.seen = 0
		s.notify(Change{Kind: OffsetCommitted, Group: id, Offset: repeated})
	}
}

// lastCommit returns a stored offset with the latest commit time that it can have had. The repeats that earlier
// coordinators accepted are unknown, but each came before this coordinator began and within the repeatPeriod of the
// stored commit.
func (c *Coordinator) lastCommit(g *stored, p Part) Offset {
	o, found := g.offsets.get(p)
	if !found {
		return o
	}
	known := o.Committed + int64(g.offsets.entry(p).repeatedAfter)
	return o.RepeatedAt(max(known, min(c.beganWall, periodEnd(o.Committed))))
}
