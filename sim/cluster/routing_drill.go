package cluster

import (
	"fmt"
	"slices"
	"time"

	"github.com/weirmq/weir/host"
	"github.com/weirmq/weir/internal/observe/health"
	"github.com/weirmq/weir/metadata"
	"github.com/weirmq/weir/sim"
	"github.com/weirmq/weir/sim/internal/resident"
	"github.com/weirmq/weir/sim/workload"
)

const (
	// localWithin is how long after a fault records may cross zones.
	localWithin = time.Minute
	// tunnelSlack is how long a message may take if its request and its fetch each wait 2 s for a relay object.
	tunnelSlack = 5 * time.Second
	// drillStep is how long the drill watches one condition.
	drillStep = 8 * time.Second
)

// routingDrill tests zone routing in the healed cluster, one fault at a time. Each zone has a Kafka application whose
// partition is in another.
type routingDrill struct {
	residents
	entry *node // a broker in the zone of the first application
}

// drillRouting runs only before lasting cuts, because a restore would not expect its topics.
func drillRouting(r *run) error {
	x := r.routing
	if x == nil || x.MinRate > 0 || x.SASL || r.set.Cluster.Lasting == 0 {
		return nil
	}
	d := &routingDrill{residents: residents{r: r, rng: workload.Stream(r.set.Cluster.Lasting, "routing drill", 0)}}
	homes := d.brokerOfEachZone()
	var level metadata.Level
	r.newest(func(s *metadata.State) { level = s.Level() })
	if len(homes) < 2 || level < metadata.LevelDelivery {
		return nil
	}
	d.entry = homes[0]
	defer r.w.Machine(residentMachine).Kill()
	if err := d.connect(homes); err != nil {
		return err
	}
	for _, step := range []func() error{d.stallConsumer, d.failRelayObjects, d.loseEntry} {
		if err := step(); err != nil {
			return err
		}
	}
	return nil
}

func (d *routingDrill) brokerOfEachZone() (list []*node) {
	for _, i := range d.rng.Perm(len(d.r.nodes)) {
		n := d.r.nodes[i]
		listed := slices.ContainsFunc(list, func(other *node) bool { return other.Rack == n.Rack })
		if n.isFixedBroker() && !n.gone && n.Rack != "" && !listed {
			list = append(list, n)
		}
	}
	return list
}

func (d *routingDrill) connect(homes []*node) error {
	err := d.start(func(h host.Host, sc *host.Scope) {
		for i, n := range homes {
			at := resident.Place{Broker: i, Zone: n.Rack}
			d.apps = append(d.apps, resident.Start(d, h, sc, resident.Kafka, "app-"+n.Rack, machinesOf(homes), at, at))
		}
	})
	if err != nil {
		return err
	}
	for i, a := range d.apps {
		d.r.move(homes[(i+1)%len(homes)], a.Name, 0)
	}
	return d.awaitLocal("the faults")
}

// stalled returns an application that has waited too long for a message, or nil.
func (d *routingDrill) stalled() *resident.App {
	bound := resident.Pace + tunnelSlack + d.r.set.Disk.Sync.Worst + d.r.set.Store.Latency.Worst
	for _, a := range d.apps {
		if d.Now().Sub(a.ServedAt) > bound+d.moveSlack(a.NewestSentAt) {
			return a
		}
	}
	return nil
}

// moveSlack is the delay from a move since some time: the new leader's link has to find out that relay objects fail.
func (d *routingDrill) moveSlack(since host.Time) time.Duration {
	if d.r.routing.forced == "" || d.r.faultLog.LeaderChangedAt() < since {
		return 0
	}
	return tunnelSlack
}

// awaitLocal requires a period of steadyFor to begin in time in which all are served, and no record crosses zones.
func (d *routingDrill) awaitLocal(after string) error {
	x, began := d.r.routing, d.Now()
	for since := began; ; {
		if err := d.r.w.RunUntil(d.Now().Add(servicePoll)); err != nil {
			return err
		}
		since = max(since, x.crossedAt)
		waiting := slices.IndexFunc(d.apps, func(a *resident.App) bool { return a.NewestSentAt < since.Add(steadyFor) })
		switch {
		case since.Sub(began) > localWithin:
			return d.blame("liveness:ZoneLocal", "records still cross zones %v after %s: %s", localWithin, after, x.crossing)
		case waiting < 0:
			d.r.work.Add(workload.WorkLocalPeriods, 1)
			return nil
		case d.Now().Sub(began) > localWithin+drillStep:
			return d.blame("liveness:Service", "%s is not served %v after %s", d.apps[waiting], localWithin, after)
		}
	}
}

// requireService watches the applications for a drillStep. It reports whether health has called routing degraded.
func (d *routingDrill) requireService(while string) (degraded bool, _ error) {
	for began := d.Now(); d.Now().Sub(began) < drillStep+d.moveSlack(began); {
		if err := d.r.w.RunUntil(d.Now().Add(servicePoll)); err != nil {
			return false, err
		}
		if a := d.stalled(); a != nil {
			return false, d.blame("liveness:Service", "%s is not served while %s", a, while)
		}
		degraded = degraded || slices.ContainsFunc(d.r.nodes, func(n *node) bool {
			return n.up != nil && !n.gone && n.up.Health().Has(health.ZoneRoutingDegraded)
		})
	}
	return degraded, nil
}

func (d *routingDrill) stallConsumer() error {
	stop := d.apps[0].AddStalledConsumer(func() { d.r.work.Add(workload.WorkStalledTunnels, 1) })
	defer stop()
	_, err := d.requireService("another consumer reads no responses")
	return err
}

func (d *routingDrill) failRelayObjects() error {
	x, began := d.r.routing, d.Now()
	x.forced = pick(d.rng, workload.RelayFailed, workload.RelayCorrupt, workload.RelayDeleted)
	degraded, err := d.requireService(fmt.Sprint("every relay object is ", x.forced))
	x.forced = ""
	switch {
	case err != nil:
		return err
	case x.faultyAt < began: // the balancer has moved every partition to its clients
	case !degraded:
		return d.blame("liveness:Health", "every relay object has failed for %v, and no broker reports it", drillStep)
	default:
		d.r.work.Add(workload.WorkRelayOutages, 1)
	}
	return d.awaitLocal("the failure of relay objects")
}

// loseEntry kills or pauses the broker at which the first application is connected, for longer than its lease and its
// links last.
func (d *routingDrill) loseEntry() error {
	n := d.r.named(d.apps[0].ProducerMachine())
	if !n.isFixedBroker() || n.gone {
		n = d.entry
	}
	if d.rng.IntN(2) == 0 {
		n.m.Pause(drillStep)
	} else {
		n.planned, n.back = true, drillStep
		n.m.KillWith(sim.Seeded)
	}
	if err := d.r.w.RunUntil(d.Now().Add(drillStep)); err != nil {
		return err
	}
	d.r.work.Add(workload.WorkEntriesLost, 1)
	if err := d.awaitLocal("the return of " + n.Name); err != nil {
		return err
	}
	return awaitStarts(d.r)
}

func (d *routingDrill) blame(oracle, format string, args ...any) error {
	return d.r.explained(workload.Blame(oracle, format, args...))
}
