package node

import (
	"cmp"
	"slices"
	"time"

	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/longtimer"
	"github.com/weirmq/weir/internal/probe"
)

// Bounds of a broker's leave.
const (
	stopDrain = 30 * time.Second // for partitions to move away and uploads to end
	stopLeave = 5 * time.Second  // for the controllers to let the broker go
	// For the clients that a load balancer has sent just before it noticed the drain.
	stopLastRouted = time.Second
	// For the volume of its WAL to be deleted: what the drain left of its time, and this at the least. After a notice
	// a machine is there for 20 s longer than the drain may take, and the steps between the two need half of them.
	stopRemove = 10 * time.Second
)

// Leave is Stop with another bound for the drain: before its machine is taken away a node has more time than for a
// restart. A node that is alone has nobody to drain to.
func (n *Node) Leave(sc *host.Scope, drain time.Duration) error {
	n.cfg.StopDrain = drain
	return n.Stop(sc)
}

// drain has the broker's partitions moved to other brokers and uploads what they owe, as far as that can be done in
// time. It returns until when it had.
func (n *Node) drain(sc *host.Scope) (until host.Time) {
	began, length := n.h.Now(), longtimer.StopDrain.Start(n.h, cmp.Or(n.cfg.StopDrain, stopDrain))
	until = began.Add(length)
	if n.failed.Done() {
		return until
	}
	shedding := host.NewGroup(n.h, sc) // beside the moves, which may take all the time
	if n.cfg.DrainDelay > 0 {
		shedding.Go("node.shed", func(sc *host.Scope) error {
			// The last quarter is left for uploads and deregistration.
			shedClients(sc, n, began.Add(min(n.cfg.DrainDelay+stopLastRouted, length/2)), began.Add(length*3/4))
			return nil
		})
	}
	if err := n.Broker().Drain(sc, until); err != nil {
		n.h.Log().Warn("stopping before the drain completed", "error", err)
	}
	_ = shedding.Wait() // its task returns no error
	return until
}

// shedClients serves on until from, and then sends the broker's clients away by until. It returns as soon as they have
// no other broker to go to, as when the whole cluster stops.
func shedClients(sc *host.Scope, n *Node, from, until host.Time) {
	for canServeElsewhere(n) {
		if n.h.Now() >= from {
			probe.Hit(probe.NodeShedsClients)
			n.Broker().ShedClients(sc, until)
			return
		}
		if n.h.Sleep(sc, stopLook) != nil {
			return
		}
	}
}

// canServeElsewhere reports whether the broker can still forward to another, which takes over its clients. A lease
// that lapses during an election comes back, so that alone does not end the wait.
func canServeElsewhere(n *Node) (found bool) {
	n.client.Read(func(s *metadata.State) {
		found = slices.ContainsFunc(s.Seats(), func(seat metadata.Seat) bool { return seat.Broker != n.id() })
	})
	return found && !n.health.isolated.Load() && !n.Broker().HealthFacts().Failed
}

// stopBroker closes in place what the drain left, takes the broker out of the cluster, and removes its WAL, for which
// there is time until then, and a little in any case. What even so stays in the WAL others recover.
func (n *Node) stopBroker(sc *host.Scope, until host.Time) error {
	n.health.closed.Store(true)
	if err := n.Broker().Stop(sc); err != nil {
		return err
	}
	if err := n.Broker().Deregister(sc, n.h.Now().Add(stopLeave)); err != nil {
		n.h.Log().Warn("broker deregistration failed; the controller will fence this broker", "error", err)
		return nil
	}
	if err := n.Broker().RemoveWAL(sc, max(until, n.h.Now().Add(stopRemove))); err != nil {
		n.h.Log().Warn("left the cluster without deleting the WAL volume; another broker with access will delete it, or "+
			"this one after a restart", "error", err)
	}
	return nil
}
