package workload

import (
	"math/rand/v2"
	"slices"
	"time"

	"github.com/weirmq/weir/fault"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/window"
)

// coreAims is how many lags, and how many other faults, a core seed aims at windows, if any.
const coreAims = 12

// DrawCoreClients adds to a core seed the clients of transactions, retention, compaction and a consumer group, each in
// about half of the runs. It follows the draw of corruption.
func (s *Settings) DrawCoreClients(seed uint64) {
	s.DrawTransactions(stream(seed, "transactions", 0))
	s.DrawTrimmer(stream(seed, "trimmer", 0))
	if !s.corruptsOnlyCopy() {
		*s = s.withFeatures(seed, []*feature{keyedFeature(), consumerGroupFeature()})
	}
	// A tiny key map advances by a few records in each pass, and would need longer than any run for a core seed's log.
	s.Node.Merge.KeyMapBytes = 0
}

// CoreWindowNames lists the windows that core seeds aim at: the steps of a move, a drain and a recovery.
func CoreWindowNames() (names []string) {
	for _, id := range coreWindows() {
		names = append(names, string(id))
	}
	return names
}

func coreWindows() []window.ID {
	return []window.ID{
		window.MoveBegun, window.MoveSealed, window.MoveHandedOver, window.RangeOpening,
		window.DrainBegun, window.DrainEmptied, window.DrainReleased,
		window.RecoveryBegun, window.RecoveryFenced, window.RecoveryScanned, window.RecoverySealed,
		window.RecoveryUploaded, window.RecoveryReleased,
	}
}

// AllWindowNames lists, in order, the windows that any seed aims at.
func AllWindowNames() []string {
	return slices.Compact(slices.Sorted(slices.Values(append(WindowNames(true), CoreWindowNames()...))))
}

// DrawCoreAims aims faults at those windows in three runs of four. The faults are short, so that they leave time for
// the others.
func (s *Settings) DrawCoreAims(rng *rand.Rand) {
	if rng.IntN(4) == 0 {
		return
	}
	for range coreAims {
		aim := s.drawAim(rng, coreWindows())
		aim.For = min(aim.For, 2*time.Second)
		s.Aims = append(s.Aims, aim)
	}
	for range coreAims {
		// A leader that lags behind the end of its own move is the likeliest to be stale.
		aim := s.drawAim(rng, pick(rng, coreWindows(), []window.ID{window.MoveHandedOver}))
		aim.Fault = AimLag
		aim.For = between(rng, s.Cluster.Lease/8, s.Cluster.Lease/2)
		s.Aims = append(s.Aims, aim)
	}
}

// LagSteps returns the faults under which a node hears nothing from the other nodes' controllers for a while. c is nil
// for a standalone server, which has no such links.
func (c *ClusterSettings) LagSteps(node string, at host.Time, lag time.Duration) (steps fault.Plan) {
	if c == nil {
		return nil
	}
	for _, n := range c.Nodes {
		if n.Controller && n.Name != node {
			steps = append(steps, fault.Step{At: at, Nth: 1, Kind: fault.Clog, Target: n.Name + ">" + node, For: lag})
		}
	}
	return steps
}
