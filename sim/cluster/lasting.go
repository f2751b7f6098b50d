package cluster

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/weirmq/weir/broker"
	"github.com/weirmq/weir/host"
	"github.com/weirmq/weir/internal/grpcwire/simgrpc"
	"github.com/weirmq/weir/internal/httpwire/simhttp"
	"github.com/weirmq/weir/metadata"
	"github.com/weirmq/weir/sim/internal/faultlog"
	"github.com/weirmq/weir/sim/internal/resident"
	"github.com/weirmq/weir/sim/workload"
)

const (
	// serviceSlack is how much longer than a lease a cut may stall a client.
	serviceSlack = 10 * time.Second
	// storeLossSlack is added for a broker with an object WAL that loses the store: it waits that long for a PUT before it
	// gives up its lease (rule 54).
	storeLossSlack = time.Minute
	// steadyFor is how long service is watched after it must have resumed.
	steadyFor   = 5 * time.Second
	servicePoll = 250 * time.Millisecond

	// coreDraws bounds the search for a core that leaves a broker outside.
	coreDraws = 8

	appsPerProtocol = 2
	residentMachine = "residents"
)

// serveResidents adds the listeners that the run's features have not asked for.
func serveResidents(l *broker.Listeners) {
	l.HTTP, l.GRPC = simhttp.Framing{}, simgrpc.Transport{}
	ensure := func(listeners *[]broker.Listener, port string) {
		if !slices.ContainsFunc(*listeners, func(l broker.Listener) bool { return l.Listen == ":"+port }) {
			*listeners = append(*listeners, broker.Listener{Listen: ":" + port})
		}
	}
	ensure(&l.MQTT, resident.MQTTPort)
	ensure(&l.AMQP, resident.AMQPPort)
	ensure(&l.SQS, resident.SQSPort)
	ensure(&l.RocketMQ, resident.RocketMQPort)
}

// lastingPhase is the end of a run in which connected clients must be served while cuts never heal.
type lastingPhase struct {
	lastingCuts
	r       *run
	rng     *rand.Rand
	brokers []*node // that run
	apps    []*resident.App
	cutAt   host.Time
}

// cutForGood runs the lasting phase, if the run has one and can spare a node.
func (r *run) cutForGood() error {
	if r.set.Cluster.Lasting == 0 {
		return nil
	}
	p := &lastingPhase{r: r, rng: workload.Stream(r.set.Cluster.Lasting, "lasting", 0)}
	for i := 0; i < coreDraws && !p.strandsBroker(); i++ {
		p.lastingCuts = r.drawCore(p.rng)
	}
	if len(p.outside) == 0 {
		return nil
	}
	p.drawCuts(p.rng)
	p.brokers = slices.DeleteFunc(slices.Concat(p.core, p.outside), func(n *node) bool { return !n.Broker })
	if err := p.connect(); err != nil {
		return err
	}
	p.moveTopics()
	// In some runs the cuts interrupt those moves.
	if err := r.w.RunUntil(r.w.Now().Add(pick(p.rng, time.Millisecond, 20*time.Millisecond, 2*time.Second))); err != nil {
		return err
	}
	p.cutAt, r.cutOff = r.w.Now(), true
	for _, c := range p.cuts {
		r.w.Block(c.from, c.to)
	}
	defer r.w.Machine(residentMachine).Kill()
	return p.watch()
}

// connect starts the applications on brokers inside and outside the core, and waits until each has been served.
func (p *lastingPhase) connect() error {
	r, protocols := p.r, resident.Protocols
	r.newest(func(s *metadata.State) {
		if s.Level() < metadata.LevelRecovery {
			protocols = []resident.Protocol{resident.Kafka}
		}
	})
	var machines []string
	for _, n := range p.brokers {
		machines = append(machines, n.Name)
	}
	r.w.Machine(residentMachine).Boot(func(h host.Host, sc *host.Scope) {
		for _, protocol := range protocols {
			for i := range appsPerProtocol {
				p.apps = append(p.apps, resident.Start(h, sc, protocol, fmt.Sprint("resident-", protocol.Name, i), machines,
					p.rng.IntN(len(machines)), p.rng.IntN(len(machines))))
			}
		}
		_ = h.Sleep(sc, time.Hour) // until the machine is killed
	})
	for until := r.w.Now() + settleTime; ; {
		if err := r.w.RunUntil(r.w.Now().Add(servicePoll)); err != nil {
			return err
		}
		waiting := slices.IndexFunc(p.apps, func(a *resident.App) bool { return a.ServedAt == 0 })
		if waiting < 0 {
			return nil
		}
		if r.w.Now() > until {
			return r.explained(workload.Blame("liveness", "the healed cluster does not serve %s", p.apps[waiting]))
		}
	}
}

// moveTopics spreads the applications' partitions over the brokers.
func (p *lastingPhase) moveTopics() {
	p.r.move(pick(p.rng, p.brokers...), "mqtt", 0)
	for _, a := range p.apps {
		p.r.move(pick(p.rng, p.brokers...), a.Name, 0)
	}
}

// bound is how long the cuts may stall an application. Health must name the cause of a stall that outlasts healthBound.
func (p *lastingPhase) bound() (bound, healthBound time.Duration) {
	s := p.r.set
	// An application notices service only with its next message. A takeover waits for some syncs and store requests.
	healthBound = s.Cluster.Lease + serviceSlack + resident.Pace + s.Disk.Sync.Worst + s.Store.Latency.Worst
	bound = healthBound
	if cloud := s.Cluster.Cloud; cloud != nil {
		bound += cloud.Detach + cloud.Attach
	}
	if slices.ContainsFunc(p.outside, func(n *node) bool { return n.ObjectWAL && p.losesStore(n) }) {
		bound += storeLossSlack
	}
	return bound, healthBound
}

// walOutOfReach reports whether a fenced broker has a volume in a zone where the core has no broker.
func (p *lastingPhase) walOutOfReach() bool {
	return p.r.set.Cluster.Zones && slices.ContainsFunc(p.outside, func(n *node) bool {
		fenced := p.r.excuses.Has(faultlog.Fenced|faultlog.Recovery, n.Name, p.cutAt)
		return fenced && n.Broker && !n.ObjectWAL &&
			!slices.ContainsFunc(p.core, func(c *node) bool { return c.Broker && c.Rack == n.Rack })
	})
}

// watch runs the world until every application has been served steadily, or has stalled for a reason that health names.
func (p *lastingPhase) watch() error {
	w := p.r.w
	bound, healthBound := p.bound()
	for {
		if err := w.RunUntil(w.Now().Add(servicePoll)); err != nil {
			return err
		}
		slowest := slices.MinFunc(p.apps, func(a, b *resident.App) int { return int(a.ServedAt - b.ServedAt) })
		stall, age := w.Now().Sub(max(slowest.ServedAt, p.cutAt)), w.Now().Sub(p.cutAt)
		switch {
		case stall > bound && !p.walOutOfReach():
			return p.blame("liveness:Service", "%s has not been served for %v", slowest, stall)
		case stall > healthBound && !p.reportsOutage():
			return p.blame("liveness:Health", "%s has not been served for %v, and health names no outage", slowest, stall)
		case stall > bound+steadyFor:
			return nil
		case age > healthBound+steadyFor && stall < steadyFor:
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
