package workload

import (
	"math"
	"slices"
	"strconv"
	"time"

	"github.com/weirmq/weir/fault"
	"github.com/weirmq/weir/fsck"
	"github.com/weirmq/weir/node"
	"github.com/weirmq/weir/sim"
	"github.com/weirmq/weir/sim/internal/faultlog"
	"github.com/weirmq/weir/sim/internal/zonalstores"
)

const (
	oracleBudget    = "online:Budget"
	oracleWALEnd    = "online:WALEnd"
	oracleZonalList = "online:ZonalList"

	// zonalAcknowledgement is about how long after its second copy a client has heard that a record is stored.
	zonalAcknowledgement = 15 * time.Millisecond
)

// DrawZonalStores gives half of the runs with an object WAL zonal stores. It follows the draws of damage and strikes.
func (s *Settings) DrawZonalStores(seed uint64) {
	rng := stream(seed, "zonal stores", 0)
	if !s.hasNewestObjectWAL() || rng.IntN(2) == 0 {
		return
	}
	s.Zonal = zonalstores.Draw(rng, s.Duration)
	if s.corruptsOnlyCopy() { // before a recovery reports a loss, it rightly waits for every listed store
		s.Zonal.Drop(zonalstores.Dead, zonalstores.Remove)
	}
}

// startZonalStores creates the zonal stores in the run's world.
func (c *Crowd) startZonalStores() {
	c.zonal = zonalstores.New(c.w, c.settings.Zonal)
	if c.zonal == nil {
		return
	}
	c.zonal.Checks = zonalstores.Checks{
		PutsPerSecond: c.settings.Node.putsPerSecond(), SlabBytes: c.settings.Node.SlabBytes,
		OverBudget: func(err error) { c.fail(oracleBudget, "%w", err) },
		BrokenList: func(err error) { c.fail(oracleZonalList, "%w", err) },
		WrongEnd: func(err error) {
			if !c.damaged {
				c.fail(oracleWALEnd, "%w", err)
			}
		},
	}
}

// putsPerSecond returns the request budget that the settings promise, or 0 if there is none.
func (n *NodeSettings) putsPerSecond() float64 {
	if budget, err := strconv.ParseFloat(n.WALBudget, 64); err == nil && !math.IsInf(budget, 0) {
		return budget
	}
	if n.WALBudget == "none" || !n.WALCommit.Adaptive || n.WALLinger() <= 0 {
		return 0
	}
	return float64(time.Second) / float64(n.WALLinger())
}

// noteZonalFault records an outage of all zonal stores as one of the store. A broker cannot read its WAL back then.
func (c *Crowd) noteZonalFault(f zonalstores.Fault) {
	if f.Kind == zonalstores.AllAway {
		c.faultLog.Add(faultlog.FromStep(fault.Step{Kind: fault.StoreOutage, Target: storeSide, For: f.For}, c.w.Now(), ""))
	}
}

// LoseZonalStore destroys the zonal store of a zone in a run that has come to rest, unless one is dead already.
func (c *Crowd) LoseZonalStore(zone string) { c.zonal.LoseZone(zone) }

// ZonalBuckets returns the run's zonal stores for fsck.
func (c *Crowd) ZonalBuckets() []fsck.Bucket { return c.zonal.Buckets() }

// ZonalOrphans names what the zonal stores must not keep, according to the metadata of a node.
func (c *Crowd) ZonalOrphans(n *node.Node) []string {
	return c.zonal.Backlog(func(keys []string) []string {
		leaked, _ := n.Orphans(keys)
		return leaked
	})
}

// bucketKeys returns the keys of a world's objects that are not in zonal stores.
func bucketKeys(w *sim.World) []string { return slices.DeleteFunc(w.Objects(), zonalstores.Owns) }
