package cluster

import (
	"cmp"
	"slices"
	"time"

	real "github.com/weirmq/weir/broker/node"
	"github.com/weirmq/weir/controller/elastic/balance"
	"github.com/weirmq/weir/controller/elastic/fleet"
	"github.com/weirmq/weir/controller/elastic/scale"
	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/sim"
	"github.com/weirmq/weir/sim/simfleet"
	"github.com/weirmq/weir/sim/workload"
)

// elastic is a run's state for the balancer and the autoscaler.
type elastic struct {
	fleet   *simfleet.Fleet // nil without an autoscaler
	retired bool            // the run is stopping, and the fleet starts and stops no more brokers
	counted bool            // the counts are final

	epochs  int64     // the sum of all leader epochs, when last looked at
	movedAt host.Time // when that sum last changed
}

// noID is the id of a fleet broker that has not started yet.
const noID = -1

func (r *run) addFleet() {
	s := r.set.Cluster.Fleet
	if s == nil {
		return
	}
	p := s.FaultRate
	r.fleet = simfleet.New(r.w, simfleet.Config{
		Boot: s.Boot / 2, Jitter: s.Boot / 2, Grace: s.Grace, Call: s.Call, Zones: s.Zones,
		Faults: simfleet.Faults{Fails: p, Late: p, Lost: p, Stale: p, NoBoot: p},
	}, simfleet.Hooks{Boot: r.instanceBooted, Shutdown: r.instanceShutsDown, PowerOff: r.instanceGone})
}

// configureElastic adds the balancer, the autoscaler and the node's instance to its configuration.
func (n *node) configureElastic(h host.Host, cfg *real.Config) {
	r := n.r
	cfg.ForgetAfter = r.set.Cluster.ForgetAfter
	cfg.Spot = n.Spot
	cfg.Balance = balance.Config{Disabled: true, Interval: 24 * time.Hour} // not even load polls
	if b := r.set.Cluster.Balance; b != nil {
		cfg.Balance, cfg.Capacity = balance.Config{Interval: b.Interval}, b.Capacity
	}
	f := r.set.Cluster.Fleet
	if f == nil {
		return
	}
	if cfg.Volumes != nil {
		cfg.Volumes = auditedVolumes{cfg.Volumes, r}
	}
	if n.Controller {
		provider := checkedProvider{r.fleet.On(h), n}
		cfg.Scale = scale.Config{Provider: provider, Min: f.Min, Max: f.Max, Lead: f.Lead, Cooldown: f.Cooldown}
	}
	if n.instance != nil {
		cfg.NodeID, cfg.Instance, cfg.Spot = 0, n.instance.ID, n.instance.Market == fleet.Spot
	}
}

func (r *run) instanceBooted(i *simfleet.Instance) {
	if r.retired || r.closing {
		return
	}
	r.checkFleetSize()
	n := &node{r: r, m: i.Machine, instance: i, ClusterNode: &workload.ClusterNode{
		Name: i.ID, ID: noID, Broker: true, ObjectWAL: r.set.Cluster.Fleet.ObjectWAL, Rack: cmp.Or(i.Zone, r.fleetZone()),
	}}
	n.useDNS()
	n.enterZone()
	r.nodes = append(r.nodes, n)
	n.boot()
}

// learnID finds the id that the cluster has assigned to a fleet broker that has just started.
func (n *node) learnID() {
	n.up.Metadata().Read(func(s *metadata.State) {
		for _, a := range s.NodeAssignments() {
			if n.instance != nil && a.Instance == n.instance.ID {
				n.ID = a.ID
			}
		}
	})
}

// doomed reports whether the node's instance is shutting down or gone, so that nothing restarts its broker.
func (n *node) doomed() bool {
	i := n.instance
	return i != nil && (i.Gone || i.Terminating || i.Reclaimed)
}

func (r *run) instanceShutsDown(i *simfleet.Instance, grace time.Duration) {
	switch n := r.on(i.Machine); {
	case n == nil || r.retired || r.closing:
	case n.up != nil:
		n.leave(grace, 0)
	default: // a signal ends a process that is still starting
		n.m.KillWith(sim.KeepUnsynced)
		n.gone = true
	}
}

func (r *run) instanceGone(i *simfleet.Instance) {
	if n := r.on(i.Machine); n != nil {
		n.gone = true
	}
	if r.cloud != nil {
		r.cloud.Terminate(i.Machine)
	}
}

func (r *run) planFleetEvents() {
	if r.fleet == nil {
		return
	}
	for _, e := range r.set.Cluster.Fleet.Events {
		r.w.After(host.Time(e.At), func() {
			if !r.calm && !r.closing {
				r.fleetEvent(e)
			}
		})
	}
}

func (r *run) fleetEvent(e workload.FleetEvent) {
	f := r.fleet
	switch running := f.Running(); {
	case e.Kind == workload.FleetRefuse:
		f.RefuseSpot("insufficient capacity")
		r.w.After(host.Time(e.For), func() { f.RefuseSpot("") })
	case e.Kind == workload.FleetOutage:
		f.SetUnavailable(true)
		r.w.After(host.Time(e.For), func() { f.SetUnavailable(r.retired) })
	case e.Kind == workload.FleetGrow:
		f.SetDesired(fleet.Spot, max(f.Desired(fleet.Spot), r.set.Cluster.Fleet.Max-f.Desired(fleet.OnDemand)))
	case e.Kind == workload.FleetZone:
		zones := r.set.Cluster.Fleet.Zones
		zone := zones[e.Pick%len(zones)]
		f.LoseZone(zone)
		r.w.After(host.Time(e.For), func() { f.RefuseZone(zone, "") })
	case len(running) > 0:
		r.instanceEvent(e, running[e.Pick%len(running)])
	}
}

func (r *run) instanceEvent(e workload.FleetEvent, i *simfleet.Instance) {
	switch n := r.on(i.Machine); {
	case e.Kind == workload.FleetReclaim:
		r.fleet.Reclaim(i, e.For)
	case n == nil || !n.m.Alive():
	case e.Kind == workload.FleetPause:
		n.m.Pause(e.For)
	default:
		n.planned, n.back = true, e.For
		n.m.Kill()
	}
}

// retireFleet keeps the autoscaler from replacing the brokers that the end of a run stops.
func (r *run) retireFleet() {
	r.retired = true
	if r.fleet != nil {
		r.countFleet()
		r.fleet.SetUnavailable(true)
	}
}

// countElastic completes the counts at the end of a run.
func (r *run) countElastic() {
	for _, n := range r.nodes {
		n.countBalancerMoves()
	}
	r.counted = true
	if r.fleet != nil && !r.retired {
		r.countFleet()
	}
}

// countBalancerMoves is called once for each incarnation.
func (n *node) countBalancerMoves() {
	if n.up != nil && !n.r.counted {
		n.r.counts.Elastic.Balanced += int(n.up.BalancerMoves())
	}
}

func (r *run) countFleet() {
	c, f := &r.counts.Elastic, r.fleet.Counts()
	c.Launched, c.Terminated, c.Reclaimed = f.Launched, f.Terminated, f.Reclaimed
	c.FailedCalls = f.Failed + f.Late + f.Lost
	c.OnDemand = len(slices.DeleteFunc(slices.Clone(r.fleet.Instances()), func(i *simfleet.Instance) bool {
		return i.Market == fleet.Spot
	}))
}
