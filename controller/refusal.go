package controller

import (
	"slices"
	"sync/atomic"
	"time"

	"go.etcd.io/raft/v3"

	"github.com/weirmq/weir/controller/api"
	"github.com/weirmq/weir/controller/lease"
	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/controller/metadata/metadatapb"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/probe"
	"github.com/weirmq/weir/internal/rpc"
)

// When a process dies, its kernel closes its connections and refuses new ones. A controller that sees both need not
// wait for a lease or an election timeout (rule 120). A firewall can look the same, so a refusal is never proof.

// For how many ticks a node's port must refuse before the node is presumed dead. A node that responds to gossip has
// only lost its cluster port, as when a proxy restarts, so Raft's own timeout comes first.
const (
	silentRefusalTicks  = 2
	runningRefusalTicks = 2 * electionTicks
)

// deadNode is a node that is presumed dead, and whose port has just refused another dial.
type deadNode struct {
	node  int32
	epoch int64 // of its broker, as it was before the dial; 0 if none was live
	// othersHeard says that, between the first refusal and this one, this controller granted a new heartbeat of every
	// other live broker. So it is not this controller that is cut off.
	othersHeard bool
}

// portWatch dials the nodes that have disconnected from a server.
type portWatch struct {
	c      *Controller
	server *rpc.Server

	mu      host.Mutex
	probing map[int32]bool // by node
}

func (c *Controller) watchPorts(s *rpc.Server) {
	if c.cfg.Pool == nil {
		return
	}
	w := &portWatch{c: c, server: s, probing: map[int32]bool{}}
	w.mu.Init(c.h)
	s.OnDisconnect(func(node int32) {
		if node != c.cfg.Node && w.setProbing(node, true) {
			c.h.Go(c.root, "controller.probe", func(sc *host.Scope) {
				w.probe(sc, node)
				w.setProbing(node, false)
			})
		}
	})
}

func (w *portWatch) setProbing(node int32, probing bool) (changed bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	changed = w.probing[node] != probing
	if probing {
		w.probing[node] = true
	} else {
		delete(w.probing, node)
	}
	return changed
}

// probe dials a node four times a tick, and tells the raft task of each refusal once the node is presumed dead.
func (w *portWatch) probe(sc *host.Scope, node int32) {
	c := w.c
	sc, cancel := sc.Child(0)
	defer cancel()
	patience := w.patience(sc, node)
	// After the patience, the dials must outlast an election, the other brokers' heartbeats and a read lease.
	outlast := electionTicks*c.cfg.Tick + 2*c.cfg.Lease.ReadLease()
	hasty := c.cfg.HastyFences
	var firstRefusal host.Time
	for began := c.h.Now(); c.h.Now() < began.Add(patience()+outlast); {
		addr, epoch := c.watchedPort(node)
		if addr == "" || c.done.Done() || w.server.IsConnected(node) {
			return
		}
		othersHeard := firstRefusal != 0 && c.hasHeardOthers(node, firstRefusal)
		responded, refused := c.cfg.Pool.Probe(sc, addr, c.cfg.Tick)
		switch {
		case responded || w.server.IsConnected(node):
			return
		case !refused:
		case firstRefusal == 0:
			firstRefusal = c.h.Now()
			c.requestHeartbeats(sc, node)
		case hasty || c.h.Now().Sub(firstRefusal) >= patience():
			c.queue.TryPush(event{dead: &deadNode{node, epoch, hasty || othersHeard}})
		}
		if c.h.Sleep(sc, c.cfg.Tick/4) != nil {
			return
		}
	}
}

// patience pings a node until sc ends. Its result tells for how long the port must refuse, given the responses so far.
func (w *portWatch) patience(sc *host.Scope, node int32) func() time.Duration {
	c := w.c
	var ticks atomic.Int64
	ticks.Store(silentRefusalTicks)
	if c.cfg.Ping != nil {
		c.h.Go(sc, "controller.ping", func(sc *host.Scope) {
			if c.cfg.Ping(sc, node) {
				ticks.Store(runningRefusalTicks)
			}
		})
	}
	return func() time.Duration { return time.Duration(ticks.Load()) * c.cfg.Tick }
}

// watchedPort returns the address of a node whose death this controller would act on, or "". A leader watches the live
// brokers. A follower watches its leader, also during the election that may follow.
func (c *Controller) watchedPort(node int32) (addr string, epoch int64) {
	var b metadata.Broker
	c.Read(func(s *metadata.State) { b, _ = s.Broker(node) })
	if b.Live {
		epoch = b.Epoch
	}
	leader := c.hint()
	switch {
	case leader.Member != 0 && leader.Node == node:
		return leader.Addr, epoch
	case b.Live && (leader.Member == 0 || leader.Member == c.member):
		return b.Address, epoch
	}
	return "", 0
}

// requestHeartbeats has a leader ask every live broker except one for a heartbeat. An early fence waits for those, and
// an idle broker's next one can be half a second away. A request that fails only costs that time.
func (c *Controller) requestHeartbeats(sc *host.Scope, except int32) {
	leads, _ := c.Leads()
	if !leads {
		return
	}
	var brokers []metadata.Broker
	c.Read(func(s *metadata.State) { brokers = s.Brokers() })
	for _, b := range brokers {
		if b.Live && b.ID != except {
			c.h.Go(sc, "controller.request-heartbeat", func(sc *host.Scope) {
				_, _ = c.cfg.Pool.Call(sc, b.Address, api.RequestHeartbeat, nil, c.cfg.Lease.Every)
			})
		}
	}
}

// hasHeardOthers reports whether this member has granted, to every live broker except one, a heartbeat that arrived
// after a moment. Each grant took a quorum round.
func (c *Controller) hasHeardOthers(except int32, after host.Time) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return !slices.ContainsFunc(c.state.Brokers(), func(b metadata.Broker) bool {
		last, _ := c.signOf(b.ID)
		return b.Live && b.ID != except && (last.beat.Epoch != b.Epoch || last.arrived <= after)
	})
}

// noteDead runs in the raft task.
func (c *Controller) noteDead(d deadNode) {
	probe.Hit(probe.ControllerPortRefused)
	status := c.node.BasicStatus()
	isLeader := func(m api.Member) bool { return m.ID == status.Lead && m.Node == d.node }
	if status.RaftState == raft.StateFollower && slices.ContainsFunc(c.Members(), isLeader) {
		c.replaceLeader(status.Lead, "it has disconnected, and its cluster port refuses connections")
	} else {
		c.campaignInTurn() // the other voters may have presumed the leader dead only since the last attempt
	}
	epoch := lease.Epoch{Broker: d.node, Epoch: d.epoch}
	if d.othersHeard && c.mayFenceEarly(epoch) {
		c.due() // notes a pause of this member, which the broker is not blamed for
		c.grants.Refused(epoch, c.h.Now())
		c.due()
	}
}

// mayFenceEarly reports whether the store alone fences the WALs of an epoch, and another broker could take over.
func (c *Controller) mayFenceEarly(e lease.Epoch) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	hasSuccessor := false
	for _, b := range c.state.Brokers() {
		last, _ := c.signOf(b.ID)
		if b.Live && last.beat.Epoch == b.Epoch && last.beat.StoreCannotFence {
			return false
		}
		hasSuccessor = hasSuccessor || b.Live && !b.Draining && b.ID != e.Broker
	}
	return hasSuccessor && fencedByStore(c.state, e)
}

// noteFence passes a command that was applied on to the leases, if it is a fence.
func (c *Controller) noteFence(cmd *metadatapb.Command) {
	fence := cmd.GetFence()
	if fence != nil && c.grants != nil && !host.Buggify(c.h, "controller.fence.unpaused") {
		age := c.h.Wall().Sub(time.UnixMilli(cmd.GetWallMs()))
		c.grants.FenceApplied(fence.GetBroker(), age, c.h.Now())
	}
}

// fencedByStore reports whether all WALs of an epoch are object WALs without zonal stores. A zonal store can lose a
// tombstone (rule 109), and a volume is back sooner with its restarted broker than on another machine.
func fencedByStore(s *metadata.State, e lease.Epoch) bool {
	held := s.HeldBy(e.Broker, e.Epoch)
	needsLease := func(w metadata.WAL) bool { return !w.OfObjects() || len(s.ZonalList(w.ID).Stores) > 0 }
	return len(held) > 0 && !slices.ContainsFunc(held, needsLease)
}
