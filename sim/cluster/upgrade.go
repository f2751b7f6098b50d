package cluster

import (
	"math/rand/v2"
	"time"

	"github.com/weirmq/weir/host"
	"github.com/weirmq/weir/metadata"
	"github.com/weirmq/weir/sim/workload"
)

// upgradeRetry is how often the operator tries to raise the feature level.
const upgradeRetry = host.Time(500 * time.Millisecond)

// drawUpgrade makes one run in four start at the base feature level, held there by the founder until it is restarted.
func drawUpgrade(rng *rand.Rand, s *workload.Settings) {
	if rng.IntN(4) > 0 {
		return
	}
	c := s.Cluster
	c.UpgradeAt = 1 + time.Duration(rng.Int64N(int64(s.Duration)/2))
	founder := names(c, func(n *workload.ClusterNode) bool { return n.Controller })[0]
	c.Strikes = append(c.Strikes, workload.Strike{At: c.UpgradeAt, Kind: workload.StrikeStop, Nodes: []string{founder},
		Back: 1 + workload.Between(rng, 10*time.Millisecond, c.Lease)})
}

// maxLevel is the MaxLevel that the node starts with now.
func (n *node) maxLevel() metadata.Level {
	if n.r.set.Cluster.UpgradeAt > 0 && !n.r.upgrading && n == n.r.founder() {
		return metadata.LevelBase
	}
	return metadata.LevelNewest
}

func (r *run) planUpgrade() {
	if at := r.set.Cluster.UpgradeAt; at > 0 {
		r.w.After(host.Time(at), r.upgrade)
	}
}

// upgrade asks the controller leader to raise the level until it is raised or the faults end.
func (r *run) upgrade() {
	if r.upgrading = true; r.closing || r.calm {
		return
	}
	r.newest(func(s *metadata.State) {
		if s.Level() == metadata.LevelNewest {
			r.counts.Upgrades++
		}
	})
	if r.counts.Upgrades > 0 {
		return
	}
	for _, name := range r.leading() {
		leader := r.named(name)
		c := leader.up.Controller()
		leader.m.Host().Go(nil, "operator.upgrade", func(sc *host.Scope) {
			_ = c.Upgrade(sc, metadata.LevelNewest) // refused while a node is down or held; the next attempt follows
		})
	}
	r.w.After(upgradeRetry, r.upgrade)
}
