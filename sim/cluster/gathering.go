package cluster

import (
	"math/rand/v2"
	"slices"
	"time"

	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/sim/workload"
)

// Some clusters gather their leaders under a light load. Their usual clients stay below the threshold, and surges take
// the load across it while the faults strike. Once the cluster is healed, liveness:Gathering takes it across again:
//
//  1. Idle, the cluster gathers its leaders on one fixed on-demand broker, which also gets a new topic.
//  2. While the load swings around the threshold, no leader moves.
//  3. Far above the threshold, the cluster spreads the leaders.
//  4. Idle again, it gathers them again.

const (
	oracleGathering = "liveness:Gathering"

	gatherBelow = 24 << 10 // bytes per second; a surge's batches then fit the smallest WAL buffer
	// The loads of a surge, in multiples of gatherBelow.
	justBelow, justAbove, farAbove = 0.7, 1.15, 5

	// Spans, in load polls.
	gatherWithin = 400 // twice the longest wait of the balancer
	spreadWithin = 40
	swingPolls   = 20
)

// gathering is a run's state for the check of gathered leaders.
type gathering struct {
	surge       *workload.Surge // under faults; nil if the leaders are never gathered, or after the check
	wasGathered bool
	wasSpread   bool
}

// drawGathering sets the threshold in one of five runs with a balancer. The brokers get so much capacity, and so large
// a WAL, that the threshold decides: a backlog of uploads would spread the leaders too.
func drawGathering(rng *rand.Rand, s *workload.Settings) {
	b := s.Cluster.Balance
	if b == nil || rng.IntN(5) > 0 {
		return
	}
	b.Interval = min(b.Interval, 200*time.Millisecond)
	b.GatherBelow = gatherBelow
	b.Capacity = 64 * gatherBelow
	s.Node.WALCapacity = max(s.Node.WALCapacity, 4<<20)
	for i := range s.Clients {
		if c := &s.Clients[i]; c.Role == workload.RoleProducer || c.Role == workload.RoleExactly {
			c.Records = min(c.Records, 3)
			c.Bytes = min(c.Bytes, 40)
		}
	}
}

// planSurges schedules two surges, with time between them to gather the leaders again.
func (r *run) planSurges() {
	b := r.set.Cluster.Balance
	if b == nil || b.GatherBelow == 0 {
		return
	}
	surge := workload.StartSurge(r.crowd, "surge", b.Interval)
	r.gathering.surge = surge
	for _, tenths := range []time.Duration{2, 8} {
		at := r.set.Duration * tenths / 10
		r.w.After(host.Time(at), func() { surge.Rate = farAbove * float64(b.GatherBelow) })
		r.w.After(host.Time(at+r.set.Duration/10), func() { surge.Rate = 0 })
	}
	r.countCrossings()
}

// countCrossings counts, until the faults end, how often the leaders come together and part among several brokers.
func (r *run) countCrossings() {
	if r.calm || r.closing {
		return
	}
	g := &r.gathering
	r.newest(func(s *metadata.State) {
		if len(s.Seats()) < 2 {
			return
		}
		leaders := unpinnedLeaders(s, "")
		switch gathered := len(leaders) == 1; {
		case gathered && g.wasSpread:
			r.work.Add(workload.WorkGathered, 1)
		case len(leaders) > 1 && g.wasGathered && g.surge.Rate > 0:
			r.work.Add(workload.WorkSpread, 1)
		}
		g.wasGathered = len(leaders) == 1
		g.wasSpread = len(leaders) > 1
	})
	r.w.After(host.Time(r.set.Cluster.Balance.Interval), r.countCrossings)
}

// unpinnedLeaders returns the brokers that lead a topic's movable partitions, or those of all topics if it is "".
func unpinnedLeaders(s *metadata.State, topic string) (leaders []int32) {
	for _, stream := range s.StreamIDs() {
		p, _ := s.PartitionOf(stream)
		_, pinned := s.Pin(stream)
		counts := p.Owned && !p.Holed && !p.Deleting && !pinned && (topic == "" || s.TopicName(p.Topic) == topic)
		if counts && !slices.Contains(leaders, p.Owner) {
			leaders = append(leaders, p.Owner)
		}
	}
	return leaders
}

// mayBeHome reports whether the node's broker is one on which leaders may be gathered.
func (n *node) mayBeHome() bool { return n.isFixedBroker() && !n.Spot && !n.gone }

// gathers reports whether the idle cluster must have its leaders on one broker.
func (r *run) gathers() bool {
	b := r.set.Cluster.Balance
	return b != nil && b.GatherBelow > 0 && slices.ContainsFunc(r.nodes, (*node).mayBeHome)
}

func (r *run) isGathered(s *metadata.State) bool {
	leaders := unpinnedLeaders(s, "")
	leadsAll := func(n *node) bool { return n.mayBeHome() && slices.Equal(leaders, []int32{n.ID}) }
	return slices.ContainsFunc(r.nodes, leadsAll)
}

// checkGathering runs liveness:Gathering, once, in a cluster that is otherwise at rest.
func (r *run) checkGathering() error {
	b := r.set.Cluster.Balance
	var applies bool
	r.newest(func(s *metadata.State) { applies = r.gathers() && len(s.Seats()) > 1 })
	if !applies {
		return nil
	}
	if err := r.awaitPlacement(gatherWithin, "an idle cluster has not gathered its leaders", r.isGathered); err != nil {
		return err
	}
	surge := workload.StartSurge(r.crowd, "surge-healed", b.Interval)
	if err := r.swingLoad(surge); err != nil {
		return err
	}
	surge.Rate = farAbove * float64(b.GatherBelow)
	isSpread := func(s *metadata.State) bool { return len(unpinnedLeaders(s, surge.Topic)) > 1 }
	if err := r.awaitPlacement(spreadWithin, "a busy cluster has not spread its leaders", isSpread); err != nil {
		return err
	}
	if err := surge.Stop(); err != nil {
		return err
	}
	r.work.Add(workload.WorkGatheringChecks, 1)
	return r.awaitPlacement(gatherWithin, "the leaders are not gathered again after a surge", r.isGathered)
}

// swingLoad requires that the leaders stay gathered while the load crosses the threshold both ways.
func (r *run) swingLoad(surge *workload.Surge) error {
	b := r.set.Cluster.Balance
	for _, load := range []float64{0, justAbove, justBelow, justAbove} {
		surge.Rate = load * float64(b.GatherBelow)
		for range swingPolls {
			gathered, err := r.afterPoll(r.isGathered)
			if err != nil {
				return err
			}
			if !gathered {
				return r.blameGathering("a partition has another leader at %.2f times the threshold", load)
			}
		}
	}
	return nil
}

func (r *run) awaitPlacement(polls int, failure string, holds func(*metadata.State) bool) error {
	for range polls {
		if done, err := r.afterPoll(holds); done || err != nil {
			return err
		}
	}
	return r.blameGathering("%s within %d load polls", failure, polls)
}

// afterPoll lets one load interval pass, and then tests the metadata.
func (r *run) afterPoll(test func(*metadata.State) bool) (holds bool, err error) {
	err = r.w.RunUntil(r.w.Now().Add(r.set.Cluster.Balance.Interval))
	r.newest(func(s *metadata.State) { holds = test(s) })
	return holds, err
}

func (r *run) blameGathering(format string, args ...any) error {
	return r.explained(workload.Blame(oracleGathering, format, args...))
}
