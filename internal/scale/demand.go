package scale

import (
	"slices"
	"time"

	"github.com/weirmq/weir/host"
	"github.com/weirmq/weir/internal/load"
)

const (
	// The history covers Config.Lead, with this many samples at the least and at the most.
	minSamples, maxSamples = 6, 32
	// saturatedBoost is how much more than the measured traffic saturated brokers are assumed to be asked for.
	saturatedBoost = 1.5
	// scaleInMargin is the growth that the remaining brokers must have room for.
	scaleInMargin = 1.05
)

// sample is the cluster's traffic, in and out, at one poll.
type sample struct {
	at               host.Time
	recent, smoothed float64
	saturated        bool
}

// forecast is the cluster's traffic, in and out, in bytes per second.
type forecast struct {
	now       float64
	ahead     float64 // what to launch for
	keep      float64 // what to keep brokers for; at least ahead
	saturated bool
}

// demand estimates the cluster's traffic from the recent polls.
type demand struct {
	cfg        Config
	samples    []sample
	partitions []load.Partition // of the last sample
	forecast   forecast

	failover host.Time // when the last failover that paused sampling was seen
	paused   bool
}

// observe takes the next view. failover says that one has begun or ended since the previous view.
func (d *demand) observe(c *load.Cluster, failover bool) {
	// Clients catch up after a failover, which says nothing about lasting demand. Pauses are spaced out, so that
	// repeated failovers cannot stop scale-out.
	if failover && len(d.samples) > 0 && (d.failover == 0 || c.At.Sub(d.failover) > d.cfg.Lead) {
		d.failover = c.At
	}
	d.paused = d.failover != 0 && c.At.Sub(d.failover) < d.cfg.Lead/2
	if n := len(d.samples); d.paused || n > 0 && c.At.Sub(d.samples[n-1].at) < d.cfg.Lead/maxSamples {
		return
	}
	s, measured := d.measure(c)
	if !measured {
		return
	}
	d.samples, d.partitions = append(d.samples, s), c.Partitions
	for len(d.samples) > minSamples && c.At.Sub(d.samples[0].at) > d.cfg.Lead {
		d.samples = d.samples[1:]
	}
	d.forecast = d.estimate()
}

func (d *demand) measure(c *load.Cluster) (s sample, measured bool) {
	s.at, measured = c.At, len(c.Partitions) == 0 && !c.Recovering
	recent := map[int32]load.Rates{}
	for i := range c.Partitions {
		if p := &c.Partitions[i]; p.Measured {
			measured = true
			s.recent += p.Recent.In + p.Recent.Out
			s.smoothed += p.Rates.In + p.Rates.Out
			recent[p.Broker] = recent[p.Broker].Add(p.Recent)
		}
	}
	var egress, capacity float64
	for i := range c.Brokers {
		if b := &c.Brokers[i]; b.Available && b.Reported {
			egress, capacity = egress+b.Egress(recent[b.ID]), capacity+b.Capacity
		}
	}
	// Traffic well above the declared capacity is not limited by it.
	s.saturated = egress > capacity*max(0.92, (1+d.cfg.Target)/2) && egress < capacity*1.1
	return s, measured
}

// settled reports whether the history is long enough to show a trend.
func (d *demand) settled() bool {
	n := len(d.samples)
	return n >= minSamples && d.samples[n-1].at.Sub(d.samples[0].at) >= d.cfg.Lead/3
}

// slope returns the trend per second: the Theil-Sen estimate, or 0 unless three quarters of all pairs of samples agree
// on its sign. Noise, a burst and a single step therefore have no trend.
func (d *demand) slope() float64 {
	if !d.settled() {
		return 0
	}
	var slopes []float64
	for i, a := range d.samples {
		for _, b := range d.samples[i+1:] {
			slopes = append(slopes, (b.recent-a.recent)/max(b.at.Sub(a.at), time.Microsecond).Seconds())
		}
	}
	slices.Sort(slopes)
	if n := len(slopes); slopes[n/4] > 0 || slopes[n-1-n/4] < 0 {
		return slopes[n/2]
	}
	return 0
}

func (d *demand) estimate() forecast {
	n := len(d.samples)
	last, slope := d.samples[n-1], d.slope()
	var levels []float64
	saturated := 0
	for _, s := range d.samples[max(0, n-max(3, n/3)):] {
		levels = append(levels, s.recent+slope*last.at.Sub(s.at).Seconds())
		if s.saturated {
			saturated++
		}
	}
	slices.Sort(levels)
	// A median overlooks traffic that comes in short bursts; the lowest smoothed rate does not.
	sustained := last.smoothed
	for _, s := range d.samples {
		sustained = min(sustained, s.smoothed)
	}
	f := forecast{now: max(levels[(len(levels)-1)/2], sustained), saturated: saturated >= 3 && 4*saturated > 3*len(levels)}
	growth := min(slope*d.cfg.Lead.Seconds(), f.now)
	f.ahead = f.now + max(0, growth)
	if f.saturated {
		f.ahead = max(f.ahead, f.now*saturatedBoost)
	}
	f.keep = max(f.ahead, (max(f.now, last.smoothed)+growth)*scaleInMargin)
	return f
}
