package cluster

import (
	"errors"
	"fmt"
	"slices"
	"time"
	"uuid"

	real "github.com/weirmq/weir/broker/node"
	"github.com/weirmq/weir/controller/gossip"
	"github.com/weirmq/weir/controller/gossip/simgossip"
	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/controller/metadata/metadatapb"
	"github.com/weirmq/weir/fault"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/rpc"
	"github.com/weirmq/weir/sim"
	"github.com/weirmq/weir/sim/internal/faultlog"
	"github.com/weirmq/weir/sim/internal/resident"
	"github.com/weirmq/weir/sim/simfleet"
	"github.com/weirmq/weir/sim/simnode"
	"github.com/weirmq/weir/sim/workload"
)

// node is a machine that runs weir, with its supervisor.
type node struct {
	*workload.ClusterNode
	r *run
	m *sim.Machine

	supervisor workload.Supervisor // of the running incarnation

	instance *simfleet.Instance // nil unless the fleet launched it

	served    bool          // some incarnation has
	retention time.Duration // the --retention of its last start

	up       *real.Node // of the running incarnation, once it serves
	stopping *real.Node // the last one that was told to stop
	drained  bool       // an operator asked to drain this incarnation
	epoch    int64      // of this incarnation's broker, when it was last seen
	leased   bool       // that broker held its lease then

	staleLease *staleLease // nil unless its broker holds the lease of a fenced epoch

	fencedEarly int64 // the last epoch that was fenced after its read lease, but within its lease
	back        time.Duration
	zombie      *workload.Strike // to come at the next commit
	synced      bool             // … of which the fence word was read
	writing     bool             // to its ring, and not synced
	planned     bool             // back says when it is started again, 0 = never
	leaving     bool             // it ends in order, and is not started again
	gone        bool             // it is not started again
	blank       bool             // its own disks are not the first ones
	member      uint64           // its controller's, which is to be removed once it is gone; 0 = it is not, or was
	killed      string           // before or after what call a strike has its machine die: that moment, "" = at none
	last        sim.Call         // the machine's last, while killed is set
}

const (
	kafkaPort   = "9092"
	clusterPort = "7070"
	gossipPort  = "7946"
	// backMax bounds how long a supervisor takes for a node that ended without a plan.
	backMax = time.Second
)

func (n *node) kafka() string   { return n.Name + ":" + kafkaPort }
func (n *node) address() string { return n.Name + ":" + clusterPort }

// ending tells whether the node at an address is down, or has lost its log and will be.
func (r *run) ending(addr string) bool {
	return slices.ContainsFunc(r.nodes, func(n *node) bool {
		return n.kafka() == addr && (n.up == nil || n.up.Broker().Log().Err() != nil)
	})
}

// boot starts the node on its machine. After an exit, died starts it again.
func (n *node) boot() {
	if n.m.Alive() || n.r.closing || n.doomed() {
		return
	}
	n.drained, n.epoch, n.leased = false, 0, false
	n.supervisor = workload.Supervisor{
		Server: workload.Server{Machine: n.m, Config: n.config}, Crowd: n.r.crowd, Mistakes: &n.r.mistakes,
		TestsStore: n.Broker, MayExit: n.mayExit,
	}
	n.supervisor.Launch(simnode.Program{
		Config: func(h host.Host) real.Config {
			cfg := n.config(h)
			cfg.Retention.Age = n.retentionFlag()
			return cfg
		},
		OnServing: n.onServing,
	})
}

// mayExit reports whether an exit has a cause besides a failed disk. A fault made the node's store fail the test of a
// start; it was drained and then fenced; or it has new disks, and the previous holder of its id is not fenced yet. An
// outage or a lost lease is none.
func (n *node) mayExit(err error) bool {
	switch {
	case errors.Is(err, workload.ErrStoreRefused):
		return n.r.faultLog.Has(faultlog.Store|faultlog.StoreLie, n.Name, n.supervisor.BootedAt)
	case errors.Is(err, real.ErrRetired):
		return n.drained || n.instance != nil // the autoscaler drains its own instances
	}
	return n.blank && errors.Is(err, real.ErrNodeTaken)
}

func (n *node) onServing(_ host.Host, _ *host.Scope, up *real.Node) {
	n.up, n.served = up, true
	n.checkCluster()
	n.learnID()
	switch {
	case n.m.Incarnation() > 1:
		n.r.crowd.Recovered()
	case n.Late > 0:
		n.r.counts.Joined++
	}
}

// stop ends the node in order, as SIGTERM does.
func (n *node) stop(back time.Duration) {
	n.end(workload.StopTimeout, back, func(sc *host.Scope, up *real.Node) error { return up.Stop(sc) })
}

// leave ends the node in order, within a time: then its machine goes.
func (n *node) leave(takes, back time.Duration) {
	n.end(takes, back, func(sc *host.Scope, up *real.Node) error {
		err := up.Leave(sc, takes*3/4)
		if n.Broker && sc.Err() == nil && !n.holdsOpenWAL() {
			n.r.counts.Left++
		}
		return err
	})
}

// holdsOpenWAL reports whether another broker would have to recover a WAL if the node's machine went now.
func (n *node) holdsOpenWAL() (holds bool) {
	n.r.newest(func(s *metadata.State) {
		holds = slices.ContainsFunc(s.WALs(), func(w metadata.WAL) bool {
			return w.Held && w.Holder == n.ID && w.State == metadatapb.WalState_WAL_STATE_OPEN
		})
	})
	return holds
}

func (n *node) end(takes, back time.Duration, fn func(*host.Scope, *real.Node) error) {
	h, up := n.m.Host(), n.up
	if h == nil || up == nil || n.leaving { // for good: nothing brings it back
		return
	}
	n.supervisor.Ending = true
	n.leaving = back == 0
	if n.stopping == up { // a process calls Stop once
		return
	}
	n.stopping = up
	h.Go(nil, "supervisor.stop", func(sc *host.Scope) {
		if !n.supervisor.StopWithin(sc, takes, func(sc *host.Scope) error { return fn(sc, up) }) {
			return
		}
		if n.leaving {
			back = 0
		}
		n.planned, n.back = true, back
		n.m.KillWith(sim.KeepUnsynced) // the process exits; onKill starts it again
	})
}

// onKill notes what a crash left and has the supervisor start the node again, or not.
func (r *run) onKill(m *sim.Machine) {
	for _, n := range r.nodes {
		if n.m == m {
			n.died()
		}
	}
}

// lost tells whether the node is gone for ever, or will be.
func (n *node) lost() bool { return n.gone || n.leaving || n.planned && n.back == 0 }

func (n *node) died() {
	if n.killed != "" && n.last.Machine == n.Name {
		n.r.crashes = append(n.r.crashes, n.last.Place()+" "+n.killed)
	}
	if n.up != nil && n.Broker && n.up.Broker().Log().Stats().Waits > 0 {
		n.r.crowd.Count(fault.Backpressure)
	}
	n.countBalancerMoves()
	n.endStaleLease()
	if n.killed != "" { // the kill may have waited for its I/O call, and its downtime must still end with the storm
		n.back = min(n.back, max(sim.StormLeft(n.r.w), 1))
	}
	wasKilled := n.killed != "" && n.up != nil
	n.up, n.zombie, n.writing, n.killed = nil, nil, false, ""
	if n.r.closing {
		return
	}
	if wasKilled {
		n.countIfPending(WorkPendingKills)
		n.countIfOnlyBroker()
	}
	n.r.kept()
	n.r.audit("after a crash of " + n.Name)
	back := n.back
	if !n.planned {
		rng := n.r.w.Rand(fmt.Sprint("restart-", n.Name, n.m.Incarnation()))
		back = 1 + time.Duration(rng.Int64N(int64(backMax)))
	}
	n.planned, n.back, n.leaving = false, 0, false
	if back == 0 || n.doomed() {
		n.gone = true
		if n.instance == nil {
			n.r.counts.Gone++
		}
		n.expel()
		return
	}
	n.member = 0 // it died on its way out, and comes back
	n.r.restarts++
	n.r.w.After(host.Time(back), n.boot)
}

// kept follows a crash, or a sync that failed.
func (r *run) kept() {
	for _, name := range r.w.SharedNames() {
		r.crowd.KeptOn(r.w.Shared(name))
	}
}

// config is the node's, as the settings say.
func (n *node) config(h host.Host) real.Config {
	c := n.r.set.Cluster
	cfg := n.r.set.Node.Config(n.r.restarts)
	cfg.NodeID = n.ID
	cfg.Listen = n.kafka()
	cfg.Store = n.r.w.Store(h)
	cfg.ObjectWAL = n.ObjectWAL
	cfg.ClusterListen, cfg.Lease, cfg.Rack, cfg.Roles = n.address(), c.Lease, n.Rack, n.roles()
	cfg.HastyFences = c.HastyFences
	cfg.Tick, cfg.RaftObserver = c.Tick, promiseObserver{n}
	if n.r.cloud != nil {
		cfg.Volumes = n.r.cloud.On(h)
	}
	for _, x := range n.r.nodes {
		if x.Controller {
			cfg.Join = append(cfg.Join, x.address())
		}
	}
	cfg.Form = n == n.r.founder() && (!n.blank || remembersFounder(n.r.set))
	if n.blank {
		cfg.FormWait = wipedFormWait
	}
	if c.Gossip {
		cfg.GossipListen, cfg.Gossip = n.Name+":"+gossipPort, n.gossip
	}
	cfg.DrainDelay = c.DrainDelay
	n.configureElastic(h, &cfg)
	cfg = n.r.crowd.Secure(n.r.crowd.WithStores(h, cfg))
	n.r.routing.configure(n, h, &cfg)
	cfg.Listeners.BootstrapBrokers = []int32{n.ID} // the clients try every node, so any live one will do
	if c.Lasting != 0 {
		resident.Listen(&cfg.Listeners, resident.Protocols...)
	}
	return cfg
}

// gossip starts the node's member.
func (n *node) gossip(sc *host.Scope, h host.Host, g real.GossipConfig) (gossip.Membership, error) {
	return simgossip.Start(sc, h, simgossip.Config{Self: g.Self, Listen: g.Listen})
}

func (n *node) roles() (roles rpc.Roles) {
	if n.Broker {
		roles |= rpc.RoleBroker
	}
	if n.Controller {
		roles |= rpc.RoleController
	}
	return roles
}

// founder is the node that founds the cluster.
func (r *run) founder() *node {
	for _, n := range r.nodes {
		if n.Controller {
			return n
		}
	}
	panic("cluster: a world without a controller")
}

// best is the node that has seen most of the metadata; nil if none is up.
func (r *run) best() (best *real.Node) {
	var most uint64
	for _, n := range r.nodes {
		if n.up == nil || n.gone {
			continue
		}
		n.up.Metadata().Read(func(s *metadata.State) {
			if index, _ := s.Index(); best == nil || index > most {
				best, most = n.up, index
			}
		})
	}
	return best
}

// newest shows the newest metadata that a node has; nothing if none is up.
func (r *run) newest(fn func(*metadata.State)) {
	if best := r.best(); best != nil {
		best.Metadata().Read(fn)
	}
}

// on returns the node that a machine runs, nil if it runs none.
func (r *run) on(m *sim.Machine) *node {
	for _, n := range r.nodes {
		if n.m == m && m != nil {
			return n
		}
	}
	return nil
}

// machineOf returns the newest machine with a node id, or "".
func (r *run) machineOf(broker int32) string {
	for _, n := range slices.Backward(r.nodes) {
		if n.ID == broker {
			return n.Name
		}
	}
	return ""
}

// takenAway tells whether metadata has taken a WAL, by the name of its file, from the broker that made it.
func (r *run) takenAway(file string) (yes bool) {
	r.newest(func(s *metadata.State) {
		for _, w := range s.WALs() {
			if walFile(w.ID) == file {
				yes = w.State == metadatapb.WalState_WAL_STATE_RECOVERING && (!w.Held || w.Holder != w.Broker)
			}
		}
	})
	return yes
}

func walFile(id uuid.UUID) string { return "ring-" + id.String() }

// foreign tells whether another broker than the WAL's own holds it at a generation.
func (r *run) foreign(id []byte, generation int64) (yes bool) {
	r.newest(func(s *metadata.State) {
		w, ok := s.WAL(uuid.UUID(id))
		yes = ok && w.Held && w.Generation == generation && w.Holder != w.Broker
	})
	return yes
}
