package node

import (
	"slices"
	"sync/atomic"
	"time"

	"github.com/weirmq/weir/controller"
	"github.com/weirmq/weir/controller/health"
	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/rpc"
)

// fenceSlack is how much longer than a lease the controllers may take to fence a dead broker.
const fenceSlack = 5 * time.Second

// fencedWithin returns the time after which a broker that is unreachable and still live has a failed link. The
// controllers may lose their leader just before the fence, which this node notices only when its own lease ends.
func fencedWithin(lease time.Duration) time.Duration {
	return lease + max(fenceSlack, lease+peerLinksEvery)
}

// routes relays the node's connections through the controllers when a direct link has failed (rule 90). The router's
// tasks start with the first connection, while the node is still being set up, so they read only these atomic fields.
type routes struct {
	*rpc.Router // nil on a standalone server
	controller  atomic.Pointer[controller.Controller]
	relays      atomic.Pointer[[]string]
	live        atomic.Pointer[map[string]liveBroker] // by address; empty while the node has no quorum
}

// liveBroker is a broker epoch that the node has seen live, with a quorum in place, ever since the time since. The
// controllers could have fenced it at any point in that period.
type liveBroker struct {
	id    int32
	epoch int64
	term  uint64 // of the controller leader; a new one gives every broker a whole lease again
	since host.Time
}

// stillLive reports whether the epoch is live in the current metadata. The controllers may have fenced it, or
// elected another leader, since the last refresh.
func (b liveBroker) stillLive(n *Node) (live bool) {
	n.Metadata().Read(func(s *metadata.State) {
		current, _ := s.Broker(b.id)
		_, term := s.Index()
		live = current.Live && current.Epoch == b.epoch && term == b.term
	})
	return live
}

func (r *routes) start(sc *host.Scope, n *Node, self rpc.Identity) {
	r.relays.Store(new(n.controllers()))
	r.live.Store(&map[string]liveBroker{})
	r.Router = rpc.NewRouter(sc, n.clusterHost(), rpc.RouterConfig{
		Identity: self, Relays: func() []string { return *r.relays.Load() }, Member: r.isMember,
	})
}

// refresh updates the relays and the live brokers from the metadata. Only one task calls it.
func (r *routes) refresh(n *Node) {
	r.relays.Store(new(n.controllers()))
	_, hasQuorum := n.Lease()
	if n.controller != nil {
		hasQuorum = n.controller.Status().Leader.Member != 0
	}
	var brokers []metadata.Broker
	var term uint64
	if hasQuorum {
		n.Metadata().Read(func(s *metadata.State) {
			brokers = s.Brokers()
			_, term = s.Index()
		})
	}
	before, live := *r.live.Load(), map[string]liveBroker{}
	for _, b := range brokers {
		switch known := before[b.Address]; {
		case !b.Live:
		case known.epoch == b.Epoch && known.term == term:
			live[b.Address] = known
		default:
			live[b.Address] = liveBroker{b.ID, b.Epoch, term, n.h.Now()}
		}
	}
	r.live.Store(&live)
}

// linkDown is rpc.PoolConfig.Down for the pool that carries Raft.
func (r *routes) linkDown(addr string, _ rpc.Class, _ error) {
	if c := r.controller.Load(); c != nil {
		c.LinkDown(addr)
	}
}

func (r *routes) isMember(addr string) (member bool) {
	c := r.controller.Load()
	if c == nil {
		return false
	}
	c.Read(func(s *metadata.State) {
		member = slices.ContainsFunc(s.Brokers(), func(b metadata.Broker) bool { return b.Address == addr })
	})
	return member || slices.Contains(addressesOf(c.Members()), addr)
}

// facts returns the node's failed links.
func (r *routes) facts(n *Node) (links []health.Link) {
	leases := n.leases()
	_ = leases.Fill() // the start has checked it
	for _, f := range r.Failures() {
		b, live := (*r.live.Load())[f.Addr]
		switch {
		case f.ProbedAt == f.Since: // one probe proves little: a relay may resolve a restarted node's name sooner
		case f.Relay != "":
			links = append(links, health.Link{From: n.id(), To: f.Node, Relayed: true, Relay: f.RelayNode})
		// No path reaches the broker, yet the controllers have had time to fence it and have not. So the broker is alive, and
		// the link is at fault.
		case live && f.ProbedAt.Sub(max(f.Since, b.since)) >= fencedWithin(leases.Length):
			if b.stillLive(n) {
				links = append(links, health.Link{From: n.id(), To: b.id})
			}
		}
	}
	return links
}
