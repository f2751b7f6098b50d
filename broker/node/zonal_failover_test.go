package node_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/sim"
)

// failoverTime returns the simulated time from the loss of a broker's zone until its partition takes a record again.
// The bucket takes 30 ms for a request, and the broker has not uploaded its last 400 commits.
func failoverTime(t *testing.T, zones []string) time.Duration {
	cfg := sim.Config{Seed: 1}
	cfg.Store.Latency = sim.Latency{Min: 30 * time.Millisecond, Max: 30 * time.Millisecond}
	c := newCrowdIn(t, cfg, 3)
	zonal := newZonalStores(c.w, zones...)
	zonal.latency = sim.Latency{Min: 6 * time.Millisecond, Max: 6 * time.Millisecond}
	for _, p := range c.list {
		p.cfg.Memory = 64 << 20
		p.cfg.UploadBytes = 8 << 20
		p.cfg.ObjectBytes = 8 << 20
	}
	c.formWithZonalStores(zonal)
	lost := c.owner(c.list[0], 1)
	other := c.list[lost.id%3]
	for i := range 400 {
		c.produce(other, 1, fmt.Sprintf("record %03d", i))
	}
	require.Len(t, zonal.holding("record 000"), max(len(zones)-1, 1), "the WAL still has the first record")

	lost.m.KillWith(sim.Seeded)
	zonal.dead[lost.cfg.Rack] = true
	// The time counts from the fence, because only a broker with zonal stores keeps its whole lease.
	c.until(time.Minute, "the broker is fenced", func() (fenced bool) {
		other.node.Metadata().Read(func(s *metadata.State) {
			b, _ := s.Broker(lost.id)
			fenced = !b.Live
		})
		return fenced
	})
	began := c.w.Now()
	c.until(time.Minute, "the partition fails over", func() bool {
		owner := c.owner(other, 1)
		return owner != nil && owner != lost
	})
	c.produce(other, 1, "afterwards")
	return c.w.Now().Sub(began)
}

func TestZonalStoresAddLittleToAFailover(t *testing.T) {
	without := failoverTime(t, nil)
	with := failoverTime(t, zonesXYZ)
	t.Logf("a failover takes %v without zonal stores, and %v with them", without, with)
	require.Less(t, with-without, 1500*time.Millisecond)
}
