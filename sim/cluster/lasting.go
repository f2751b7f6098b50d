package cluster

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/controller/metadata/metadatapb"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/sim"
	"github.com/weirmq/weir/sim/internal/resident"
	"github.com/weirmq/weir/sim/workload"
)

// With cluster.lasting, the seed chooses a core at the end of the run: a majority of the controllers and at least one
// broker, which reach each other and the store. Two applications of each of five protocols connect, and two that commit
// a Kafka group's offsets. Then other links are cut for good: one link, or some or all of each other node's, in one
// direction or both. Clients keep their links, and half of them need a link that is cut. In a quarter of the runs all
// nodes are first cut from each other, and only the links that stay are healed. If a controller then relays traffic and
// the core can spare it, it is cut off next. With cluster.firewall, in a sixth of these runs, the nodes outside the
// core can still dial out, but no node can connect to them. With cluster.store_cut, in a sixth of the others, one
// broker loses only the store. Disks have no slow syncs in this phase, because each would cost a bare majority its
// leader.
//
// The applications keep a connection that responds, and Kafka's refresh their metadata only when Java and librdkafka
// would. Two checks apply:
//
//   - liveness:Health: Health reports an outage whenever an application has had no new message for the lease and 10 s,
//     plus the second between its messages and the seed's slowest store request.
//   - liveness:Service: No application waits longer than that, plus a volume's attachment, 15 s with a firewall, and a
//     minute for each broker that loses the store. It is exempt if it needs a volume in a rack where the core has no
//     broker.

const (
	// serviceSlack is how much longer than a lease a cut may stall a client.
	serviceSlack = 10 * time.Second
	// storeLossSlack is added for each broker that loses the store: it waits that long for a response before it gives up
	// its lease (rule 54), and its partitions may then go to the next.
	storeLossSlack = time.Minute
	// firewallSlack is added if nobody can connect to a broker: it takes that long to be sure of it (rule 90).
	firewallSlack = 15 * time.Second
	// splitSlack is how much longer than a lease a broker takes to disconnect its clients.
	splitSlack = 7 * time.Second
	// steadyFor is how long service is watched after it must have resumed.
	steadyFor   = 5 * time.Second
	servicePoll = 250 * time.Millisecond

	// coreDraws bounds the search for a core that leaves a broker outside.
	coreDraws = 8

	appsPerProtocol = 2
	residentMachine = "residents"
)

// lastingPhase is the end of a run in which connected clients must be served while cuts never heal.
type lastingPhase struct {
	lastingCuts
	residents
	brokers []*node // that run
	cutAt   host.Time
}

// cutForGood runs the lasting phase, if the run has one and can spare a node.
func (r *run) cutForGood() error {
	if r.set.Cluster.Lasting == 0 {
		return nil
	}
	p := &lastingPhase{residents: residents{r: r, rng: workload.Stream(r.set.Cluster.Lasting, "lasting", 0)}}
	for i := 0; i < coreDraws && !p.strandsBroker(); i++ {
		p.lastingCuts = r.drawCore(p.rng)
	}
	if p.chooseZone() {
		return p.loseZone()
	}
	if len(p.outside) == 0 {
		return nil
	}
	switch {
	case r.set.Cluster.Firewall:
		p.walled = p.outside
	case r.set.Cluster.StoreCut && p.strandsBroker():
		p.drawStoreCut(p.rng)
	default:
		p.drawCuts(p.rng)
	}
	p.brokers = brokersOf(slices.Concat(p.core, p.outside))
	// The core may be a bare majority, where each sync that outlasts an election timeout costs the controllers their
	// leader. A tail can have any number of those in a row, so no bound on service would hold.
	sim.EndSlowSyncs(r.w)
	if err := p.connect(); err != nil {
		return err
	}
	p.moveTopics()
	// In some runs the cuts interrupt those moves.
	if err := r.w.RunUntil(r.w.Now().Add(pick(p.rng, time.Millisecond, 20*time.Millisecond, 2*time.Second))); err != nil {
		return err
	}
	r.cutOff = true
	defer r.w.Machine(residentMachine).Kill()
	if p.rng.IntN(4) == 0 {
		if err := p.splitAll(); err != nil {
			return err
		}
	}
	if err := p.cutAndWatch(); err != nil || len(p.walled) > 0 || !p.loseRelay() {
		return err
	}
	return p.cutAndWatch()
}

// splitAll cuts every node from every other until all brokers have sent their clients away, and then heals the links
// that the lasting cuts spare. No controller could fence anybody meanwhile, so the same epochs must serve again.
func (p *lastingPhase) splitAll() error {
	w, nodes := p.r.w, slices.Concat(p.core, p.outside)
	var split lastingCuts
	for i, n := range nodes {
		split.isolate(n, nodes[:i])
	}
	p.block(split.cuts)
	err := w.RunUntil(w.Now().Add(p.r.set.Cluster.Lease + splitSlack))
	for _, c := range split.cuts {
		if !slices.Contains(p.cuts, c) {
			p.unblock(c)
		}
	}
	return err
}

// loseRelay adds the cuts that isolate a controller which relays for others, if a core is left without it. It prefers
// the one that the aimed applications depend on.
func (p *lastingPhase) loseRelay() bool {
	nodes := slices.Concat(p.core, p.outside)
	for _, n := range append([]*node{p.brokerFor(0, cut.sender)}, nodes...) {
		if n.up == nil {
			continue
		}
		problems := fmt.Sprint(n.up.Health().Problems)
		for _, relay := range nodes {
			if strings.Contains(problems, fmt.Sprintf("(through node %d)", relay.ID)) && p.expel(relay) {
				return true
			}
		}
	}
	return false
}

func (p *lastingPhase) block(cuts []cut) {
	for _, c := range cuts {
		p.r.w.Block(c.from, c.to)
	}
	p.Note("network", fmt.Sprint("cuts ", cuts))
}

func (p *lastingPhase) unblock(c cut) {
	p.r.w.Unblock(c.from, c.to)
}

// raiseFirewalls is repeated, because the autoscaler adds nodes.
func (p *lastingPhase) raiseFirewalls() {
	for _, n := range p.walled {
		for _, other := range p.r.nodes {
			if other != n {
				n.m.DropDials(other.Name)
			}
		}
	}
}

// connect starts the applications on brokers inside and outside the core, and waits until each has been served.
func (p *lastingPhase) connect() error {
	r := p.r
	err := p.start(func(h host.Host, sc *host.Scope) {
		for _, protocol := range resident.Protocols {
			for i := range appsPerProtocol {
				producerAt := p.beside(p.brokerFor(i, cut.sender))
				consumerAt := p.beside(pick(p.rng, p.brokers...))
				name := fmt.Sprint("app-", protocol.Name, i)
				p.apps = append(p.apps, resident.Start(p, h, sc, protocol, name, machinesOf(p.brokers), producerAt, consumerAt))
			}
		}
	})
	if err != nil {
		return err
	}
	return r.routing.awaitLocal()
}

// beside places a client at a broker and, under zone routing, in its zone.
func (p *lastingPhase) beside(n *node) resident.Place {
	at := resident.Place{Broker: slices.Index(p.brokers, n)}
	if p.r.routing != nil {
		at.Zone = n.Rack
	}
	return at
}

// moveTopics spreads the applications' partitions over the brokers.
func (p *lastingPhase) moveTopics() {
	p.r.move(pick(p.rng, p.brokers...), "mqtt", 0)
	for i, a := range p.apps {
		p.r.move(p.brokerFor(i, cut.receiver), a.Name, 0)
	}
}

// brokerFor returns any broker for the nth application. The first of each protocol gets one end of a cut between two
// brokers instead, so that its traffic has to get round that.
func (p *lastingPhase) brokerFor(nth int, end func(cut) string) *node {
	isBroker := func(name string) bool { return slices.Contains(p.brokers, p.r.named(name)) }
	i := slices.IndexFunc(p.cuts, func(c cut) bool { return isBroker(c.from) && isBroker(c.to) })
	if i < 0 || nth%appsPerProtocol > 0 {
		return pick(p.rng, p.brokers...)
	}
	return p.r.named(end(p.cuts[i]))
}

// bound is how long the cuts may stall an application. Health must name the cause of a stall that outlasts healthBound.
func (p *lastingPhase) bound() (bound, healthBound time.Duration) {
	s := p.r.set
	// An application notices service only with its next message. A takeover waits for some store requests.
	healthBound = s.Cluster.Lease + serviceSlack + resident.Pace + s.Store.Latency.Worst
	bound = healthBound
	if cloud := s.Cluster.Cloud; cloud != nil {
		bound += cloud.Detach + cloud.Attach
	}
	for _, n := range p.outside {
		if n.Broker && p.losesStore(n) {
			bound += storeLossSlack
		}
	}
	if len(p.walled) > 0 {
		bound += firewallSlack
	}
	return bound, healthBound
}

// walOutOfReach reports whether a partition that an application needs is on a volume in a rack where the core has no
// broker, while the volume's broker is fenced, has lost the store or is behind a firewall.
func (p *lastingPhase) walOutOfReach(a *resident.App) (found bool) {
	lacksCore := func(rack string) bool {
		return !slices.ContainsFunc(p.core, func(c *node) bool { return c.Broker && c.Rack == rack })
	}
	p.r.newest(func(s *metadata.State) {
		for _, w := range s.WALs() {
			fenced := w.State == metadatapb.WalState_WAL_STATE_RECOVERING && p.r.set.Cluster.Zones &&
				w.Kind == metadatapb.WalKind_WAL_KIND_VOLUME && lacksCore(w.Rack)
			stuck := slices.ContainsFunc(p.outside, func(n *node) bool {
				unfit := p.losesStore(n) || slices.Contains(p.walled, n)
				return w.Held && w.Holder == n.ID && !n.ObjectWAL && unfit && lacksCore(n.Rack)
			})
			if !fenced && !stuck {
				continue
			}
			for _, id := range s.StreamsOn(w.ID) {
				partition, _ := s.PartitionOf(id)
				found = found || a.MayNeed(s.TopicName(partition.Topic))
			}
		}
	})
	return found
}

func (p *lastingPhase) cutAndWatch() error {
	p.block(p.cuts)
	return p.watch()
}

// watch runs the world until every application has been served steadily, or has stalled for a reason that health names.
func (p *lastingPhase) watch() error {
	w := p.r.w
	p.cutAt = w.Now()
	bound, healthBound := p.bound()
	var namedAt host.Time // an outage ends with its cause, and applications then need a moment to return
	moment := serviceSlack
	if len(p.walled) > 0 { // a broker that registers again behind its firewall is a new cause, which takes as long to find
		moment = firewallSlack
	}
	for {
		p.raiseFirewalls()
		if err := w.RunUntil(w.Now().Add(servicePoll)); err != nil {
			return err
		}
		slowest := slices.MinFunc(p.apps, func(a, b *resident.App) int { return int(a.ServedAt - b.ServedAt) })
		stall, age := w.Now().Sub(max(slowest.ServedAt, p.cutAt)), w.Now().Sub(p.cutAt)
		stranded := slices.IndexFunc(p.apps, func(a *resident.App) bool {
			return w.Now().Sub(max(a.ServedAt, p.cutAt)) > bound && !p.walOutOfReach(a)
		})
		if stall > healthBound-serviceSlack && p.reportsOutage() {
			namedAt = w.Now()
		}
		switch {
		case stranded >= 0:
			return p.blame("liveness:Service", "%s has not been served for %v", p.apps[stranded], bound)
		case stall > healthBound && w.Now().Sub(namedAt) > moment:
			return p.blame("liveness:Health", "%s has not been served for %v, and health names no outage", slowest, stall)
		case stall > bound+steadyFor:
			return nil
		case age > bound+steadyFor && stall < steadyFor:
			p.r.residents = len(p.apps)
			return nil
		}
	}
}

// reportsOutage reports whether a node that `weir cluster status` relies on does: one of the core, or a live broker.
func (p *lastingPhase) reportsOutage() bool {
	asked := slices.Clone(p.core)
	p.r.newest(func(s *metadata.State) {
		for _, n := range p.outside {
			if b, _ := s.Broker(n.ID); b.Live {
				asked = append(asked, n)
			}
		}
	})
	return slices.ContainsFunc(asked, func(n *node) bool { return n.up != nil && n.up.Health().Outage() })
}

func (p *lastingPhase) blame(oracle, format string, args ...any) error {
	return p.r.explained(workload.Blame(oracle, "%s; %s, since %.3f s", fmt.Sprintf(format, args...), &p.lastingCuts,
		p.cutAt.Sub(0).Seconds()))
}
