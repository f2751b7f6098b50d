package wal

import (
	"time"

	"github.com/weirmq/weir/internal/host"
)

// pacer applies a CommitPolicy: it decides how long the filling frame waits for more entries (group commit), so that
// many small appends share one sync instead of paying for one each. It affects only when a commit starts. An entry is
// acknowledged after its sync whatever the pacer decides.
//
// Appending tasks report each entry to it. The commit task asks it when the frame is due, and reports the start and the
// end of each commit. All of them hold Log.mu; the pacer does no I/O and takes no lock.
type pacer struct {
	policy CommitPolicy
	now    func() host.Time // read only where a decision needs it, not for every entry

	oldest  host.Time // when the filling frame got its first entry
	began   host.Time // when the latest commit began; 0 before the first
	returns returnPredictor
}

// backlog is a number of entries and their bytes.
type backlog struct{ entries, bytes int }

// appended records an entry, which brought the filling frame to fill.
func (p *pacer) appended(fill backlog) {
	if fill.entries == 1 && p.policy.Delay > 0 {
		p.oldest = p.now()
	}
	if p.returns.arrive() {
		p.returns.allArrived(p.now())
	}
}

// due returns the time from which the filling frame may be committed; 0 = at once.
func (p *pacer) due(fill backlog) host.Time {
	var due host.Time
	switch {
	case p.policy.Adaptive:
		due = p.returns.waitUntil(fill)
	case p.policy.Delay > 0 && (p.policy.Bytes == 0 || fill.bytes < p.policy.Bytes):
		due = p.oldest.Add(p.policy.Delay)
	}
	return max(due, p.rateDue())
}

// rateDue returns the time from which the rate limit allows the next commit; 0 = at once.
func (p *pacer) rateDue() host.Time {
	if p.policy.Rate == 0 || p.began == 0 {
		return 0
	}
	return p.began.Add(time.Second / time.Duration(p.policy.Rate))
}

// begin records the start of a commit.
func (p *pacer) begin() { p.began = p.now() }

// committed records the end of a commit, just before the log acknowledges the commit's entries, acked. fill is what has
// arrived in the filling frame during the commit.
func (p *pacer) committed(acked, fill backlog) {
	if p.policy.Adaptive {
		now := p.now()
		p.returns.startRound(now, now.Sub(p.began), acked, fill)
	}
}

const (
	// adaptiveMaxWait bounds the adaptive wait on a very slow volume.
	adaptiveMaxWait = 10 * time.Millisecond
	// adaptiveMaxBytes is the backlog from which the transfer, 1 ms at 125 MiB/s, costs as much as the sync. Merging
	// commits then saves little, and waiting leaves bandwidth unused.
	adaptiveMaxBytes = 128 << 10
	// timerResolution is how long the shortest timer takes in an idle Go process.
	timerResolution = time.Millisecond
	// Credit is measured in the cost of one missed round. The predictor lets the log wait only while it has a credit of
	// creditToWait. The credit is capped at creditLimit, so that a few misses end the waiting when the load changes.
	creditToWait = 4
	creditLimit  = 8
)

// returnPredictor is the adaptive policy.
//
// Producers that wait for their acknowledgements split into two groups: one is synced while the other fills the next
// frame, so every request takes two syncs. Waiting until the acknowledged group has returned merges the two.
//
// Each commit starts a round. The round is a hit if as many entries arrive as the commit acknowledged, within three
// quarters of a commit's duration. Rounds are scored whether or not the log waits, so finding out that waiting does not
// pay delays nobody. An open-loop load needs a whole commit's duration to replace a commit's entries, and so misses.
type returnPredictor struct {
	commitTime time.Duration // moving average
	credit     time.Duration // what waiting saved, or would have saved, in recent rounds
	started    host.Time     // of the round
	missing    int           // entries that the round still expects
}

// startRound starts a round after a commit that lasted took. If the previous round still expects entries, it first
// scores that round as a miss.
func (r *returnPredictor) startRound(now host.Time, took time.Duration, acked, fill backlog) {
	if r.missing > 0 {
		r.miss()
	}
	if r.commitTime == 0 {
		r.commitTime = took
	}
	// A sample counts as at most twice the average, because one stalled sync says little about the next.
	r.commitTime += (min(took, 2*r.commitTime) - r.commitTime) / 8
	r.started, r.missing = now, acked.entries
	// Waiting gains nothing with a single producer, or with a backlog so large that its transfer outweighs the sync.
	if acked.entries+fill.entries < 2 || acked.bytes+fill.bytes >= adaptiveMaxBytes {
		r.credit, r.missing = 0, 0
	}
}

// arrive counts an entry and reports whether it is the last that the round expects.
func (r *returnPredictor) arrive() bool {
	if r.missing == 0 {
		return false
	}
	r.missing--
	return r.missing == 0
}

// allArrived scores a round whose expected entries have all arrived. If they arrived in time, the round is a hit, and
// earns the duration of the commit that waiting saves, less the duration of the wait.
func (r *returnPredictor) allArrived(now host.Time) {
	if now > r.deadline() {
		r.miss()
		return
	}
	r.credit = min(r.credit+r.commitTime-now.Sub(r.started), creditLimit*r.missCost())
}

func (r *returnPredictor) miss() { r.credit = max(0, r.credit-r.missCost()) }

// missCost is the credit that a missed round costs: at least twice the time that a fruitless wait can last. A wait
// lasts at least one timer tick however fast the disk is, so on a fast disk it takes many hits to pay for one miss.
func (r *returnPredictor) missCost() time.Duration { return 2 * max(r.commitTime, timerResolution) }

func (r *returnPredictor) deadline() host.Time {
	return r.started.Add(min(r.commitTime*3/4, adaptiveMaxWait))
}

// waitUntil returns until when the filling frame waits for the missing entries; 0 = it does not.
func (r *returnPredictor) waitUntil(fill backlog) host.Time {
	if r.missing == 0 || r.credit < creditToWait*r.missCost() || fill.bytes >= adaptiveMaxBytes {
		return 0
	}
	return r.deadline()
}
