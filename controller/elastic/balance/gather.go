package balance

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/weirmq/weir/controller/elastic/load"
	"github.com/weirmq/weir/controller/elastic/machine"
	"github.com/weirmq/weir/internal/host"
)

// The limits below which leaders are gathered, besides Config.GatherBelow.
const (
	gatherTargetShare  = machine.GatherTargetShare
	gatherMachineShare = 1.0 / 3 // of the broker's cores, client memory and request rate
	gatherLimitUse     = 0.5     // of any limit that holds for each broker
	gatherPartitions   = machine.GatherPartitions
	// spreadFactor is the multiple of any limit above which the leaders are spread again.
	spreadFactor = 1.5
	// surgePollMin is the shortest poll whose own rates count. In a shorter one, a single commit looks like a surge.
	surgePollMin = 2 * time.Second
)

// The polls in a row for which the load must be light. The wait doubles each time that the leaders are spread, and is
// reset once they have stayed gathered for gatherDelayMax.
const gatherDelayMin, gatherDelayMax = 12, 192

// gatherer keeps all leaders on one broker, their home, while the cluster is lightly loaded. A broker that leads
// nothing writes no WAL objects.
//
// It stores nothing. The home is the broker that leads the most partitions already, and leaders that are all on one
// broker count as gathered. So a new controller leader, or a broker that returns after a restart, causes no moves.
type gatherer struct {
	below  float64 // Config.GatherBelow; 0 = off
	target float64

	gathered bool
	home     int32 // while gathered
	polls    int   // in a row with a light load, or since the leaders were gathered
	delay    int   // the polls that gathering waits for

	previous   []measure // of the last poll; nil if that was not seen
	previousAt host.Time
}

// measure is an amount that the home would have to bear, and the limit below which it is light.
type measure struct {
	what          string
	amount, limit float64
	recent        float64 // over the last poll interval, if amount is a smoothed rate
}

func (m measure) share() float64 {
	if m.limit <= 0 { // the broker does not report it
		return 0
	}
	return m.amount / m.limit
}

// watches reports whether the gatherer must see a view, even if little has changed since the last one.
func (g *gatherer) watches(view *load.Cluster) bool {
	return g.gathered || g.below > 0 && view.Count() <= spreadFactor*gatherPartitions
}

// interrupt restarts the wait. A failover or a stall holds clients back, so a busy cluster may look light.
func (g *gatherer) interrupt() {
	g.previous = nil
	if !g.gathered {
		g.polls = 0
	}
}

// decide takes a view with the brokers that can take partitions. If the leaders are to be spread, it returns false, and
// the decision's state says why.
func (g *gatherer) decide(view *load.Cluster, brokers []*load.Broker) (_ Decision, decided bool) {
	if g.below == 0 {
		return Decision{}, false
	}
	if !g.watches(view) {
		return g.spread("the partition count is too high for one broker")
	}
	free := slices.DeleteFunc(slices.Clone(view.All()), func(p load.Partition) bool { return isPinned(view, &p) })
	home := chooseHome(free, brokers)
	if home == nil {
		return g.spread("no fixed on-demand broker is available")
	}
	heaviest := g.heaviest(view, home)
	tooHigh := fmt.Sprintf("%s is too high for broker %d alone", heaviest.what, home.ID)
	isAway := func(p load.Partition) bool { return p.Broker != home.ID }
	switch {
	case home.Backlogged:
		return g.spread(fmt.Sprintf("broker %d has a backlog of uploads", home.ID))
	case heaviest.share() > spreadFactor:
		return g.spread(tooHigh)
	case g.gathered:
	case !slices.ContainsFunc(free, isAway), heaviest.share() < 1 && g.polls+1 >= g.delay:
		g.gathered = true
		g.polls = 0
	case heaviest.share() >= 1:
		return g.spread(tooHigh)
	default:
		g.polls++
		state := fmt.Sprintf("leaders are gathered if the load stays light for %d more polls", g.delay-g.polls)
		// Evening out what is about to be gathered is wasted, but pins and coordinators must not wait for a long delay.
		return Decision{State: state}, g.delay == gatherDelayMin
	}
	g.home = home.ID
	g.polls++
	if g.polls == gatherDelayMax {
		g.delay = gatherDelayMin
	}
	return g.gather(view, brokers), true
}

// spread leaves the placement to the rest of the balancer.
func (g *gatherer) spread(why string) (_ Decision, decided bool) {
	if g.gathered {
		g.delay = min(2*g.delay, gatherDelayMax)
	}
	g.gathered = false
	g.polls = 0
	return Decision{State: "leaders are not gathered, because " + why}, false
}

// chooseHome returns the broker that leads the most of the partitions, among those that are expected to stay, or nil.
func chooseHome(partitions []load.Partition, brokers []*load.Broker) *load.Broker {
	stable := slices.DeleteFunc(slices.Clone(brokers), func(b *load.Broker) bool { return !b.Fixed || !b.OnDemand })
	if len(stable) == 0 {
		return nil
	}
	led := map[int32]int{}
	for i := range partitions {
		led[partitions[i].Broker]++
	}
	return slices.MaxFunc(stable, func(a, b *load.Broker) int { return cmp.Compare(led[a.ID], led[b.ID]) })
}

// heaviest returns the measure that is nearest to its limit, or furthest above it. Each is a sum over the cluster, so
// that moving the leaders hardly changes it.
func (g *gatherer) heaviest(view *load.Cluster, home *load.Broker) measure {
	measures := g.measures(view, home)
	previous := g.previous
	if view.At.Sub(g.previousAt) < surgePollMin {
		previous = nil
	}
	g.previous, g.previousAt = slices.Clone(measures), view.At
	// Smoothing would hide a surge for eight polls. A single poll is too little, because producers send in bursts, so
	// the one before it must not have been light.
	for i, before := range previous {
		m := &measures[i]
		if before.recent > m.limit && m.recent > spreadFactor*m.limit {
			m.amount = max(m.amount, m.recent)
		}
	}
	return slices.MaxFunc(measures, func(a, b measure) int { return cmp.Compare(a.share(), b.share()) })
}

func (g *gatherer) measures(view *load.Cluster, home *load.Broker) []measure {
	var rates, recent load.Rates
	for i := range view.Partitions {
		rates = rates.Add(view.Partitions[i].Rates)
		recent = recent.Add(view.Partitions[i].Recent)
	}
	var all load.Machine
	for _, b := range view.Brokers {
		m := view.Machines[b.ID]
		all.BusyCores += m.BusyCores
		all.RecentCores += m.RecentCores
		all.Memory += m.Memory
		all.LimitUse += m.LimitUse
	}
	own, clients := view.Machines[home.ID], view.Clients[home.ID]
	return []measure{
		{what: "the produce rate", amount: rates.In, recent: recent.In, limit: g.below},
		{
			what: "egress", amount: home.Egress(rates) + clients.Egress, recent: home.Egress(recent) + clients.Recent,
			limit: gatherTargetShare * g.target * home.Capacity,
		},
		{
			what: "the request rate", amount: rates.Requests, recent: recent.Requests,
			limit: gatherMachineShare * requestCapacity,
		},
		{what: "CPU use", amount: all.BusyCores, recent: all.RecentCores, limit: gatherMachineShare * own.Cores},
		{what: "client memory", amount: all.Memory, limit: gatherMachineShare * own.MemoryLimit},
		{what: "the use of a limit on connections, sessions, groups or rates", amount: all.LimitUse, limit: gatherLimitUse},
		{what: "the partition count", amount: float64(view.Count()), limit: gatherPartitions},
	}
}

// gather moves each partition to the home, or to the broker that it is pinned to.
func (g *gatherer) gather(view *load.Cluster, brokers []*load.Broker) Decision {
	takesPart := func(id int32) bool {
		return slices.ContainsFunc(brokers, func(b *load.Broker) bool { return b.ID == id })
	}
	var moves []Move
	for _, p := range view.All() {
		move := Move{Partition: p, To: g.home, Reason: "light load: one broker leads all partitions and writes one WAL"}
		if isPinned(view, &p) {
			move.To = p.PinnedTo
			move.Reason = pinReason(p.PinnedTo)
		}
		if p.Movable && p.Broker != move.To && takesPart(p.Broker) && takesPart(move.To) {
			moves = append(moves, move)
		}
	}
	if len(moves) > 0 {
		return Decision{Moves: moves, State: fmt.Sprintf("gathering leaders on broker %d", g.home)}
	}
	return Decision{State: fmt.Sprintf("leaders are gathered on broker %d (--gather-leaders-below)", g.home)}
}

// vacancy is the room that the home has for new partitions.
type vacancy struct {
	term       uint64
	broker     int32
	partitions int
}

// vacancy returns nil unless the leaders are gathered.
func (g *gatherer) vacancy(view *load.Cluster, term uint64) *vacancy {
	if !g.gathered {
		return nil
	}
	return &vacancy{term: term, broker: g.home, partitions: spreadFactor*gatherPartitions - view.Count()}
}
