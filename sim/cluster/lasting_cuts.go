package cluster

import (
	"math/rand/v2"
	"slices"
	"strings"

	"github.com/weirmq/weir/sim/workload"
)

// drawLasting ends many runs with faults that never heal. The drills need a healed cluster, so a run has either.
func drawLasting(rng *rand.Rand, s *workload.Settings) {
	brokers := names(s.Cluster, func(n *workload.ClusterNode) bool { return n.Broker })
	if len(brokers) < 2 || s.Mistakes.RestoreAt > 0 && rng.IntN(2) == 0 || s.Loss != nil && rng.IntN(3) == 0 {
		return
	}
	s.Cluster.Lasting = rng.Uint64() | 1
	s.Cluster.Firewall = workload.Stream(s.Cluster.Lasting, "firewall", 0).IntN(6) == 0
	s.Cluster.StoreCut = workload.Stream(s.Cluster.Lasting, "store cut", 0).IntN(6) == 0
	s.Mistakes.CopyAt, s.Mistakes.RestoreAt, s.Loss = 0, 0, nil
}

// cut is one direction of a link between two machines, or between a machine and the store.
type cut struct{ from, to string }

func (c cut) sender() string   { return c.from }
func (c cut) receiver() string { return c.to }
func (c cut) String() string   { return c.from + ">" + c.to }

// lastingCuts are faults that never heal. They spare the links within the core, and those of all clients.
type lastingCuts struct {
	core    []*node // a majority of the controllers and at least one broker; all of them reach the store
	outside []*node
	leader  *node   // of the controllers, before the cuts
	voters  []*node // that run
	quorum  int
	cuts    []cut
	walled  []*node // that no other node can connect to
}

// drawCore divides the running nodes. It leaves nobody outside if the cluster cannot spare a node.
func (r *run) drawCore(rng *rand.Rand) (l lastingCuts) {
	leader := r.leading()
	if len(leader) == 0 {
		return l
	}
	l.leader = r.named(leader[0])
	var voters []uint64
	for _, m := range l.leader.up.Controller().Members() {
		if m.Voter {
			voters = append(voters, m.ID)
		}
	}
	l.quorum = len(voters)/2 + 1
	votesNeeded, brokerNeeded := l.quorum, true
	running := slices.DeleteFunc(slices.Clone(r.nodes), func(n *node) bool { return n.gone || n.up == nil })
	rng.Shuffle(len(running), func(i, j int) { running[i], running[j] = running[j], running[i] })
	for _, n := range running {
		votes := n.Controller && slices.Contains(voters, n.up.Controller().Member())
		if votes {
			l.voters = append(l.voters, n)
		}
		stays := n.Broker && n.instance == nil // the autoscaler may terminate an instance
		needed := votes && votesNeeded > 0 || stays && brokerNeeded
		if !needed && rng.IntN(4) > 0 {
			l.outside = append(l.outside, n)
			continue
		}
		l.core = append(l.core, n)
		brokerNeeded = brokerNeeded && !stays
		if votes {
			votesNeeded--
		}
	}
	if votesNeeded > 0 || brokerNeeded {
		return lastingCuts{}
	}
	return l
}

// strandsBroker reports whether the cuts can touch a broker's clients.
func (l *lastingCuts) strandsBroker() bool {
	return slices.ContainsFunc(l.outside, func(n *node) bool { return n.Broker })
}

// drawCuts fails one link, or gives each node outside the core a fault of its own.
func (l *lastingCuts) drawCuts(rng *rand.Rand) {
	all := slices.Concat(l.core, l.outside)
	others := func(n *node) []*node {
		return slices.DeleteFunc(slices.Clone(all), func(x *node) bool { return x == n })
	}
	if rng.IntN(2) == 0 {
		n := pick(rng, l.preferFollowingBrokers(rng, l.outside)...)
		l.add(rng.IntN(3), n.Name, pick(rng, l.preferFollowingBrokers(rng, others(n))...).Name)
		return
	}
	for _, n := range l.outside {
		partial, directions := rng.IntN(3) == 0, rng.IntN(3)
		for _, other := range others(n) {
			if !partial {
				l.add(directions, n.Name, other.Name)
			} else if rng.IntN(2) == 0 {
				l.add(rng.IntN(3), n.Name, other.Name)
			}
		}
		if rng.IntN(5) == 0 {
			l.add(directions, n.Name, workload.StoreSide)
		}
	}
}

// drawStoreCut takes the store from a broker that keeps its other links. With one of those cut as well, the broker
// would mostly be fenced before it has to give up its lease by itself (rule 54).
func (l *lastingCuts) drawStoreCut(rng *rand.Rand) {
	n := pick(rng, brokersOf(l.outside)...)
	l.add(rng.IntN(3), n.Name, workload.StoreSide)
}

// preferFollowingBrokers mostly keeps only the brokers that do not lead the controllers. A failed link between two of
// them causes no election and no fencing, so nothing repairs it as a side effect.
func (l *lastingCuts) preferFollowingBrokers(rng *rand.Rand, nodes []*node) []*node {
	brokers := slices.DeleteFunc(slices.Clone(nodes), func(n *node) bool { return !n.Broker || n == l.leader })
	if len(brokers) == 0 || rng.IntN(4) == 0 {
		return nodes
	}
	return brokers
}

// expel cuts a node from all others, if that leaves a core. It reports whether it has.
func (l *lastingCuts) expel(expelled *node) bool {
	var core, outside []*node
	votes, hasBroker := 0, false
	nodes := slices.Concat(l.voters, slices.DeleteFunc(slices.Concat(l.core, l.outside), func(n *node) bool {
		return slices.Contains(l.voters, n)
	}))
	for _, n := range nodes {
		severed := slices.ContainsFunc(core, func(c *node) bool {
			return slices.Contains(l.cuts, cut{n.Name, c.Name}) || slices.Contains(l.cuts, cut{c.Name, n.Name})
		})
		if n == expelled || severed || l.losesStore(n) || !n.steady() {
			outside = append(outside, n)
			continue
		}
		core = append(core, n)
		hasBroker = hasBroker || n.Broker && n.instance == nil
		if slices.Contains(l.voters, n) {
			votes++
		}
	}
	if votes < l.quorum || !hasBroker {
		return false
	}
	l.core, l.outside = core, outside
	l.isolate(expelled, nodes)
	return true
}

// isolate cuts both directions between a node and each of some others.
func (l *lastingCuts) isolate(n *node, others []*node) {
	for _, other := range others {
		if other != n {
			l.cuts = append(l.cuts, cut{n.Name, other.Name}, cut{other.Name, n.Name})
		}
	}
}

// add cuts a link from a to b (directions is 0), from b to a (1), or both ways (2).
func (l *lastingCuts) add(directions int, a, b string) {
	if directions != 1 {
		l.cuts = append(l.cuts, cut{a, b})
	}
	if directions != 0 {
		l.cuts = append(l.cuts, cut{b, a})
	}
}

func (l *lastingCuts) losesStore(n *node) bool {
	return slices.Contains(l.cuts, cut{n.Name, workload.StoreSide}) ||
		slices.Contains(l.cuts, cut{workload.StoreSide, n.Name})
}

func (l *lastingCuts) String() string {
	var core, cuts []string
	for _, n := range l.core {
		core = append(core, n.Name)
	}
	for _, c := range l.cuts {
		cuts = append(cuts, c.String())
	}
	for _, n := range l.walled {
		cuts = append(cuts, "dials>"+n.Name)
	}
	return "the core is " + strings.Join(core, " ") + "; the lasting cuts are " + strings.Join(cuts, " ")
}
