package appfault

import "time"

// Pacer groups outages into episodes, and leaves the application a rest after each. Times count from any fixed origin.
//
// A rest is as long as its episode and Recovery together. It ends earlier once the application has sent RestRequests
// requests, because a fast application might otherwise finish all its work within one rest.
type Pacer struct {
	PerEpisode   int // the most outages in one episode
	Recovery     time.Duration
	RestRequests int
	// ProgressRequests is how many further requests a moment of Progress counts for.
	ProgressRequests int

	ongoing, begun int // outages of this episode
	beganAt        time.Duration
	restsUntil     time.Duration
	restsFor       int // further requests
}

// NewClusterPacer returns a Pacer for the outages of brokers and of the store.
func NewClusterPacer() *Pacer {
	return &Pacer{PerEpisode: 3, Recovery: 5 * time.Second, RestRequests: 100}
}

// NewGroupPacer returns a Pacer for the faults of consumer groups. Its rest outlasts the backoff of a member that must
// join again.
func NewGroupPacer() *Pacer {
	return &Pacer{PerEpisode: 1, Recovery: 12 * time.Second, RestRequests: 100}
}

// Count counts the moments in some bytes of the application's connections.
func (p *Pacer) Count(moments Moments) {
	if moments&Request != 0 {
		p.restsFor--
	}
	if moments&Progress != 0 {
		p.restsFor -= p.ProgressRequests
	}
	p.restsFor = max(0, p.restsFor)
}

// Begin reports whether an outage may begin. If so, the caller must call End when that is over.
func (p *Pacer) Begin(f Fault, now time.Duration) bool {
	switch {
	case p.ongoing > 0 && (!f.MayOverlap || p.begun >= p.PerEpisode):
		return false
	case p.ongoing == 0 && now < p.restsUntil && p.restsFor > 0:
		return false
	case p.ongoing == 0:
		p.begun = 0
		p.beganAt = now
	}
	p.ongoing++
	p.begun++
	return true
}

// End says that an outage is over.
func (p *Pacer) End(now time.Duration) {
	if p.ongoing == 0 {
		panic("appfault: an outage has ended that never began")
	}
	p.ongoing--
	p.restsUntil = now + (now - p.beganAt) + p.Recovery
	p.restsFor = p.RestRequests
}

// IsCalm reports whether every outage has ended.
func (p *Pacer) IsCalm() bool { return p.ongoing == 0 }
