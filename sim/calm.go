package sim

import (
	"math"
	"math/rand/v2"
	"time"

	"github.com/weirmq/weir/internal/host"
)

// calmPeriod is a time without faults between two storms.
type calmPeriod struct{ from, until host.Time }

// AddCalmPeriod keeps a time free of faults, in a replay too. No fault begins in it, no earlier one lasts into it, no
// latency comes from a tail, and every timer that starts has its real length. Afterwards the faults resume. Add the
// periods in the order of time.
func AddCalmPeriod(w *World, from, until host.Time) {
	w.calms = append(w.calms, calmPeriod{from, until})
}

// ExpectCalmPeriod is for a world whose first calm period will be added at least notice before it begins. Until then
// no fault lasts longer than that.
func ExpectCalmPeriod(w *World, notice time.Duration) { w.calmNotice = notice }

// StormLeft returns for how long a fault that begins now may last. It is 0 in a calm period. Whoever brings about
// faults that the world does not know as such must heed it.
func StormLeft(w *World) time.Duration {
	if len(w.calms) == 0 && w.calmNotice > 0 {
		return w.calmNotice
	}
	for _, calm := range w.calms {
		if w.now < calm.until {
			return max(0, calm.from.Sub(w.now))
		}
	}
	return math.MaxInt64
}

// latency draws a duration from l.
func (w *World) latency(r *rand.Rand, l Latency) host.Time {
	if l.Tail > 0 && StormLeft(w) < l.Worst {
		l.Tail = 0
	}
	return draw(r, l)
}

// shortTimer returns the shortened length of a long timer, or 0. One that would fire in a calm period is not shortened.
func (w *World) shortTimer(name string) time.Duration {
	if short := w.cfg.ShortTimers[name]; short < StormLeft(w) {
		return short
	}
	return 0
}
