package cluster

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/weirmq/weir/controller/api"
	"github.com/weirmq/weir/host"
	"github.com/weirmq/weir/metadata"
	real "github.com/weirmq/weir/node"
	"github.com/weirmq/weir/sim/workload"
)

const (
	// upgradeRetry is how often the operator tries to raise the feature level.
	upgradeRetry = host.Time(500 * time.Millisecond)
	// absentFor keeps the last old node down for longer than an election and one attempt take.
	absentFor = 4 * time.Second
	// upgradedFor is for how long clients have operations after the last old node is due back.
	upgradedFor = 8 * time.Second
)

// upgrade is a run's state for its rolling upgrade.
type upgrade struct {
	released    bool      // nodes that start from now on support the newest feature level
	raisedAt    host.Time // when the operator saw that level; 0 = not yet
	lastRefusal error     // of raising it
}

// drawUpgrade starts one run in four at a lower feature level, and restarts in turn the nodes that hold it there.
func drawUpgrade(rng *rand.Rand, s *workload.Settings) {
	if rng.IntN(4) > 0 {
		return
	}
	c := s.Cluster
	// In the first seconds the other controllers are often still joining.
	c.UpgradeAt = 2*time.Second + time.Duration(rng.Int64N(int64(s.Duration)/4))
	c.UpgradeFrom = uint32(pick(rng, metadata.LevelBase, metadata.LevelStorage, metadata.LevelElastic,
		metadata.LevelTransactions, metadata.LevelRecovery, metadata.LevelRecovery))
	founder := names(c, func(n *workload.ClusterNode) bool { return n.Controller })[0]
	c.Held = names(c, func(n *workload.ClusterNode) bool { return n.Name != founder && rng.IntN(3) == 0 })
	order, at := slices.Concat([]string{founder}, c.Held), c.UpgradeAt
	rng.Shuffle(len(order), func(i, j int) { order[i], order[j] = order[j], order[i] })
	var lastBack time.Duration
	for i, name := range order {
		back := 1 + workload.Between(rng, 10*time.Millisecond, c.Lease)
		if i == len(order)-1 && rng.IntN(3) > 0 {
			back += absentFor
		}
		c.Strikes = append(c.Strikes, workload.Strike{At: at, Kind: workload.StrikeStop, Nodes: []string{name}, Back: back})
		lastBack = max(lastBack, at+back)
		at += workload.Between(rng, 500*time.Millisecond, 2*time.Second)
	}
	if rng.IntN(8) > 0 {
		keepControllers(c)
	}
	stretch(s, lastBack+upgradedFor)
}

// keepControllers drops the strikes that take a controller away, because it could never confirm the feature level.
func keepControllers(c *workload.ClusterSettings) {
	controllers := names(c, func(n *workload.ClusterNode) bool { return n.Controller })
	c.Strikes = slices.DeleteFunc(c.Strikes, func(x workload.Strike) bool {
		return x.ForEver() && slices.ContainsFunc(x.Nodes, func(name string) bool {
			return slices.Contains(controllers, name)
		})
	})
}

// stretch spreads the same number of operations over at least that duration.
func stretch(s *workload.Settings, duration time.Duration) {
	if duration <= s.Duration {
		return
	}
	for i := range s.Clients {
		s.Clients[i].Think = time.Duration(float64(s.Clients[i].Think) * float64(duration) / float64(s.Duration))
	}
	s.Duration = duration
}

// startsHeld reports whether the node would start as an older release now.
func (n *node) startsHeld() bool {
	c := n.r.set.Cluster
	if c.UpgradeAt == 0 || n.r.released {
		return false
	}
	return n == n.r.founder() || slices.Contains(c.Held, n.Name)
}

func (n *node) maxLevel() metadata.Level {
	if n.held {
		return max(metadata.Level(n.r.set.Cluster.UpgradeFrom), metadata.LevelBase)
	}
	return metadata.LevelNewest
}

func (r *run) planUpgrade() {
	if at := r.set.Cluster.UpgradeAt; at > 0 {
		r.w.After(host.Time(at), func() { r.released = true })
		r.w.After(host.Time(at/2), r.tryUpgrade)
	}
}

// upgradedBefore reports whether the cluster is known to have had the newest feature level at a time.
func (r *run) upgradedBefore(t host.Time) bool {
	return r.set.Cluster.UpgradeAt == 0 || r.raisedAt > 0 && r.raisedAt < t
}

// tryUpgrade asks the controller leader to raise the level, again and again until it is raised.
func (r *run) tryUpgrade() {
	if r.closing || r.retired {
		return
	}
	r.newest(func(s *metadata.State) {
		if s.Level() == metadata.LevelNewest {
			r.raisedAt = r.w.Now()
		}
	})
	if r.raisedAt > 0 {
		if !r.calm {
			r.crowd.Upgraded()
		}
		if !r.calm && workload.Working(r.crowd) {
			r.counts.Upgrades++
		}
		return
	}
	for _, name := range r.leading() {
		leader := r.named(name)
		up := leader.up
		if r.calm {
			removeReplaced(r, up.Controller().Members())
		}
		leader.m.Host().Go(nil, "operator.upgrade", func(sc *host.Scope) { r.raiseLevel(sc, up) })
	}
	r.w.After(upgradeRetry, r.tryUpgrade)
}

// raiseLevel makes one attempt. It must be refused while a live broker runs an older release, or a controller last did.
func (r *run) raiseLevel(sc *host.Scope, leader *real.Node) {
	serving := map[*node]*real.Node{}
	for _, n := range r.nodes {
		serving[n] = n.up
	}
	members := leader.Controller().Members()
	if err := leader.Controller().Upgrade(sc, metadata.LevelNewest); err != nil {
		r.lastRefusal = err
		return
	}
	for _, n := range r.nodes {
		takesPart := slices.ContainsFunc(leader.Controller().Members(), func(m api.Member) bool {
			return m.Node == n.ID && slices.Contains(members, m)
		})
		if n.Broker && n.up != nil && n.up == serving[n] {
			epoch, _ := n.up.Lease()
			leader.Controller().Read(func(s *metadata.State) { takesPart = takesPart || s.Live(n.ID, epoch) })
		}
		if n.held && takesPart {
			r.crowd.Fail("online:Upgrade", "the feature level was raised, but %s supports only level %d", n.Name,
				n.maxLevel())
		}
	}
}

// upgradeBlocked reports whether a controller is gone for good, and so cannot confirm a feature level.
func (r *run) upgradeBlocked() bool {
	return slices.ContainsFunc(r.nodes, func(n *node) bool { return n.Controller && n.gone })
}

// upgradeLeft requires the upgrade to succeed in a healed cluster.
func (r *run) upgradeLeft(s *metadata.State) []string {
	if r.released && !r.upgradeBlocked() && s.Level() < metadata.LevelNewest {
		return []string{fmt.Sprint("the feature level is not raised: ", r.lastRefusal)}
	}
	return nil
}

func (r *run) countUpgrades(res *workload.Result) {
	res.Work.Add(workload.WorkUpgrades, r.counts.Upgrades)
	if r.fleet != nil {
		res.Work.Add(workload.WorkFleetUpgrades, r.counts.Upgrades)
	}
}
