package controller

import (
	"slices"

	"go.etcd.io/raft/v3"

	"github.com/weirmq/weir/controller/api"
	"github.com/weirmq/weir/controller/lease"
	"github.com/weirmq/weir/host"
	"github.com/weirmq/weir/internal/probe"
	"github.com/weirmq/weir/metadata"
	"github.com/weirmq/weir/rpc"
)

// When a process dies, its kernel closes its connections and refuses new ones. A controller that sees both need not
// wait for a lease or an election timeout (rule 120). A firewall can look the same, so a refusal is never proof.

// portProbes is how often a disconnected node's port is dialled, a quarter of a tick apart. Together they outlast a
// read lease, and each refusal wakes the raft task, so that the fence need not wait for a tick.
const portProbes = 12

// refusedPort says that a node has no connection to this controller, and that its port has refused one.
type refusedPort struct {
	node  int32
	epoch int64 // of its broker, as it was before the dial; 0 if none was live
	at    host.Time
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

func (w *portWatch) probe(sc *host.Scope, node int32) {
	c := w.c
	for attempt := range portProbes {
		addr, epoch := c.watchedPort(node)
		if addr == "" || c.done.Done() || w.server.IsConnected(node) {
			return
		}
		responded, refused := c.cfg.Pool.Probe(sc, addr, c.cfg.Tick)
		if responded {
			return
		}
		// The first attempt does not count, because a live node needs a moment to connect again.
		if refused && attempt > 0 && !w.server.IsConnected(node) {
			c.queue.TryPush(event{refused: &refusedPort{node, epoch, c.h.Now()}})
		}
		if c.h.Sleep(sc, c.cfg.Tick/4) != nil {
			return
		}
	}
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

// noteRefusal runs in the raft task.
func (c *Controller) noteRefusal(r refusedPort) {
	probe.Hit(probe.ControllerPortRefused)
	c.refused = r
	status := c.node.BasicStatus()
	isLeader := func(m api.Member) bool { return m.ID == status.Lead && m.Node == r.node }
	if status.RaftState == raft.StateFollower && slices.ContainsFunc(c.Members(), isLeader) {
		c.replaceLeader(status.Lead)
	} else {
		c.campaignInTurn() // the other voters may have seen the refusal only since the last attempt
	}
	c.due()
}

// shortenLease passes the last refusal on to the leases. It stays valid for a lease, because this member may be elected
// only after it, and then hears of the other brokers later still.
func (c *Controller) shortenLease(now host.Time) {
	r := c.refused
	if r.epoch == 0 || now >= r.at.Add(c.cfg.Lease.Length) {
		return
	}
	if e := (lease.Epoch{Broker: r.node, Epoch: r.epoch}); c.mayFenceEarly(e, now) {
		c.grants.Refused(e)
		c.refused = refusedPort{}
	}
}

// mayFenceEarly reports whether the store alone fences the WALs of an epoch, and another broker could take over.
func (c *Controller) mayFenceEarly(e lease.Epoch, now host.Time) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !fencedByStore(c.state, e) {
		return false
	}
	hasSuccessor := false
	for _, b := range c.state.Brokers() {
		last, heard := c.signOf(b.ID)
		heard = heard && last.beat.Epoch == b.Epoch
		switch {
		case !b.Live:
		case heard && last.beat.StoreCannotFence:
			return false
		case b.ID == e.Broker:
		case !heard: // it may yet report that the store cannot fence
			return false
		case !b.Draining && now < last.at.Add(c.cfg.Lease.Length):
			hasSuccessor = true
		}
	}
	return hasSuccessor
}

// fencedByStore reports whether all WALs of an epoch are object WALs without zonal stores. A zonal store can lose a
// tombstone (rule 109), and a volume is back sooner with its restarted broker than on another machine. Below the level,
// a broker may be of a release that has no read lease.
func fencedByStore(s *metadata.State, e lease.Epoch) bool {
	held := s.HeldBy(e.Broker, e.Epoch)
	needsLease := func(w metadata.WAL) bool { return !w.OfObjects() || len(s.ZonalList(w.ID).Stores) > 0 }
	return s.Level() >= metadata.LevelBoundedWork && len(held) > 0 && !slices.ContainsFunc(held, needsLease)
}
