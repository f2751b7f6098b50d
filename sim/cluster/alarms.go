package cluster

import (
	"time"

	"github.com/weirmq/weir/host"
	"github.com/weirmq/weir/internal/observe/health"
	"github.com/weirmq/weir/sim/internal/faultlog"
	"github.com/weirmq/weir/sim/workload"
)

const (
	// alarmPoll is shorter than any suspension of clients.
	alarmPoll = host.Time(400 * time.Millisecond)
	// alarmAftermath and two leases are how long after a fault a node may still react to it.
	alarmAftermath = 15 * time.Second
)

// drawQuiet completes some runs with no other fault than one controller's crash. In the others a fault is nearly always
// recent enough to excuse a refusal or an alarm.
func drawQuiet(seed uint64, s *workload.Settings) bool {
	rng, c := workload.Stream(seed, "quiet", 0), s.Cluster
	if rng.IntN(10) > 0 || len(c.Nodes) < 3 || !c.Nodes[2].Controller {
		return false
	}
	drawFeatures(seed, s)
	drawRouting(workload.Stream(seed, "routing", 0), s)
	s.Rates, s.Nemesis, s.Aims, s.Crash, s.HungPuts = nil, nil, nil, workload.CrashSettings{}, 0
	s.Disk.Sync.Tail, s.Store.Latency.Tail = 0, 0
	// An election then outlasts a lease, and the crash comes when the starts of the nodes excuse nothing any more.
	c.Lease, c.Tick = 1500*time.Millisecond, 100*time.Millisecond
	crashAt := alarmAftermath + 3*c.Lease
	slowdown := 1 + (crashAt+4*c.Lease)/s.Duration
	for i := range s.Clients {
		s.Clients[i].Think *= slowdown
	}
	s.Duration = crashAt + 4*c.Lease
	c.Strikes = []workload.Strike{{
		At: crashAt, Kind: workload.StrikeKill, Nodes: []string{c.Nodes[rng.IntN(3)].Name}, Back: 3 * c.Lease,
	}}
	return true
}

// alarmWatch requires a cause whenever a broker disconnects its clients, or a node reports a failed link.
type alarmWatch struct{ r *run }

func (x alarmWatch) poll() {
	r := x.r
	if r.closing || r.retired {
		return
	}
	since := r.w.Now().Add(-alarmAftermath - 2*r.set.Cluster.Lease)
	for _, n := range r.nodes {
		if !n.steady() {
			continue
		}
		report := n.up.Health()
		switch {
		case report.Has(health.Isolated) && !x.mayBeIsolated(n, since):
			r.crowd.Fail("online:Isolated", "%s has disconnected its clients, without a fault of its own or of a "+
				"majority of the controllers", n.Name)
		case (report.Has(health.LinkFailed) || report.Has(health.PeerUnreachable)) && !x.mayLackLink(n, since):
			r.crowd.Fail("online:FalseAlarm", "%s reports %+v, and no link or node has been silent", n.Name, report.Problems)
		}
	}
	r.w.After(alarmPoll, x.poll)
}

// mayBeIsolated is false after the loss of one controller of three, and in an outage of the store that all share.
func (x alarmWatch) mayBeIsolated(n *node, since host.Time) bool {
	const kinds = faultlog.Any &^ (faultlog.Repeat | faultlog.OldLevel | faultlog.Move | faultlog.Fenced |
		faultlog.Overload | faultlog.Relief | faultlog.Relay | faultlog.Reroute)
	faulty := func(n *node) bool {
		_, found := x.r.excuses.Cause(n.Name, kinds, func(f faultlog.Fault) bool {
			return f.Until >= since && f.Touches(n.Name) && x.ofNodes(f) && (f.Kind != faultlog.Store || f.Machine != "")
		})
		return found || n.gone
	}
	controllers, healthy := 0, 0
	for _, c := range x.r.nodes {
		if c.Controller {
			controllers++
		}
		if c.Controller && c.up != nil && !faulty(c) {
			healthy++
		}
	}
	return faulty(n) || healthy <= controllers/2
}

// mayLackLink is false if nodes have only crashed and restarted, or the links of others have failed.
func (x alarmWatch) mayLackLink(n *node, since host.Time) bool {
	const silences = faultlog.Link | faultlog.DNS | faultlog.Pause | faultlog.Drift
	_, found := x.r.excuses.Cause(n.Name, silences, func(f faultlog.Fault) bool {
		return f.Until >= since && x.ofNodes(f) && (f.Peer == "" || f.Touches(n.Name))
	})
	return found
}

// ofNodes reports whether a fault spares the clients' machines.
func (x alarmWatch) ofNodes(f faultlog.Fault) bool {
	isNode := func(machine string) bool { return machine == "" || x.r.named(machine) != nil }
	return isNode(f.Machine) && isNode(f.Peer)
}
