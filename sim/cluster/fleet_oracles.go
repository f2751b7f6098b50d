package cluster

import (
	"fmt"
	"slices"

	"github.com/weirmq/weir/controller/elastic/fleet"
	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/controller/metadata/metadatapb"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/sim/internal/faultlog"
	"github.com/weirmq/weir/sim/simfleet"
	"github.com/weirmq/weir/sim/workload"
)

// quietPolls is for how many load polls no partition may move before a cluster counts as quiescent.
const quietPolls = 20

// checkedProvider checks the Terminate calls of one controller's autoscaler.
type checkedProvider struct {
	fleet.Zoned
	caller *node
}

// Terminate is judged by the caller's metadata when it calls. A broker may restart before the call takes effect, and
// then drains again on SIGTERM. So may it during a stall of the caller that ends with this call.
func (p checkedProvider) Terminate(sc *host.Scope, instance string) error {
	r := p.caller.r
	stalled := r.faultLog.Has(faultlog.Pause, p.caller.Name, r.w.Now())
	if up := p.caller.up; up != nil && !stalled {
		up.Controller().Read(func(s *metadata.State) {
			if why := stillNeeded(s, instance); why != "" {
				r.crowd.Fail("online:ScaleIn", "%s terminates instance %s, but %s", p.caller.Name, instance, why)
			}
		})
	}
	return p.Zoned.Terminate(sc, instance)
}

// stillNeeded returns why an instance must not be terminated, or "".
func stillNeeded(s *metadata.State, instance string) string {
	for _, a := range s.NodeAssignments() {
		if a.Instance != instance {
			continue
		}
		if b, _ := s.Broker(a.ID); b.Live && !b.Draining {
			return fmt.Sprintf("broker %d is not draining", a.ID)
		}
		for _, w := range s.WALs() {
			uses := w.Broker == a.ID || w.Held && w.Holder == a.ID
			if owed := len(s.Owed(w.ID)); uses && !w.Lost && w.State != metadatapb.WalState_WAL_STATE_RELEASED &&
				w.OpenRanges+owed > 0 {
				return fmt.Sprintf("WAL %s of broker %d has %d open ranges and %d pending upload", w.ID, a.ID, w.OpenRanges, owed)
			}
		}
	}
	return ""
}

// auditedVolumes audits the cluster after a volume is deleted: every acknowledged record must still be somewhere.
type auditedVolumes struct {
	host.Volumes
	r *run
}

func (v auditedVolumes) Delete(sc *host.Scope, of host.VolumeUse) (bool, error) {
	found, err := v.Volumes.Delete(sc, of)
	if found {
		v.r.w.After(0, func() { v.r.audit("after volume " + of.Name + " was deleted") })
	}
	return found, err
}

// checkFleetSize allows the maximum and one replacement. Where the autoscaler's calls can race with launches that it
// does not know of, that bound holds for each pool.
func (r *run) checkFleetSize() {
	s := r.set.Cluster.Fleet
	var pools [2]int
	sizes, largest := map[fleet.Key]int{}, 0
	for _, i := range r.fleet.Running() {
		if !i.Terminating {
			pools[i.Market]++
			key := fleet.Key{Zone: i.Zone, Market: i.Market}
			sizes[key]++
			largest = max(largest, sizes[key])
		}
	}
	size := pools[fleet.Spot] + pools[fleet.OnDemand]
	if s.FaultRate > 0 || slices.ContainsFunc(s.Events, func(e workload.FleetEvent) bool {
		return e.Kind == workload.FleetRefuse || e.Kind == workload.FleetGrow || e.Kind == workload.FleetZone
	}) {
		size = largest
	}
	if size > s.Max+1 {
		r.crowd.Fail("online:FleetSize", "%d spot and %d on-demand instances run, but the maximum is %d",
			pools[fleet.Spot], pools[fleet.OnDemand], s.Max)
	}
}

// elasticLeft returns what the balancer and the autoscaler have yet to finish in an idle, healed cluster.
func (r *run) elasticLeft(s *metadata.State) (list []string) {
	b := r.set.Cluster.Balance
	if b == nil {
		return nil
	}
	var epochs int64
	for _, stream := range s.StreamIDs() {
		p, _ := s.PartitionOf(stream)
		epochs += int64(p.LeaderEpoch)
	}
	if epochs != r.epochs || r.movedAt == 0 {
		r.epochs, r.movedAt = epochs, r.w.Now()
	}
	if r.w.Now().Sub(r.movedAt) < quietPolls*b.Interval {
		list = append(list, "partitions keep moving")
	}
	if r.fleet == nil {
		return list
	}
	list = append(list, r.strayCoordinators(s)...)
	running, want := r.fleet.Running(), r.set.Cluster.Fleet.Min
	kept := want <= 1 && r.lastRecoverer() // of either market
	if len(r.set.Cluster.Fleet.Zones) > 0 {
		floor, short := zoneFloors(r)
		want, kept, list = max(want, floor), false, slices.Concat(list, short)
		list = append(list, unevenTopics(s)...)
	}
	if !kept && (len(running) != want || r.fleet.Desired(fleet.Spot) != want || r.fleet.Desired(fleet.OnDemand) != 0) {
		list = append(list, fmt.Sprintf("%d instances run and %d spot and %d on-demand are desired, not %d spot",
			len(running), r.fleet.Desired(fleet.Spot), r.fleet.Desired(fleet.OnDemand), want))
	}
	for _, i := range running {
		if n := r.on(i.Machine); n == nil || n.up == nil || n.doomed() || i.Market != fleet.Spot && !kept {
			list = append(list, fmt.Sprintf("%s instance %s is leaked", i.Market, i.ID))
		}
	}
	for _, a := range s.NodeAssignments() {
		if !slices.ContainsFunc(running, func(i *simfleet.Instance) bool { return i.ID == a.Instance }) {
			list = append(list, fmt.Sprintf("node id %d of instance %s is not released", a.ID, a.Instance))
		}
	}
	return list
}

// strayCoordinators names the coordinators on instances of the fleet, if one of the run's own brokers serves.
func (r *run) strayCoordinators(s *metadata.State) (list []string) {
	isFixed := func(n *node) bool { return n.instance == nil && n.Broker && n.up != nil && !n.drained }
	if !slices.ContainsFunc(r.nodes, isFixed) {
		return nil
	}
	for _, name := range []string{"__consumer_offsets", "__transaction_state"} {
		topic, _ := s.TopicByName(name)
		for i, stream := range topic.Streams {
			p, _ := s.PartitionOf(stream)
			leads := func(n *node) bool { return isFixed(n) && n.ID == p.Owner }
			if _, pinned := s.Pin(stream); !pinned && !slices.ContainsFunc(r.nodes, leads) {
				list = append(list, fmt.Sprintf("%s/%d is on broker %d of the fleet", name, i, p.Owner))
			}
		}
	}
	return list
}

// describeScalers returns the status of every autoscaler, for the report of a failed run.
func (r *run) describeScalers() (text string) {
	for _, n := range r.nodes {
		if r.fleet != nil && n.Controller && n.up != nil {
			s := n.up.ScaleStatus()
			text += fmt.Sprintf("  autoscaler on %s: %s %s\n", n.Name, s.Summary, s.Error)
		}
	}
	return text
}
