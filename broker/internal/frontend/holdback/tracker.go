package holdback

import (
	"io"
	"time"

	"github.com/weirmq/weir/internal/host"
)

const (
	// period is the least time that a verdict covers. It spans dozens of writes of an object WAL.
	period = 5 * time.Second
	// pauseMin is the shortest pause between two reads that counts. Shorter ones are the ordinary work on a request.
	pauseMin = time.Millisecond
	// stallsMin keeps a few slow acknowledgements from counting as a window.
	stallsMin = 5
	// stalledShare is the part of a period for which a client must have waited with a full window. A client that sends at
	// random times stays below a half.
	stalledShare = 0.75
	// unreadShare is the part of a period for which the broker must have left a connection unread.
	unreadShare = 0.5
	// budgetShare is the part of the time, and of a client's latency, that the request budget must account for.
	budgetShare = 0.25
)

// Cause says what holds a client back.
type Cause string

// The causes. Their names are values of a metric's label and of a JSON field.
const (
	None Cause = ""
	// ClientWindow means that the client waits for acknowledgements before it sends more.
	ClientWindow Cause = "client"
	// WALBudget is ClientWindow while the acknowledgements wait for the request budget of the object WAL.
	WALBudget Cause = "budget"
	// Unread means that the broker does not read the connection.
	Unread Cause = "unread"
)

// Causes lists all but None.
var Causes = []Cause{ClientWindow, WALBudget, Unread}

// Budget is the state of the object WAL's request budget. The zero value is no budget.
type Budget struct {
	PutsPerSecond float64
	WaitShare     float64 // the part of the recent time for which an object waited for the budget
	Price         PutPrice
}

// Binds reports whether the WAL's objects wait for the budget for a good part of the time.
func (b Budget) Binds() bool { return b.PutsPerSecond > 0 && b.WaitShare >= budgetShare }

// delays reports whether the budget accounts for a good part of an acknowledgement's latency.
func (b Budget) delays(latency time.Duration) bool {
	return b.Binds() && 1/b.PutsPerSecond >= budgetShare*latency.Seconds()
}

// Report is what a Tracker knows of its connection. All but UnreadTotal describe the latest period.
type Report struct {
	Cause       Cause
	Window      int           // publishes in flight at which the client stops; with ClientWindow and WALBudget
	Latency     time.Duration // the mean time that a publish then takes
	UnreadTotal time.Duration // since the connection was opened
}

// Clock is the part of host.Host that a Tracker uses.
type Clock interface{ Now() host.Time }

// Tracker watches one connection. Any task may call it. Its lock is a leaf, so callers may hold others.
//
// The broker cannot see a client's window, so it looks for the stalls that a full one causes: the client has as many
// publishes in flight as it ever has, it sends nothing until an acknowledgement, and it resumes right after that. A
// client that sends little also waits, but then stays silent. One that sends on a timer may resume right after an
// acknowledgement by chance, but keeps its own rhythm when the time of the acknowledgement varies.
type Tracker struct {
	clock Clock

	mu          host.Mutex
	pausedAt    host.Time // when the latest read returned bytes; 0 during a read
	unreadTotal time.Duration

	inFlight    int
	window      int // inFlight after the latest publish
	publishedAt host.Time
	ackedAt     host.Time // 0 unless something was acknowledged since the latest publish
	lastStall   stall

	current  sample
	lastPeak int    // the peak of inFlight in the previous period
	verdict  Report // on the previous period
}

// stall is the time between two publishes, with an acknowledgement in between.
type stall struct {
	length   time.Duration
	reaction time.Duration // the part after the acknowledgement
}

// sample sums up one period.
type sample struct {
	began  host.Time
	unread time.Duration
	peak   int // of inFlight
	acked  int

	stalls  int
	stalled time.Duration // the sum of the stalls' parts before the acknowledgement
	// By how much each stall has differed from the one before, in sum.
	lengthJitter, reactionJitter time.Duration
}

// Init prepares a Tracker for a new connection.
func (t *Tracker) Init(clock Clock) {
	t.clock = clock
	t.current.began = clock.Now()
}

// Read reads from the connection. The time until the next Read counts as time for which the connection is not read.
func (t *Tracker) Read(from io.Reader, p []byte) (int, error) {
	t.EndPause()
	n, err := from.Read(p)
	if n > 0 {
		t.mu.Lock()
		defer t.mu.Unlock()
		t.pausedAt = t.clock.Now()
	}
	return n, err
}

// EndPause stops counting until the next Read. Call it before the reader waits for something that the client itself
// waits for, such as the commit of a transaction.
func (t *Tracker) EndPause() {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.pausedAt != 0 {
		t.advance()
		t.pausedAt = 0
	}
}

// Published notes a request or a message whose acknowledgement waits for a write.
func (t *Tracker) Published() {
	t.mu.Lock()
	defer t.mu.Unlock()
	now := t.clock.Now()
	if t.ackedAt != 0 {
		t.endStall(now)
	}
	t.inFlight++
	t.window = t.inFlight
	t.publishedAt = now
	t.ackedAt = 0
	t.current.peak = max(t.current.peak, t.inFlight)
	t.endPeriodIfDue(now)
}

// Acknowledged notes that so many publishes have ended, with any outcome. Call it before the acknowledgements are
// written, or the client's next publish may be noted first.
func (t *Tracker) Acknowledged(publishes int) {
	if publishes == 0 {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.inFlight = max(0, t.inFlight-publishes)
	t.ackedAt = t.clock.Now()
	t.current.acked += publishes
}

// Report includes a pause that is still going on.
func (t *Tracker) Report(budget Budget) Report {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.advance()
	r := t.verdict
	r.UnreadTotal = t.unreadTotal
	if r.Cause == ClientWindow && budget.delays(r.Latency) {
		r.Cause = WALBudget
	}
	return r
}

// advance counts the pause so far, and ends the period if it is over.
func (t *Tracker) advance() {
	now := t.clock.Now()
	if pause := now.Sub(t.pausedAt); t.pausedAt != 0 && pause >= pauseMin {
		t.unreadTotal += pause
		t.current.unread += pause
		t.pausedAt = now
	}
	t.endPeriodIfDue(now)
}

// endStall counts the silence that ends now if the window was full. A window in bytes holds a varying number of
// publishes, so an eighth less than the peak is full too.
func (t *Tracker) endStall(now host.Time) {
	peak := max(t.current.peak, t.lastPeak)
	if t.window < peak-peak/8 {
		return
	}
	s := stall{length: now.Sub(t.publishedAt), reaction: now.Sub(t.ackedAt)}
	p := &t.current
	if p.stalls > 0 {
		p.lengthJitter += (s.length - t.lastStall.length).Abs()
		p.reactionJitter += (s.reaction - t.lastStall.reaction).Abs()
	}
	p.stalls++
	p.stalled += s.length - s.reaction
	t.lastStall = s
}

func (t *Tracker) endPeriodIfDue(now host.Time) {
	if elapsed := now.Sub(t.current.began); elapsed >= period {
		t.verdict = t.current.judge(elapsed)
		t.lastPeak = t.current.peak
		t.current = sample{began: now, peak: t.inFlight}
	}
}

func (p *sample) judge(elapsed time.Duration) Report {
	share := func(d time.Duration) float64 { return d.Seconds() / elapsed.Seconds() }
	if share(p.unread) >= unreadShare {
		return Report{Cause: Unread}
	}
	// A client that waits for acknowledgements reacts to them more regularly than it sends. One on a timer does not.
	followsAcks := p.reactionJitter <= p.lengthJitter
	// Silence while the broker does not read is not the client's doing, so that time is subtracted.
	if p.stalls < stallsMin || share(p.stalled-p.unread) < stalledShare || !followsAcks {
		return Report{}
	}
	latency := elapsed / time.Duration(max(1, p.acked)) * time.Duration(p.peak) // by Little's law
	return Report{Cause: ClientWindow, Window: p.peak, Latency: latency}
}
