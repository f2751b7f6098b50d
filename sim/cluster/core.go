package cluster

import (
	"cmp"
	"math/rand/v2"
	"slices"
	"time"

	real "github.com/weirmq/weir/broker/node"
	"github.com/weirmq/weir/fault"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/sim/internal/zonalstores"
	"github.com/weirmq/weir/sim/workload"
)

const (
	coreDuration   = 58 * time.Second
	corePartitions = 6
	// coreLease is half the default, so that a run has time for twice as many failovers.
	coreLease = 1500 * time.Millisecond
	// The mean times between two events of brokers, between two moves, and between two lags of metadata.
	coreEventGap = time.Second
	coreMoveGap  = 200 * time.Millisecond
	coreLagGap   = 2 * time.Second
	// coreCalmMoves lets a request that a move has forgotten time out before the faults resume.
	coreCalmMoves = 5 * time.Second

	offsetsTopic      = "__consumer_offsets"
	transactionsTopic = "__transaction_state"
)

// RunCore runs one core seed: see DrawCore.
func RunCore(o workload.Options) *workload.Result { return newRun(o, o.Plan(DrawCore), false).whole() }

// DrawCore returns the settings of a core seed. It has only the clients of the log, of groups and of transactions, and
// its brokers upload as late as in production. So most of its many moves, kills, pauses, notices and silent losses
// meet records that are only in a WAL. Storms of faults alternate with calm periods, in which service is judged.
func DrawCore(seed uint64) workload.Settings {
	s := workload.Load(workload.Stream(seed, "load", 0))
	s.Core = true
	s.Duration = coreDuration
	s.Partitions = corePartitions
	s.Node.UploadAge = real.Default(s.Node.Memory).UploadAge
	s.Node.UploadBytes = s.Node.WALCapacity / 4
	s.DrawMerge(seed)
	s.DrawMetaGrowth(seed)
	s.DrawCommitPolicy(seed)
	s.Cluster = drawCoreCluster(workload.Stream(seed, "core cluster", 0))
	if rng := workload.Stream(seed, "routing", 0); rng.IntN(3) == 0 {
		drawRouting(rng, &s)
		drawRelayFaults(rng, &s)
	}
	drawCoreRot(workload.Stream(seed, "core rot", 0), &s)
	drawCoreLoad(workload.Stream(seed, "core clients", 0), &s)
	s.DrawCoreClients(seed)
	s.Calms = coreCalms(&s)
	s.DrawHungPuts(seed)
	s.DrawWALStore(seed)
	s.DrawZonalStores(seed)
	s.DrawRates(workload.Stream(seed, "rates", 0))
	s.Rates = slices.DeleteFunc(s.Rates, func(f workload.FaultRate) bool { return f.Kind == fault.Usurp })
	s.DrawStoreContent(seed)
	s.DrawCallFaults(seed)
	s.DrawHeldRequests(seed)
	s.DrawDepartures(seed)
	s.DrawShortTimers(seed)
	s.DrawCoreAims(workload.Stream(seed, "core aims", 0))
	drawCoreCuts(workload.Stream(seed, "core cuts", 0), &s)
	drawBrokerEvents(workload.Stream(seed, "core events", 0), s.Cluster)
	drawCoordinatorPauses(workload.Stream(seed, "core coordinators", 0), &s)
	drawRefusals(workload.Stream(seed, "core refusals", 0), s.Cluster)
	drawSteadyMoves(workload.Stream(seed, "core moves", 0), &s)
	keepStrikesInStorms(&s)
	slices.SortStableFunc(s.Cluster.Strikes, func(a, b workload.Strike) int { return cmp.Compare(a.At, b.At) })
	return s
}

// coreCalms returns the calm periods. The last one ends with the run.
func coreCalms(s *workload.Settings) []workload.Calm {
	const second = time.Second
	switch {
	case s.Cluster.Routing != nil: // brokers take 20 s to rebalance routes and to recall direct connections
		return []workload.Calm{{At: 23 * second, Settle: 30 * second}}
	case slices.ContainsFunc(s.Clients, func(c workload.Client) bool { return c.Role == workload.RoleConsumer }):
		// A new coordinator waits 6 s for a classic member that is gone.
		return []workload.Calm{
			{At: 10 * second, Settle: 14 * second, Moves: coreCalmMoves}, {At: 39 * second, Settle: 14 * second},
		}
	}
	return []workload.Calm{
		{At: 16 * second, Settle: 8 * second, Moves: coreCalmMoves}, {At: 45 * second, Settle: 8 * second},
	}
}

// drawCoreLoad keeps most records small, so that their age starts an upload before their size does.
func drawCoreLoad(rng *rand.Rand, s *workload.Settings) {
	s.IdlePartitions = pick[int32](rng, 0, 2)
	if slices.ContainsFunc(s.Cluster.Strikes, func(x workload.Strike) bool { return x.Kind == workload.StrikeRot }) {
		// A topic with lost records cannot be deleted before the operator has accepted that loss.
		s.Clients = slices.DeleteFunc(s.Clients, func(c workload.Client) bool { return c.Role == workload.RoleAdmin })
	}
	for i := range s.Clients {
		c := &s.Clients[i]
		c.Records = min(c.Records, 3)
		c.Bytes = min(c.Bytes, 300)
		c.Think = 500 * time.Millisecond
		if c.Role == workload.RoleAdmin {
			c.Think = 200 * time.Millisecond
		}
		if c.Role == workload.RoleProducer || c.Role == workload.RoleExactly {
			c.Think = 150 * time.Millisecond
			c.Hasty = 3 // a producer that waits for a lost broker writes to no other
			// No leader knows the sequence of a new producer, so its first batches are the easiest to reorder.
			c.Restless = c.Role == workload.RoleExactly && rng.IntN(2) == 0
		}
	}
	if rng.IntN(2) == 0 { // a batch that is larger than a slab is split into several WAL entries
		s.Clients[0].Large = s.Node.SlabBytes * 9 / 8
		s.Node.WALCapacity = max(s.Node.WALCapacity, int64(6*s.Node.SlabBytes))
		s.Node.Memory = max(s.Node.Memory, int64(24*s.Node.SlabBytes)) // brokers refuse what their cache cannot hold
	}
}

// drawCoreRot corrupts a WAL in the last storm of one run in six. The strike is repeated, because a broker may have
// nothing to corrupt.
func drawCoreRot(rng *rand.Rand, s *workload.Settings) {
	if rng.IntN(6) > 0 {
		return
	}
	calms := coreCalms(s)
	for _, before := range []time.Duration{9 * time.Second, 5 * time.Second} {
		s.Cluster.Strikes = append(s.Cluster.Strikes, workload.Strike{
			At: calms[len(calms)-1].At - before, Kind: workload.StrikeRot, Partition: rng.Int32N(corePartitions),
			Pick: rng.Uint64(), Back: pick(rng, 10*time.Millisecond, 2*coreLease),
		})
	}
}

// drawCoreCuts adds cuts and wrong clocks to two runs in three. It also has a broker hear nothing from the controllers
// for less than its lease, so that it serves from metadata that lags.
func drawCoreCuts(rng *rand.Rand, s *workload.Settings) {
	if rng.IntN(3) == 0 {
		return
	}
	// A step of the clock never ends, and would be a fault in every later calm period.
	s.Nemesis = slices.DeleteFunc(drawNemesis(rng, s), func(x fault.Step) bool { return x.Kind == fault.ClockStep })
	brokers := names(s.Cluster, func(n *workload.ClusterNode) bool { return n.Broker })
	for _, at := range steadily(rng, coreLagGap) {
		lag := workload.Between(rng, coreLease/8, coreLease/2)
		s.Nemesis = append(s.Nemesis, s.Cluster.LagSteps(pick(rng, brokers...), host.Time(at), lag)...)
	}
	drawSides(rng, s)
	drawSplits(rng, s)
	slices.SortStableFunc(s.Nemesis, func(a, b fault.Step) int { return cmp.Compare(a.At, b.At) })
}

// drawCoreCluster draws five brokers in three zones, of which three are also the controllers in a third of the runs.
// Their WALs are on shared volumes, on cloud volumes, in objects, or mixed.
func drawCoreCluster(rng *rand.Rand) *workload.ClusterSettings {
	const brokers = 5
	c := &workload.ClusterSettings{Lease: coreLease, Hints: rng.IntN(2) == 0}
	combined := rng.IntN(3) == 0
	if !combined {
		c.Nodes = append(c.Nodes, workload.ClusterNode{Name: name(0), ID: 1, Controller: true})
	}
	objectWALs := pick(rng, 0, 0, 2, brokers, brokers)
	for i := range brokers {
		index := int32(len(c.Nodes))
		c.Nodes = append(c.Nodes, workload.ClusterNode{
			Name: name(index), ID: index + 1, Rack: zonalstores.Zone(i % 3),
			Broker: true, Controller: combined && i < 3, ObjectWAL: i < objectWALs,
		})
	}
	drawCloud(rng, c)
	if c.Cloud != nil { // with the slowest provider, the brokers would die faster than they start
		c.Cloud.Attach = min(c.Cloud.Attach, 100*time.Millisecond)
		c.Cloud.Detach = min(c.Cloud.Detach, 150*time.Millisecond)
	}
	return c
}

// steadily returns the instants of a run at which something happens, a mean gap apart.
func steadily(rng *rand.Rand, gap time.Duration) (instants []time.Duration) {
	for at := gap; at < coreDuration; at += time.Duration(rng.Int64N(int64(2 * gap))) {
		instants = append(instants, at)
	}
	return instants
}

// drawBrokerEvents names no node, so each event hits whichever broker then leads its partition. In three runs of four
// they come as fast as the cluster recovers. In the others they pile up.
func drawBrokerEvents(rng *rand.Rand, c *workload.ClusterSettings) {
	gap := coreEventGap
	c.Pace = pick(rng, 0, 10, 20, 40)
	if c.Pace > 0 {
		gap /= 3
	}
	for _, at := range steadily(rng, gap) {
		x := workload.Strike{At: at, Partition: rng.Int32N(corePartitions), After: rng.IntN(2) == 0}
		x.Back = pick(rng, workload.Between(rng, 10*time.Millisecond, time.Second), 2*coreLease)
		switch n := rng.IntN(20); {
		case n < 9:
			x.Kind = workload.StrikeKill
			x.Calls = rng.Uint64N(30)
		case n < 14:
			x.Kind = workload.StrikeNotice
			x.Grace = workload.Between(rng, 20*time.Millisecond, 2*time.Second)
		case n < 16:
			x.Kind = workload.StrikeVanish
			x.Back = 2 * coreLease
		default:
			x.Kind = workload.StrikeZombie
			// Most pauses outlast the failover, so that the broker wakes with state that clients know to be old.
			x.Grace = coreLease + time.Duration(rng.Int64N(int64(3*coreLease)))
			x.Still = rng.IntN(2) == 0
			x.Where = pick(rng, workload.BeforeWrite, workload.BeforeWrite, workload.BeforeSync, workload.BeforeFence)
			if slices.ContainsFunc(c.Nodes, func(n workload.ClusterNode) bool { return n.ObjectWAL }) {
				x.Where = workload.BeforeWrite // the other points never come on an object WAL
			}
		}
		c.Strikes = append(c.Strikes, x)
	}
}

// drawCoordinatorPauses ends each storm with a pause of a coordinator that outlasts its failover, so that clients go on
// while that broker keeps its old state. Earlier in the storm, it would hold up most of the storm's transactions.
func drawCoordinatorPauses(rng *rand.Rand, s *workload.Settings) {
	const pause = 3 * coreLease
	for _, calm := range s.Calms {
		x := workload.Strike{
			At: calm.At - pause, Kind: workload.StrikeZombie, Where: workload.BeforeWrite,
			Grace: pause, Still: rng.IntN(2) == 0, Topic: offsetsTopic, Partition: workload.GroupPartition(),
		}
		if s.Has(workload.RoleTransactor) && rng.IntN(3) > 0 {
			x.Topic = transactionsTopic
			x.Partition = rng.Int32N(1 << 10)
		}
		s.Cluster.Strikes = append(s.Cluster.Strikes, x)
	}
}

// drawSteadyMoves gives one move in four to a coordinator or a transactional partition.
func drawSteadyMoves(rng *rand.Rand, s *workload.Settings) {
	c := s.Cluster
	brokers := names(c, func(n *workload.ClusterNode) bool { return n.Broker })
	for _, at := range steadily(rng, coreMoveGap) {
		x := workload.Strike{
			At: at, Kind: workload.StrikeMove, Nodes: []string{pick(rng, brokers...)}, Partition: rng.Int32N(corePartitions),
		}
		if rng.IntN(4) == 0 {
			x.Topic = pick(rng, workload.PaymentsTopic, workload.BalancesTopic, transactionsTopic, offsetsTopic)
			x.Partition = rng.Int32N(1 << 10)
		}
		c.Strikes = append(c.Strikes, x)
	}
}

// keepStrikesInStorms drops the strikes that would last into a calm period, and starts each node again before one.
func keepStrikesInStorms(s *workload.Settings) {
	c := s.Cluster
	c.Strikes = slices.DeleteFunc(c.Strikes, func(x workload.Strike) bool {
		if x.Kind == workload.StrikeMove {
			return !s.AllowsMoves(x.At)
		}
		if x.Kind == workload.StrikeZombie { // it is shortened below
			return coreLease >= s.StormLeft(x.At)
		}
		return x.Grace >= s.StormLeft(x.At)
	})
	for i := range c.Strikes {
		x := &c.Strikes[i]
		if x.Kind == workload.StrikeZombie {
			x.Grace = min(x.Grace, s.StormLeft(x.At)-time.Millisecond)
		}
		x.Back = min(x.Back, s.StormLeft(x.At)-x.Grace)
	}
}
