package bandwidth

import (
	"math"
	"sync/atomic"
	"time"

	"github.com/weirmq/weir/internal/host"
)

// A tail consumer reads records as they are produced. A backlog reader is behind and could read as fast as the broker
// can send, which would take CPU time from producers. The inflow of a consumer is what is produced to its partitions.

const (
	// pacedRatePerProcessor is how many bytes per second all backlog readers together get while producers are active.
	pacedRatePerProcessor = 64 << 20
	defaultProcessors     = 2
	// A paced response holds what that rate allows in pacedSlice. The broker and the client each handle a response in one
	// burst of CPU, which delays whatever shares their processors.
	pacedSlice = 8 * time.Millisecond
	// A response may have at least pacedBytesPerPartition for each partition, to be worth the work of visiting them all.
	pacedBytesPerPartition = 4 << 10
	// pacedSlack is how far readers may run ahead of the rate, because a shorter wait than this oversleeps.
	pacedSlack = 2 * time.Millisecond
	// pacedWaitMax bounds a wait however many readers there are.
	pacedWaitMax = 500 * time.Millisecond

	// produceHold is for how long after a produced batch backlog readers are paced.
	produceHold = 250 * time.Millisecond
	// behindGrace is how long a tail consumer may be behind before it counts as a backlog reader. Large transactions
	// and commits of an object WAL put it there for a few requests.
	behindGrace = time.Second
	// creditMax bounds the credit that a consumer saves up over many responses from its partitions' inflow.
	creditMax = 64 << 20
)

// Pacer spreads the work of backlog readers over time while producers are active. It need not watch for active tail
// consumers too, because they have records to fetch only when producers are active. It does no I/O and reads no clock:
// callers pass the time and do the waiting. The zero value is ready for use.
type Pacer struct {
	// Processors is how many the node has; 0 = 2. Set it before use.
	Processors int

	activeUntil      atomic.Int64 // a host.Time
	responses, loads timeline
	waited           atomic.Int64
}

// timeline is the time up to which a rate is used up. Reservations queue on it, first come first served.
type timeline struct{ paidAt atomic.Int64 }

// reserve books bytes that are transferred now, and returns when their sender may transfer more.
func (t *timeline) reserve(now host.Time, bytes, rate int64) host.Time {
	cost := time.Duration(float64(bytes) / float64(rate) * float64(time.Second))
	for {
		old := t.paidAt.Load()
		paidAt := min(max(host.Time(old), now).Add(cost), now.Add(pacedWaitMax))
		if t.paidAt.CompareAndSwap(old, int64(paidAt)) {
			return paidAt.Add(-pacedSlack)
		}
	}
}

func (p *Pacer) rate() int64 {
	if p.Processors <= 0 {
		return defaultProcessors * pacedRatePerProcessor
	}
	return int64(p.Processors) * pacedRatePerProcessor
}

// Produced notes a produced batch.
func (p *Pacer) Produced(now host.Time) {
	// Most calls only read, so that producers on different processors do not contend for the cache line.
	if until := now.Add(produceHold); until.Sub(host.Time(p.activeUntil.Load())) > time.Millisecond {
		p.activeUntil.Store(int64(until))
	}
}

// Active reports whether backlog readers are paced now.
func (p *Pacer) Active(now host.Time) bool { return now < host.Time(p.activeUntil.Load()) }

// Load books bytes by which a reader extends its read-ahead, and returns when it may extend it again. Replacing what
// its consumer has taken needs no booking, because the responses were paced.
func (p *Pacer) Load(now host.Time, bytes int64) host.Time {
	if !p.Active(now) {
		return 0
	}
	return p.loads.reserve(now, bytes, p.rate())
}

// Waited adds to the time that fetches were delayed.
func (p *Pacer) Waited(d time.Duration) { p.waited.Add(int64(d)) }

// TotalWait returns the sum of all calls of Waited.
func (p *Pacer) TotalWait() time.Duration { return time.Duration(p.waited.Load()) }

// Flow is what a Pacer knows of one consumer. One task uses it at a time. The zero value is a backlog reader, until
// a response reaches the end of its partitions.
type Flow struct {
	caughtUp  bool      // its latest response reached the end of its partitions
	tailUntil host.Time // until then it counts as a tail consumer although it is behind
	sentAt    host.Time // of its latest response
	resumeAt  host.Time

	earned int64 // unpaced bytes that the inflow before its latest response gave it
	credit int64 // bytes earned and not used yet
}

// Response describes a response to a consumer.
type Response struct {
	Bytes int64
	// Inflow is how many bytes were produced to its partitions since the consumer's previous response.
	Inflow int64
	// CaughtUp means that the consumer has all records of its partitions.
	CaughtUp bool
}

func (p *Pacer) paces(f *Flow, now host.Time) bool {
	return !f.caughtUp && now >= f.tailUntil && p.Active(now)
}

// ResumeAt returns when a consumer's next fetch may begin. That is at most half a second after its latest response.
func (p *Pacer) ResumeAt(f *Flow, now host.Time) host.Time {
	if !p.paces(f, now) {
		return 0
	}
	return f.resumeAt
}

// Budget returns how many bytes a response for so many partitions may have; math.MaxInt if it is not paced.
func (p *Pacer) Budget(f *Flow, now host.Time, partitions int) int {
	if !p.paces(f, now) {
		return math.MaxInt
	}
	slice := p.rate() / int64(time.Second/pacedSlice)
	return int(min(max(slice, int64(partitions)*pacedBytesPerPartition)+f.earned, math.MaxInt32))
}

// Sent books a response. One and a half times the inflow is free, so a consumer gains on its producers whatever their
// rate, its round trip and the number of other readers.
func (p *Pacer) Sent(f *Flow, now host.Time, r Response) {
	if r.CaughtUp {
		*f = Flow{caughtUp: true}
		return
	}
	if f.caughtUp {
		*f = Flow{tailUntil: now.Add(behindGrace)}
	}
	f.earned = r.Inflow + r.Inflow/2
	// Unused credit is capped at creditMax, or at recent if that is more. recent is all that was just earned if the
	// previous response was no longer ago than pacing explains, and shrinks the longer the consumer itself paused.
	recent := f.earned / int64(1+now.Sub(f.sentAt)/(2*pacedWaitMax))
	excess := r.Bytes - f.credit - f.earned
	f.credit, f.sentAt = min(max(-excess, 0), max(creditMax, f.credit, recent)), now
	if excess > 0 && p.paces(f, now) {
		f.resumeAt = p.responses.reserve(now, excess, p.rate())
	}
}
