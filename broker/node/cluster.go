package node

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/weirmq/weir/broker"
	"github.com/weirmq/weir/controller"
	"github.com/weirmq/weir/controller/lease"
	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/controller/remote"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/longtimer"
	"github.com/weirmq/weir/internal/rpc"
)

// peerCallsMax bounds the calls in flight between two nodes. Forwarded requests and long polls take half at most.
const peerCallsMax = 16384

// clusterMode runs a node that talks to other nodes: its broker follows the controllers over RPC and holds a lease.
type clusterMode struct{ *Node }

func (n *Node) has(role rpc.Roles) bool { return n.cfg.roles()&role != 0 }

func (n clusterMode) open(sc *host.Scope) (_ broker.Cluster, err error) {
	for _, step := range []func(*host.Scope) error{n.place, n.convertStandalone, n.join, n.finishConversion} {
		if err := step(sc); err != nil {
			return nil, err
		}
	}
	n.startJobs(needsCluster)
	if n.controller != nil {
		if err := n.refuseRemoved(sc); err != nil {
			return nil, err
		}
	}
	if !n.has(rpc.RoleBroker) {
		return nil, n.serve(sc)
	}
	if n.client, err = n.openClient(sc); err != nil {
		return nil, err
	}
	return &member{
		h: n.h, client: n.client, pool: n.peers, node: n.id(), maxLevel: n.cfg.maxLevel(), rumours: &n.rumours,
		inbound: &n.inbound, fencingFault: n.cfg.fencingFault,
	}, nil
}

// clusterHost is the host for every rpc pool and server of the node.
func (n *Node) clusterHost() host.Host {
	network := host.WithNetwork(n.h, n.cfg.ClusterNetwork).Network()
	h := host.WithNetwork(n.h, &meteredNetwork{Network: network, rack: n.cfg.Rack, traffic: &n.peerTraffic})
	if timers, isSimulated := n.h.(longtimer.Simulator); isSimulated {
		return hostWithTimers{h, timers}
	}
	return h
}

// hostWithTimers keeps the simulator's short timers, which host.WithNetwork hides.
type hostWithTimers struct {
	host.Host
	longtimer.Simulator
}

// join opens the connections, the store and the controller, and stores the node's identity.
func (n clusterMode) join(sc *host.Scope) error {
	if err := n.openGuard(sc, true); err != nil {
		return err
	}
	if err := n.chooseID(sc); err != nil {
		return err
	}
	self := rpc.Identity{Cluster: rpc.Cluster(n.cluster), Node: n.id(), Roles: n.cfg.roles()}
	n.routes.start(sc, n.Node, self)
	h, router := n.clusterHost(), n.routes.Router
	n.pool = rpc.NewPool(sc, h, rpc.PoolConfig{Identity: self, Down: n.routes.linkDown, Router: router})
	n.peers = rpc.NewPool(sc, h, rpc.PoolConfig{Identity: self, Calls: peerCallsMax, Router: router})
	serving := rpc.ServerConfig{Identity: self, Listen: n.cfg.ClusterListen, InFlight: peerCallsMax}
	if n.has(rpc.RoleController) {
		serving.Router = router
	}
	if n.has(rpc.RoleBroker) {
		transit := n.cfg.transitShare()
		serving.RequestMemory, serving.AnswerMemory = transit, transit
	}
	n.server = rpc.NewServer(h, serving)
	n.registerLoad()
	n.registerConsole()
	NewConsoleRelay(n.Node).register()
	n.registerUsage()
	n.registerHealth()
	settingsPeers{n.Node}.register()
	if n.has(rpc.RoleController) {
		if err := n.guard.verifyBeforeJoining(sc); err != nil {
			return err
		}
		if err := n.openMember(sc); err != nil {
			return err
		}
		n.routes.controller.Store(n.controller)
		n.controller.Register(n.server)
	} else {
		n.registerReferral()
	}
	if err := n.settle(); err != nil {
		return err
	}
	return n.guard.verifyAsOnlyController(sc)
}

// onlyController reports whether this node's controller leads and has no other member.
func (n *Node) onlyController() bool {
	if n.controller == nil {
		return false
	}
	leads, _ := n.controller.Leads() // a single one does as soon as it is open
	return leads && len(n.controller.Members()) == 1
}

func (n *Node) leases() lease.Config { return lease.Config{Length: n.cfg.Lease} }

// openMember opens this node's controller.
func (n *Node) openMember(sc *host.Scope) error {
	cfg := controller.Config{
		Volume: volumeMeta, Cluster: n.cluster, LogBytes: n.cfg.MetaBytes, SlabBytes: min(n.cfg.SlabBytes, 1<<20),
		Pool: n.pool, Addr: n.cfg.clusterAddr(), Node: n.id(), Lease: n.leases(), Tick: n.cfg.Tick,
		Gossip: n.seen, Ping: n.ping, MaxLevel: n.cfg.maxLevel(), Observer: n.cfg.RaftObserver, Home: n.balancer.Home,
		HastyFences: n.cfg.HastyFences, StoreVerified: n.guard.verified.Load,
		Dead: func(err error) { n.fail(fmt.Errorf("this node's controller failed: %w", err)) },
	}
	if !n.founds {
		cfg.Join = n.seeds
	}
	var err error
	if n.controller, err = controller.Open(sc, n.h, cfg); err != nil || !n.founds {
		return err
	}
	return n.raiseLevel(sc)
}

// openClient opens a replica of the metadata that follows the controllers.
func (n *Node) openClient(sc *host.Scope) (*remote.Client, error) {
	addresses := slices.Clone(n.seeds)
	if n.controller != nil {
		addresses = union(addresses, n.cfg.clusterAddr())
	}
	return remote.Open(sc, n.h, remote.Config{
		Pool: n.pool, Addresses: addresses, Cluster: n.cluster, Lease: n.leases(),
	})
}

func (n clusterMode) admit(sc *host.Scope) error {
	n.epochs.register(n.server)
	n.inbound.register(n.Node)
	n.client.Register(n.server)
	if err := n.serve(sc); err != nil {
		return err
	}
	if err := n.follow(sc, n.client); err != nil {
		return err
	}
	if _, err := checkLevel(n.client, n.cfg.maxLevel()); err != nil {
		return err
	}
	if err := refuseUnsafeWALChange(n.Node, n.cfg.ObjectWAL); err != nil {
		return err
	}
	if err := n.guard.verify(sc, clientView(n.client)); err != nil {
		return err
	}
	if err := n.awaitUpgrade(sc, n.client); err != nil {
		return err
	}
	if err := refuseStoredUsers(n.Node); err != nil {
		return err
	}
	// The only controller has verified the stores before it served heartbeats, when no broker could show that it runs.
	refuseWritten := func() error { return n.wals.refuseWritten(sc, n.Node, clientView(n.client)) }
	if err := n.guard.retry(sc, refuseWritten); err != nil {
		return err
	}
	n.startJobs(needsStore)
	return n.refuseDouble(sc, n.client)
}

// commit does nothing, because in a cluster the operator raises the level.
func (clusterMode) commit(*host.Scope) error { return nil }

func (n clusterMode) ready(sc *host.Scope) error {
	if n.Broker() == nil {
		n.guard.verifyInBackground(sc)
	} else {
		n.h.Go(n.epochs.scope, "node.broker", n.epochs.watch)
		n.h.Go(n.epochs.scope, "node.fenced", func(sc *host.Scope) { abandonFenced(sc, n.Node) })
		n.h.Go(n.epochs.scope, "node.isolation", (&isolationWatch{n: n.Node}).run)
		n.h.Go(n.epochs.scope, "node.inbound", n.inbound.run)
	}
	if n.controller != nil {
		n.h.Go(n.guard.tasks, "node.voters", n.watchVoters)
	} else {
		n.h.Go(n.guard.tasks, "node.track", n.trackControllers)
	}
	n.h.Go(n.guard.tasks, "node.links", (&peerLinks{n: n.Node}).run)
	n.settings.Start(n.guard.tasks, settingsPeers{n.Node}, n.id(), n.identity.Disk)
	return n.startGossip(sc)
}

func (n clusterMode) awaitFailure(sc *host.Scope) error {
	_, err := n.failed.Wait(sc, 0)
	return err
}

// serve answers other nodes from here on.
func (n *Node) serve(sc *host.Scope) error {
	if err := n.server.Start(sc); err != nil {
		return fmt.Errorf("listen for other nodes on %s: %w (--cluster-listen)", n.cfg.ClusterListen, err)
	}
	// Nodes that start at the same time found nobody when they looked before: now one of any two sees the other.
	others := slices.DeleteFunc(n.cfg.others(), func(addr string) bool { return !slices.Contains(n.seeds, addr) })
	n.h.Go(sc, "node.compare", func(sc *host.Scope) {
		if err := n.compare(sc, n.pool, others); err != nil && sc.Err() == nil {
			n.fail(err)
		}
	})
	return nil
}

// follow waits until the replica shows the cluster as it is.
func (n *Node) follow(sc *host.Scope, client *remote.Client) error {
	defer n.cfg.Waits.SetQuorum(false)
	for {
		child, cancel := sc.Child(n.h.Now().Add(followTells))
		_, err := client.Sync(child)
		late := child.Err() != nil
		cancel()
		switch {
		case err == nil:
			return nil
		case !errors.Is(err, remote.ErrNoLeader) && !late || sc.Err() != nil:
			return fmt.Errorf("replicate the metadata: %w", err)
		case n.failed.Done():
			_, why := n.failed.Wait(nil, 0)
			return why
		}
		n.cfg.Waits.SetQuorum(true)
		n.h.Log().Warn("waiting for controller quorum", "addresses", n.controllers(), "last", err)
	}
}

// followTells is how long a start waits for the controllers before it says so, each time.
const followTells = 5 * time.Second

// fail ends the node by itself.
func (n *Node) fail(err error) {
	n.h.Log().Error("node failed; shutting down", "error", err)
	n.failed.Complete(struct{}{}, err)
	if !n.serves.Load() {
		n.abort()
	}
}

// Controller returns the node's controller, nil without that role.
func (n *Node) Controller() *controller.Controller { return n.controller }

// Metadata returns what the node knows of the cluster.
func (n *Node) Metadata() metadata.Service {
	if n.client != nil {
		return n.client
	}
	return n.controller
}

var _ broker.Cluster = (*member)(nil)
