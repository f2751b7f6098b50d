package node_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/sim"
)

// lead moves partition 0 to p.
func (c *crowd) lead(p *peer) {
	c.t.Helper()
	if c.owner(p, 0) != p {
		c.propose(p, c.moveTo(p))
	}
	c.until(time.Minute, "it leads", func() bool { return c.owner(c.list[0], 0) == p })
	c.produce(p, 0, "at its new leader")
}

func TestAStalledBrokerGivesWayEvenIfItsWALIsLocal(t *testing.T) {
	for name, local := range map[string]bool{"a local WAL": true, "a shared volume": false} {
		t.Run(name, func(t *testing.T) {
			c := newCrowd(t, 1, 4)
			for _, p := range c.list {
				p.cfg.Tick = 100 * time.Millisecond
				p.cfg.LocalWAL = local
			}
			c.form()
			c.fill(1)
			p := c.list[3]
			c.lead(p)
			p.m.SetFaults(&sim.Faults{DiskStall: sim.Always})
			c.flood(0)
			gaveWay := false
			for i := 0; i < 120 && !gaveWay; i++ {
				c.pass(time.Second)
				_, held := p.node.Lease()
				gaveWay = !held
			}
			require.True(t, gaveWay)
		})
	}
}

// While the WALs move to another store, a broker that can commit may only be using the store that still works.
func TestAnOutageOfOneStoreEndsNoEpochWhileBrokersUseBoth(t *testing.T) {
	for name, x := range map[string]struct {
		spared string
		leader int
	}{
		"the WAL store fails":  {"data", 2},
		"the data store fails": {"a", 0},
	} {
		t.Run(name, func(t *testing.T) {
			c := startObjectWALCluster(t, stores{data: "data", spared: x.spared})
			moved := c.list[2]
			c.kill(moved)
			moved.stores.wal = "a"
			c.boot(moved)
			c.until(time.Minute, "it serves", c.serve)
			c.produce(c.list[0], 0, "before")
			c.lead(c.list[x.leader])
			before := c.epochs()
			c.flood(0)
			c.storeOutage(80 * time.Second)
			c.pass(79 * time.Second)
			for _, p := range c.list {
				_, held := p.node.Lease()
				require.True(t, held, p.m.Name())
			}
			require.Equal(t, before, c.epochs())
		})
	}
}

// The other brokers write to volumes, so only the loss of the data store lets this one ask them. But its WAL commits
// nothing, so no upload shows it that loss.
func TestABrokerWithNothingToUploadNoticesThatItHasLostBothStores(t *testing.T) {
	c := newCrowd(t, 1, 3)
	for _, p := range c.list {
		p.cfg.Tick = 100 * time.Millisecond
		p.stores = stores{data: "data", wal: "a"}
	}
	cut := c.list[2]
	cut.cfg.ObjectWAL = true
	c.form()
	c.fill(3)
	c.lead(c.list[0])
	c.pass(time.Minute)
	c.w.Block(cut.m.Name(), sim.StoreNode)
	for partition := range int32(3) {
		c.flood(partition)
	}
	c.pass(80 * time.Second)
	_, held := cut.node.Lease()
	require.False(t, held, "%+v", cut.node.Health().Problems)
}
