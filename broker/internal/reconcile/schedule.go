package reconcile

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/weirmq/weir/internal/backoff"
	"github.com/weirmq/weir/internal/host"
)

// listGap is the least time between two listings of a kind, so that a burst of wake-ups or removals causes only one.
const listGap = 100 * time.Millisecond

// Pace says how often the loop works on a Kind.
type Pace struct {
	// Every is the longest time between two listings. It is also the pause before an orphan that is still listed after a
	// successful removal is removed again.
	Every time.Duration
	// ListEvery, unless 0, replaces Every as the longest time between two listings.
	ListEvery time.Duration
	// Retry has the pauses after the failed removals of one orphan.
	Retry backoff.Exponential
	// AtOnce bounds the removals that run at the same time.
	AtOnce int
	// Timeout bounds one removal, so that hung ones cannot keep all places of AtOnce.
	Timeout time.Duration
}

// sighting is an orphan in one listing.
type sighting struct {
	id    string
	delay time.Duration
}

// entry is the schedule of one orphan.
type entry struct {
	id        string
	due       host.Time
	removedAt host.Time // when a removal first succeeded, or 0
	failures  int       // since the last success
	attempted bool
	running   bool
}

// schedule decides when to list the orphans of one kind, and which to remove. A pass calls begin, lists the orphans,
// and calls plan. Only a pass starts removals, so each one, including a retry, follows from a fresh listing.
type schedule struct {
	pace    Pace
	entries map[string]*entry
	running int
	backlog bool // an orphan is due, and waits for a removal to finish

	wantedAt  host.Time // when the next pass has something to do
	allowedAt host.Time // see listGap
}

func newSchedule(pace Pace) *schedule { return &schedule{pace: pace, entries: map[string]*entry{}} }

// next returns the time of the next pass.
func (s *schedule) next() host.Time { return max(s.wantedAt, s.allowedAt) }

// passBy asks for a pass no later than at.
func (s *schedule) passBy(at host.Time) { s.wantedAt = min(s.wantedAt, at) }

// begin precedes the listing, so that a passBy during the listing causes another pass.
func (s *schedule) begin(now host.Time) {
	s.wantedAt = now.Add(cmp.Or(s.pace.ListEvery, s.pace.Every))
	s.allowedAt = now.Add(listGap)
}

// plan returns the orphans to remove now, and the ids of those that are no longer listed. The caller must call finish
// for each orphan in start.
func (s *schedule) plan(now host.Time, listed []sighting) (start []*entry, gone []string) {
	before := s.entries
	s.entries = make(map[string]*entry, len(listed))
	for _, seen := range listed {
		due := now.Add(seen.delay)
		e := cmp.Or(before[seen.id], &entry{id: seen.id, due: due})
		if !e.attempted {
			e.due = min(e.due, due)
		}
		s.entries[e.id] = e
	}
	for _, id := range slices.Sorted(maps.Keys(before)) {
		switch e := before[id]; {
		case e.running:
			s.entries[id] = e
		case s.entries[id] == nil:
			gone = append(gone, id)
		}
	}
	return s.startDue(now), gone
}

// startDue starts those that have been due for longest, so that orphans which keep failing cannot starve the others.
func (s *schedule) startDue(now host.Time) (due []*entry) {
	for _, e := range slices.SortedFunc(maps.Values(s.entries), compareDue) {
		switch {
		case e.running:
		case e.due > now:
			s.passBy(e.due)
		default:
			due = append(due, e)
		}
	}
	free := s.pace.AtOnce - s.running
	s.backlog = len(due) > free
	due = due[:min(len(due), free)]
	for _, e := range due {
		e.attempted = true
		e.running = true
	}
	s.running += len(due)
	return due
}

func compareDue(a, b *entry) int {
	return cmp.Or(cmp.Compare(a.due, b.due), strings.Compare(a.id, b.id))
}

// finish records the outcome of a removal.
func (s *schedule) finish(now host.Time, e *entry, failed bool) {
	e.running = false
	s.running--
	if failed {
		e.failures++
		e.due = now.Add(s.pace.Retry.Delay(e.failures))
	} else {
		e.failures = 0
		e.removedAt = cmp.Or(e.removedAt, now)
		e.due = now.Add(s.pace.Every)
	}
	s.passBy(e.due)
	if s.backlog {
		s.passBy(now)
	}
}
