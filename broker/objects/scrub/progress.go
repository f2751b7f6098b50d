package scrub

import (
	"fmt"
	"sync/atomic"
	"time"

	"github.com/weirmq/weir/internal/host"
)

// progress is what the two kinds of passes know about their speed. Each field has one writer.
type progress struct {
	// The pass for missing objects sets these, because it soon reaches every object however slow the reads are.
	reads, manifests atomic.Int64 // the requests that read every live object, and the live manifests
	listBegan        atomic.Int64 // the host.Time at which the current pass began, or 0
	listTook         atomic.Int64 // the time.Duration of the last complete pass

	readTime atomic.Int64 // the time.Duration of one read, as a moving average
}

// noteRead adds the duration of a read to the average. A sample counts as at most twice the average, because a read
// that has waited for the end of an outage says nothing about the others.
func (p *progress) noteRead(took time.Duration) {
	const weight = 16
	average := time.Duration(p.readTime.Load())
	sample := min(took, 2*average+time.Millisecond)
	p.readTime.Store(int64(average + (sample-average)/weight))
}

// tooSlow returns an error if the passes of this broker cannot keep their schedule.
func (s *Scrubber) tooSlow() error {
	if s.cfg.Rate == 0 || s.cfg.Period == 0 || !s.leads() {
		return nil
	}
	p := &s.progress
	listing := time.Duration(p.listTook.Load())
	if began := host.Time(p.listBegan.Load()); began != 0 {
		listing = max(listing, s.cfg.Host.Now().Sub(began))
	}
	if listing > listMax {
		return fmt.Errorf("looking for every object takes %s or more, so a missing one may go unnoticed for over an "+
			"hour; raise --scrub-rate from %d", listing.Round(time.Minute), s.cfg.Rate)
	}
	requests := s.schedule().readsNeeded(p.reads.Load(), p.manifests.Load())
	each, remedy := s.perCall(), "raise --scrub-rate or --scrub-period"
	if read := time.Duration(p.readTime.Load()); read > each {
		each = read
		remedy = "raise --scrub-period"
	}
	if needed := time.Duration(requests) * each; needed > s.cfg.Period {
		return fmt.Errorf("reading every object takes %d requests and about %s, which is more than the period of %s; %s",
			requests, needed.Round(time.Second), s.cfg.Period, remedy)
	}
	return nil
}
