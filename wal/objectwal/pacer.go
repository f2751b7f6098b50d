package objectwal

import (
	"time"

	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/probe"
	"github.com/weirmq/weir/wal"
)

const (
	// partialPuts is how many PUTs may be outstanding when an object that is not full starts. Such objects start at least
	// 1/partialPuts of a PUT's duration apart, so that a burst of requests does not take every slot at once.
	partialPuts = 8
	// minSpacing bounds the PUT rate on a fast store, where uploads could not otherwise trim objects as fast as they are
	// written.
	minSpacing = 2 * time.Millisecond
	// fullLogSpacing is the time between two PUTs when the log has nearly reached its limit of untrimmed objects. With it,
	// the second half of a log of the default size lasts a minute and a half.
	fullLogSpacing = 600 * time.Millisecond
)

// pacer decides when the PUT of the filling object starts. Every PUT is a billed request, so a log that started one for
// each append would cost far more than its bytes, and would soon reach its limit of untrimmed objects. The pacer
// therefore lets an object that is not full wait for the commit policy, for the request budget, and for a minimum
// distance from the previous PUT.
//
// It decides only when a PUT starts, never what an object holds once it has started, nor the order of acknowledgements
// (rule 19). The log calls it with Log.mu held; it does no I/O and takes no lock.
type pacer struct {
	policy wal.CommitPolicy
	budget budget
	// defaultInterval is the budget's interval while Config.Budget does not choose one.
	defaultInterval time.Duration
	chosen          bool // the budget is finite, and comes from Config.Budget

	began   host.Time     // when the latest PUT began; 0 before the first
	putTime time.Duration // moving average
}

func newPacer(policy wal.CommitPolicy, linger time.Duration) pacer {
	p := pacer{policy: policy}
	switch {
	case linger == NoLinger:
	case policy.Adaptive:
		p.defaultInterval = linger
	case policy == (wal.CommitPolicy{}):
		p.policy.Delay = linger
	}
	return p
}

// setBudget applies a result of Config.Budget.
func (p *pacer) setBudget(putsPerSecond float64, now host.Time) {
	interval := p.defaultInterval
	if putsPerSecond > 0 {
		interval = intervalOf(putsPerSecond)
	}
	p.chosen = putsPerSecond > 0 && interval > 0
	p.budget.setInterval(interval, now)
}

// appended records the newest entry of the filling object b, which has size bytes, and reports whether b may be due
// earlier now.
func (p *pacer) appended(b *batch, size int, now host.Time) bool {
	if len(b.entries) == 1 {
		b.since = now
		return true
	}
	return p.sized(b.payload()) && !p.sized(b.payload()-size)
}

// sized reports whether an object of this many bytes has reached the policy's size, which ends the policy's delay.
func (p *pacer) sized(bytes int) bool { return p.policy.Bytes > 0 && bytes >= p.policy.Bytes }

// due returns the time from which the policy and the budget let the filling object b start, and the probe of the
// deciding rule.
func (p *pacer) due(b *batch) (host.Time, *probe.Point) {
	due, rule := b.since, probe.ObjectWALDelayedByTime
	if !p.sized(b.payload()) {
		due = b.since.Add(p.policy.Delay)
	}
	if p.policy.Rate > 0 {
		if allowed := p.after(time.Second / time.Duration(p.policy.Rate)); allowed > due {
			due, rule = allowed, probe.ObjectWALDelayedByRate
		}
	}
	if allowed := p.budget.due(); allowed > due {
		due, rule = allowed, probe.ObjectWALDelayedByBudget
	}
	return due, rule
}

// start records that the PUT of b begins at the given price, and returns for how long b has waited for the budget.
func (p *pacer) start(b *batch, now host.Time, tokens float64) time.Duration {
	waited := max(min(p.budget.due(), now).Sub(b.since), 0)
	if p.chosen && b.cutShort {
		p.budget.borrow(now, tokens) // otherwise every slab could add a PUT to the bill
	} else {
		p.budget.spend(now, tokens)
	}
	p.began = now
	return waited
}

// after returns the time d after the start of the latest PUT, or 0 before the first.
func (p *pacer) after(d time.Duration) host.Time {
	if p.began == 0 {
		return 0
	}
	return p.began.Add(d)
}

// nextSlot returns when an object that is not full may start beside outstanding PUTs.
func (p *pacer) nextSlot() host.Time { return p.after(max(p.putTime/partialPuts, minSpacing)) }

// nextWhenUsed returns when an object that is not full may start, in a log that holds used untrimmed objects and may
// hold at most objects. 0 means at once.
//
// Without a budget, or on saved tokens, a log can use all its objects in seconds, and a short stall of the uploads
// would then stop every write. So it slows down from the half at which uploads begin. The spacing grows with the
// square, which leaves the first objects after that half almost undelayed while the upload completes.
func (p *pacer) nextWhenUsed(used, objects int) host.Time {
	excess := float64(2*used-objects) / float64(objects)
	if excess <= 0 {
		return 0
	}
	return p.after(time.Duration(excess * excess * float64(fullLogSpacing)))
}

// stored adds the duration of a PUT to the moving average. A sample counts as at most twice the average, because one
// stalled PUT says little about the next.
func (p *pacer) stored(took time.Duration) {
	if p.putTime == 0 {
		p.putTime = took
	}
	p.putTime += (min(took, 2*p.putTime) - p.putTime) / 8
}
