package scale

import (
	"cmp"
	"slices"
	"time"

	"github.com/weirmq/weir/controller/elastic/load"
	"github.com/weirmq/weir/internal/host"
)

const (
	// The history of samples covers one lead time (Config.Lead), with this many samples at the least and at the most.
	minSamples, maxSamples = 6, 32
	// saturatedBoost is how much more than the measured traffic saturated brokers are assumed to be asked for, if the
	// timestamps of the records do not tell.
	saturatedBoost = 1.5
	// scaleInMargin is the growth that the remaining brokers must have room for.
	scaleInMargin = 1.05
	// The most that a trend adds; see forecast.traffic.
	trendShare, trendBrokers = 0.15, 2
)

// sample is the cluster's traffic, in and out, at one poll.
type sample struct {
	at host.Time
	reading
}

// forecast is the cluster's traffic, in and out, in bytes per second.
type forecast struct {
	now     float64       // the load that clients offer, which saturated brokers may not carry in full
	growth  float64       // what its trend adds within Config.Lead; negative if it falls
	carried float64       // what brokers carry, smoothed; it includes clients that catch up
	behind  time.Duration // how far producers have fallen behind in the present overload
	// capped says that all brokers are saturated and now is only a lower bound.
	capped bool
}

// demand estimates the cluster's traffic from the recent polls.
type demand struct {
	cfg        Config
	offered    offeredLoad
	samples    []sample
	partitions []load.Partition // of the last sample
	forecast   forecast

	failover host.Time // when the last failover that paused sampling was seen
	guessed  bool      // a forecast of the present overload was capped
	relieved host.Time // when capacity last grew while guessed was set
	paused   bool      // no samples are taken, because clients may be catching up
}

// observe takes the next view. failover says that a failover has begun or ended since the previous view.
//
// Clients catch up after a failover, and after new brokers relieve an overload. Unless record timestamps tell the
// backlog from new traffic, it looks like lasting demand, so sampling pauses for half a lead time.
func (d *demand) observe(c *load.Cluster, failover bool) {
	// Pauses are spaced out, so that repeated failovers cannot stop scale-out.
	if failover && len(d.samples) > 0 && (d.failover == 0 || c.At.Sub(d.failover) > d.cfg.Lead) {
		d.failover = c.At
	}
	capacity := d.offered.capacity
	r, measured := d.offered.observe(c)
	d.guessed = d.offered.overloaded() && (d.guessed || d.forecast.capped && !d.paused)
	if d.guessed && d.offered.capacity > capacity {
		d.relieved, d.guessed = c.At, false
	}
	within := func(at host.Time) bool { return at != 0 && c.At.Sub(at) < d.cfg.Lead/2 }
	d.paused = within(d.failover) || within(d.relieved)
	if d.paused || !measured {
		d.offered.discard()
		return
	}
	if n := len(d.samples); n == 0 || c.At.Sub(d.samples[n-1].at) >= d.cfg.Lead/maxSamples {
		d.samples, d.partitions = append(d.samples, sample{c.At, r}), c.Partitions
		for len(d.samples) > minSamples && c.At.Sub(d.samples[0].at) > d.cfg.Lead {
			d.samples = d.samples[1:]
		}
		d.forecast = d.estimate()
	}
	d.forecast.now = max(d.forecast.now, d.offered.proven)
	d.forecast.behind = d.offered.behind
}

// settled reports whether the history is long enough to show a trend.
func (d *demand) settled() bool {
	n := len(d.samples)
	return n >= minSamples && d.samples[n-1].at.Sub(d.samples[0].at) >= d.cfg.Lead/3
}

// slope returns the trend per second: the median of the slopes between all pairs of samples (the Theil-Sen estimate),
// or 0 unless three quarters of the pairs agree on its sign. A rise counts only as far as the newer half of the samples
// continues it. Noise, a burst and a single step therefore have no trend.
func (d *demand) slope() float64 {
	if !d.settled() {
		return 0
	}
	slopes := pairSlopes(d.samples)
	switch n := len(slopes); {
	case slopes[n/4] > 0:
		newer := pairSlopes(d.samples[len(d.samples)/2:])
		return max(0, min(slopes[n/2], newer[len(newer)/2]))
	case slopes[n-1-n/4] < 0:
		return slopes[n/2]
	}
	return 0
}

// pairSlopes returns the slope between each two samples, ascending.
func pairSlopes(samples []sample) (slopes []float64) {
	for i, a := range samples {
		for _, b := range samples[i+1:] {
			slopes = append(slopes, (b.offered-a.offered)/max(b.at.Sub(a.at), time.Microsecond).Seconds())
		}
	}
	slices.Sort(slopes)
	return slopes
}

// estimate makes a forecast from the samples. The present level is the median of the newest third of them (at least
// three), each projected along the trend to the time of the last. The forecast is capped if at least three, and over
// three quarters, of those samples are.
func (d *demand) estimate() forecast {
	n := len(d.samples)
	last, slope := d.samples[n-1], d.slope()
	var levels []float64
	capped := 0
	for _, s := range d.samples[max(0, n-max(3, n/3)):] {
		levels = append(levels, s.offered+slope*last.at.Sub(s.at).Seconds())
		if s.capped {
			capped++
		}
	}
	slices.Sort(levels)
	// A median overlooks traffic that comes in short bursts; the lowest smoothed rate does not.
	sustained := last.smoothed
	for _, s := range d.samples {
		sustained = min(sustained, s.smoothed*s.fresh)
	}
	level := levels[(len(levels)-1)/2]
	if slope > 0 { // the rise may have ended, so it must not be carried past the newest samples
		newest := slices.SortedFunc(slices.Values(d.samples[n-3:]), byOffered)
		level = min(level, newest[1].offered)
	}
	f := forecast{now: max(level, sustained), carried: last.smoothed, capped: capped >= 3 && 4*capped > 3*len(levels)}
	f.growth = min(slope*d.cfg.Lead.Seconds(), f.now)
	return f
}

func byOffered(a, b sample) int { return cmp.Compare(a.offered, b.offered) }

// traffic returns the traffic to launch brokers for, and the traffic to keep them for. room is what one broker carries
// at the target utilisation.
//
// A rise may end at any moment, and the brokers launched for the rest of it are then surplus. So a trend adds at most
// trendShare of the traffic or the room of trendBrokers brokers, whichever is more. A steeper rise uses the capacity
// above the target until the new brokers serve.
func (f forecast) traffic(room float64) (launch, keep float64) {
	growth := min(f.growth, max(trendShare*f.now, trendBrokers*room))
	launch = f.now + max(0, growth)
	if f.capped {
		launch = max(launch, f.now*saturatedBoost)
	}
	return launch, max(launch, (max(f.now, f.carried)+growth)*scaleInMargin)
}
