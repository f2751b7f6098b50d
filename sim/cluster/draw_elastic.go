package cluster

import (
	"cmp"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/weirmq/weir/sim/workload"
)

// drawElastic turns the balancer on in seven runs of eight, with a capacity so near the clients' traffic that it has
// to move partitions, and gives half of those a fleet.
func drawElastic(rng *rand.Rand, s *workload.Settings) {
	if rng.IntN(8) == 0 {
		return
	}
	c := s.Cluster
	brokers := len(names(c, func(n *workload.ClusterNode) bool { return n.Broker }))
	share := estimateTraffic(s) / float64(min(brokers, int(s.Partitions)))
	c.Balance = &workload.BalanceSettings{
		Interval: pick(rng, 100*time.Millisecond, 200*time.Millisecond, 400*time.Millisecond),
		Capacity: 1 + int64(share*pick(rng, 0.25, 0.5, 1, 2)),
	}
	if rng.IntN(2) == 0 {
		c.Fleet = drawFleet(rng, s.Duration)
		c.Fleet.ObjectWAL = slices.ContainsFunc(c.Nodes, func(n workload.ClusterNode) bool { return n.ObjectWAL })
	}
}

// estimateTraffic returns roughly the bytes per second that clients produce and fetch.
func estimateTraffic(s *workload.Settings) (traffic float64) {
	const batchHeader = 70
	for _, c := range s.Clients {
		if c.Role == workload.RoleProducer || c.Role == workload.RoleExactly {
			traffic += (batchHeader + float64(c.Records*(40+c.Bytes))/4) / c.Think.Seconds()
		}
	}
	return 3 * traffic
}

func drawFleet(rng *rand.Rand, duration time.Duration) *workload.FleetSettings {
	f := &workload.FleetSettings{
		Min: rng.IntN(3), Lead: pick(rng, time.Second, 1500*time.Millisecond),
		Cooldown:  pick(rng, 100*time.Millisecond, 500*time.Millisecond, 2*time.Second),
		Boot:      pick(rng, 50*time.Millisecond, time.Second),
		Grace:     pick(rng, 100*time.Millisecond, 2*time.Second, workload.StopTimeout),
		Call:      pick(rng, time.Millisecond, 50*time.Millisecond, 500*time.Millisecond),
		FaultRate: pick(rng, 0, 0, 0.03, 0.15),
	}
	f.Max = f.Min + 1 + rng.IntN(3)
	for range rng.IntN(8) {
		e := workload.FleetEvent{
			At: time.Duration(rng.Int64N(int64(duration))), Pick: rng.IntN(12),
			For: 100*time.Millisecond + time.Duration(rng.Int64N(int64(duration/2))),
			Kind: pick(rng, workload.FleetReclaim, workload.FleetReclaim, workload.FleetReclaim, workload.FleetGrow,
				workload.FleetGrow, workload.FleetRefuse, workload.FleetRefuse, workload.FleetCrash, workload.FleetPause,
				workload.FleetOutage),
		}
		if (e.Kind == workload.FleetReclaim || e.Kind == workload.FleetCrash) && rng.IntN(2) == 0 {
			e.For = 0
		}
		if e.Kind == workload.FleetRefuse { // early enough to meet a launch
			e.At /= 4
		}
		f.Events = append(f.Events, e)
	}
	slices.SortStableFunc(f.Events, func(a, b workload.FleetEvent) int { return cmp.Compare(a.At, b.At) })
	return f
}
