package reference

import (
	"math/rand/v2"
	"slices"
	"time"

	"github.com/weirmq/weir/internal/host"
)

// SpotLoss is one reclaimed instance.
type SpotLoss struct {
	Second     float64 `json:"second"` // since 00:00
	Instance   string  `json:"instance"`
	Notice     bool    `json:"notice"`
	Partitions int     `json:"partitions"` // that its broker led
}

const (
	// lossMargin keeps losses away from the end of the run, so that their cost is in the bill.
	lossMargin = 5 * time.Minute
	lossRetry  = 5 * time.Second
)

// drawLosses returns the times of day of the spot losses, in order. Each spot instance-minute that the workload needs
// is equally likely, so most fall in the peaks. There are none if the controllers can carry the workload alone.
func drawLosses(o *Options, rng *rand.Rand) (times []time.Duration) {
	var minutes []time.Duration
	for at := o.From; at < o.To-lossMargin; at += time.Minute {
		for range o.spotBrokers(at, 1) {
			minutes = append(minutes, at)
		}
	}
	for len(minutes) > 0 && len(times) < o.SpotLosses {
		times = append(times, minutes[rng.IntN(len(minutes))]+time.Duration(rng.Int64N(int64(time.Minute))))
	}
	slices.Sort(times)
	return times
}

// scheduleLosses arms the spot losses and returns their number.
func (r *run) scheduleLosses() int {
	rng := r.w.Rand("spot losses")
	times := drawLosses(r.o, rng)
	for i, at := range times {
		r.w.After(host.Time(at-r.o.From), func() { r.reclaim(rng, i%2 == 0) })
	}
	return len(times)
}

// reclaim takes away a spot broker that leads partitions, as soon as there is one.
func (r *run) reclaim(rng *rand.Rand, notice bool) {
	now := r.meter.timeOfDay()
	if now >= r.o.To {
		return
	}
	var period time.Duration
	if notice {
		period = noticePeriod
	}
	for _, i := range rng.Perm(len(r.cluster.servers)) {
		s := r.cluster.servers[i]
		route := r.router.find(s.machine.Name() + kafkaPort)
		if s.instance != nil && s.node != nil && route != nil && r.cluster.fleet.Reclaim(s.instance, period) {
			r.losses = append(r.losses, SpotLoss{now.Seconds(), s.instance.ID, notice, len(route.partitions)})
			return
		}
	}
	r.w.After(host.Time(lossRetry), func() { r.reclaim(rng, notice) })
}
