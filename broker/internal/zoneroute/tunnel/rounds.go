package tunnel

import (
	"slices"
	"time"

	"github.com/weirmq/weir/host"
)

const (
	// A target allows 1/appendShare of the interval for reading and appending the requests of a relay object after its
	// arrival.
	appendShare = 16
	// pauseTicks is for how many ticks after a round a target expects another. Producers that wait for their responses
	// leave a few ticks empty.
	pauseTicks = 10
)

// rounds lets routed records wait for one timer instead of two.
//
// Entries seal their relay objects on the same ticks of the wall clock, so a target receives them in rounds of one
// object from each busy entry. The target's object WAL limits its PUTs with a token bucket. If it spent the tokens on a
// timer of its own, a round would wait for that timer too. Instead rounds tells the WAL when a round is complete, and
// the WAL keeps a token for that moment.
//
// rounds uses only the times of arrival and reads no wall clock. A skewed clock or a missing object therefore costs
// only time: a round ends half an interval after its first object at the latest. It does no I/O, and Mux.mu guards it.
type rounds struct {
	interval time.Duration
	entries  []entryArrival // of the entries that were busy lately
	began    host.Time      // when the first object of the current round arrived
	end      host.Time      // of the current round; it is still open until then
}

type entryArrival struct {
	epoch int64
	at    host.Time // of its latest object
}

// arrive records an object from an entry. It returns when the current round ends, and until when more are likely.
func (r *rounds) arrive(entryEpoch int64, now host.Time) (end, nextBy host.Time) {
	if now >= r.end {
		r.began = now
		// An entry is waited for even after a few empty ticks. If its object came after the round had ended, it would take a
		// second token for this tick, and some later round would have to wait a whole interval for lack of that token.
		busySince := now.Add(-pauseTicks * r.interval)
		r.entries = slices.DeleteFunc(r.entries, func(e entryArrival) bool { return e.at < busySince })
	}
	r.entries = slices.DeleteFunc(r.entries, func(e entryArrival) bool { return e.epoch == entryEpoch })
	r.entries = append(r.entries, entryArrival{entryEpoch, now})

	r.end = r.began.Add(r.interval / 2)
	isMissing := func(e entryArrival) bool { return e.at < r.began }
	if !slices.ContainsFunc(r.entries, isMissing) {
		r.end = min(r.end, now.Add(r.interval/appendShare))
	}
	return r.end, r.began.Add(pauseTicks * r.interval)
}

// untilTick returns the time from wall to the next multiple of the interval.
func untilTick(wall time.Time, interval time.Duration) time.Duration {
	return wall.Truncate(interval).Add(interval).Sub(wall)
}
