package workload

import (
	"math"
	"slices"
	"strconv"
	"time"

	"github.com/weirmq/weir/broker/fsck"
	"github.com/weirmq/weir/broker/node"
	"github.com/weirmq/weir/fault"
	"github.com/weirmq/weir/sim"
	"github.com/weirmq/weir/sim/internal/faultlog"
	"github.com/weirmq/weir/sim/internal/zonalstores"
)

// Half of the seeds with an object WAL have two or three zonal stores, from sim/internal/zonalstores.
// Their requests meet the faults of the bucket too, and in a third of these runs its outages. Half of the runs have so
// small a size limit that objects alternate between the zonal stores and the bucket. Only the store of one zone, the
// victim, ever loses a copy, which keeps a run within the guarantee.
//
// The setting zonal.faults has these kinds:
//
//   - With "away", "all-away" and "slow", any one store or all of them are down, or one is slower than the bucket, for
//     up to 6.5 s.
//   - With "dead", the victim is lost for good, with its objects.
//   - With "empty", it loses its objects and its marker. This is skipped while it has a tombstone for a writer that
//     still runs.
//   - With "corrupt", a bit flips in its newest copy of each WAL.
//   - With "add", nodes get their stores only under load. With "replace", the victim's zone gets a new store.
//   - With "remove" and "remove-all", the victim or all stores leave the configuration of the running nodes for a
//     while.
//
// zonal.at_recovery aims "empty" and "corrupt" at the start of a recovery. With "away", one or two stores are hidden
// from that recoverer alone, for up to 13 s, so successive recoverers see different ones. An "empty" there also hides
// another store, so that the emptied one's vote would decide. A lost zone takes its store with it.
//
// Audits read the zonal stores, and a backup includes them, so the checkers disk, fsck and online:Restore apply as
// usual. These checks are added:
//
//   - online:AckedDurable: An acknowledged record has been in two zonal stores, or in the bucket.
//   - online:WALEnd: No recovery ends a WAL later than another has, and nobody deletes a zonal tombstone.
//   - online:ZonalList: A new list of stores leaves each acknowledged object in two listed stores or in the bucket. In
//     a cluster, a recoverer ends a WAL only after all listed stores but one have taken a tombstone while they had
//     their listed markers.
//   - online:Budget: A WAL spends no more tokens than its process has earned. Hedges, copies to the bucket and the
//     share of objects that can have filled a buffer are free.
//   - liveness: At rest, each WAL with a zonal tombstone has one in the bucket, and no configured store keeps garbage.
//
// Some mistakes show only when two or three faults meet in one recovery. TestZonalStoresKeepWhatWasAcknowledged in
// wal/objectwal runs hundreds of worlds for those. Each has one WAL, a writer without a lease and two overlapping
// recoverers.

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
	if !s.hasObjectWAL() || rng.IntN(2) == 0 {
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
		WrongEnd:   func(err error) { c.fail(oracleWALEnd, "%w", err) },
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
