package cluster

import (
	"cmp"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/weirmq/weir/fault"
	real "github.com/weirmq/weir/node"
	"github.com/weirmq/weir/sim/internal/zonalstores"
	"github.com/weirmq/weir/sim/workload"
)

const (
	coreDuration   = 40 * time.Second
	corePartitions = 6
	// coreLease is half the default, so that a run has time for twice as many failovers.
	coreLease = 1500 * time.Millisecond
	// The mean times between two events of brokers, and between two moves.
	coreEventGap = time.Second
	coreMoveGap  = 200 * time.Millisecond
)

// RunCore runs one core seed: see DrawCore.
func RunCore(o workload.Options) *workload.Result { return newRun(o, o.Plan(DrawCore), false).whole() }

// DrawCore returns the settings of a core seed. It has only the clients of the log, of groups and of transactions, and
// its brokers upload as late as in production. So most of its many moves, kills, pauses, notices and silent losses
// meet records that are only in a WAL.
func DrawCore(seed uint64) workload.Settings {
	s := workload.Load(workload.Stream(seed, "load", 0))
	s.Core = true
	s.Duration = coreDuration
	s.Partitions = corePartitions
	s.Node.UploadAge = real.Default(s.Node.Memory).UploadAge
	s.Node.UploadBytes = s.Node.WALCapacity / 4
	s.DrawCommitPolicy(seed)
	drawCoreClients(workload.Stream(seed, "core clients", 0), &s)
	s.Cluster = drawCoreCluster(workload.Stream(seed, "core cluster", 0))
	s.DrawHungPuts(seed)
	s.DrawWALStore(seed)
	s.DrawZonalStores(seed)
	s.DrawRates(workload.Stream(seed, "rates", 0))
	s.Rates = slices.DeleteFunc(s.Rates, func(f workload.FaultRate) bool { return f.Kind == fault.Usurp })
	s.DrawStoreContent(seed)
	s.DrawCallFaults(seed)
	s.DrawShortTimers(seed)
	drawBrokerEvents(workload.Stream(seed, "core events", 0), s.Cluster)
	drawSteadyMoves(workload.Stream(seed, "core moves", 0), &s)
	slices.SortStableFunc(s.Cluster.Strikes, func(a, b workload.Strike) int { return cmp.Compare(a.At, b.At) })
	return s
}

// drawCoreClients keeps records small, so that their age starts an upload before their size does.
func drawCoreClients(rng *rand.Rand, s *workload.Settings) {
	s.Clients = slices.DeleteFunc(s.Clients, func(c workload.Client) bool { return c.Role == workload.RoleAdmin })
	for i := range s.Clients {
		c := &s.Clients[i]
		c.Records = min(c.Records, 3)
		c.Bytes = min(c.Bytes, 300)
		c.Think = 400 * time.Millisecond
		if c.Role == workload.RoleProducer || c.Role == workload.RoleExactly {
			c.Think = 100 * time.Millisecond
			c.Hasty = 3 // a producer that waits for a lost broker writes to no other
			// No leader knows the sequence of a new producer, so its first batches are the easiest to reorder.
			c.Restless = c.Role == workload.RoleExactly && rng.IntN(2) == 0
		}
	}
	s.DrawTransactions(rng)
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
		c.Cloud.Attach = min(c.Cloud.Attach, 200*time.Millisecond)
		c.Cloud.Detach = min(c.Cloud.Detach, 300*time.Millisecond)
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

// drawBrokerEvents names no node, so each event hits whichever broker then leads its partition.
func drawBrokerEvents(rng *rand.Rand, c *workload.ClusterSettings) {
	for _, at := range steadily(rng, coreEventGap) {
		x := workload.Strike{At: at, Partition: rng.Int32N(corePartitions), After: rng.IntN(2) == 0}
		x.Back = pick(rng, workload.Between(rng, 10*time.Millisecond, time.Second), 2*coreLease)
		switch n := rng.IntN(20); {
		case n < 11:
			x.Kind = workload.StrikeKill
			x.Calls = rng.Uint64N(30)
		case n < 16:
			x.Kind = workload.StrikeNotice
			x.Grace = workload.Between(rng, 20*time.Millisecond, 2*time.Second)
		case n < 18:
			x.Kind = workload.StrikeVanish
			x.Back = 2 * coreLease
		default:
			x.Kind = workload.StrikeZombie
			x.Grace = coreLease + time.Duration(rng.Int64N(int64(coreLease)))
			x.Still = rng.IntN(3) == 0
			// Only the first of these points comes on an object WAL.
			x.Where = pick(rng, workload.BeforeWrite, workload.BeforeWrite, workload.BeforeSync, workload.BeforeFence)
		}
		c.Strikes = append(c.Strikes, x)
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
			x.Topic = pick(rng, workload.PaymentsTopic, workload.BalancesTopic, "__transaction_state", "__consumer_offsets")
			x.Partition = rng.Int32N(1 << 10)
		}
		c.Strikes = append(c.Strikes, x)
	}
}
