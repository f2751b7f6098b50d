package reference

import (
	"fmt"
	"slices"
	"time"

	"github.com/weirmq/weir/broker"
	"github.com/weirmq/weir/broker/node"
	"github.com/weirmq/weir/controller/elastic/fleet"
	"github.com/weirmq/weir/controller/elastic/scale"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/rpc"
	"github.com/weirmq/weir/internal/zone"
	"github.com/weirmq/weir/sim"
	"github.com/weirmq/weir/sim/simfleet"
	"github.com/weirmq/weir/sim/simnode"
)

// The cluster at full scale.
const (
	controllers       = 3
	targetUtilisation = 0.8
	fleetMin          = 2 // without the controllers' brokers, so that one can recover the other's WAL

	walSize       = 3 << 30 // --wal-size
	walVolumeGiB  = 4
	bootVolumeGiB = 16
	tailCache     = 1536 << 20       // of --memory 4GiB
	indexCache    = 128 << 20        // likewise
	uploadSize    = 256 << 20        // --upload-size with a volume WAL, as in the published comparison
	uploadAge     = 30 * time.Second // --upload-age, likewise

	// initialMargin is the growth that the first brokers have room for, as after the autoscaler's scale-in.
	initialMargin = 1.05

	noticePeriod = 2 * time.Minute
	noticeDrain  = 100 * time.Second // the default of --notice-drain
	restartDelay = time.Second

	kafkaPort, clusterPort = ":9092", ":7070"
)

// cluster runs weir on three controller machines and on the instances that the autoscaler launches.
type cluster struct {
	w       *sim.World
	o       *Options
	scale   byteScale
	volumes *sim.Cloud
	fleet   *simfleet.Fleet
	store   *storeMeter
	network *zoneMeter

	servers []*server // on machines that are powered on, controllers first
	exits   []string  // why processes ended by themselves
}

// server is a machine and the weir process on it.
type server struct {
	machine  *sim.Machine
	zone     string             // "" if there is only one
	id       int32              // of a controller
	instance *simfleet.Instance // nil for a controller
	node     *node.Node         // nil unless it serves
	stopping bool
}

func newCluster(w *sim.World, o *Options, store *storeMeter, network *zoneMeter) *cluster {
	c := &cluster{w: w, o: o, scale: byteScale(o.ByteScale), store: store, network: network}
	c.volumes = w.Cloud(sim.CloudConfig{Attach: o.Cloud.Attach, Detach: o.Cloud.Detach})
	c.fleet = simfleet.New(w,
		simfleet.Config{
			Boot: o.Cloud.Boot, Jitter: bootJitter, Grace: time.Minute, Call: time.Second, Silent: true, Zones: o.zoneNames(),
		},
		simfleet.Hooks{
			Boot:     func(i *simfleet.Instance) { c.add(&server{machine: i.Machine, zone: i.Zone, instance: i}) },
			Shutdown: c.shutDown,
			PowerOff: c.remove,
		})
	for id := range int32(controllers) {
		c.add(&server{machine: w.Machine(controllerName(id + 1)), zone: o.zoneOf(int(id)), id: id + 1})
	}
	c.fleet.Prelaunch(fleet.Spot, o.spotBrokers(o.From, initialMargin))
	return c
}

func controllerName(id int32) string { return fmt.Sprint("controller-", id) }

func controllerAddrs() (addrs []string) {
	for id := range int32(controllers) {
		addrs = append(addrs, controllerName(id+1)+clusterPort)
	}
	return addrs
}

func (c *cluster) add(s *server) {
	c.servers = append(c.servers, s)
	c.volumes.SetZone(s.machine, s.zone)
	c.network.places[s.machine.Name()] = place{zone: s.zone}
	// The simulator has no CPU, so the link is narrowed to what the cores can carry.
	s.machine.SetBandwidth(int64(c.o.Prices.Capacity()))
	c.boot(s)
}

func (c *cluster) remove(i *simfleet.Instance) {
	c.servers = slices.DeleteFunc(c.servers, func(s *server) bool {
		s.stopping = s.stopping || s.instance == i
		return s.instance == i
	})
}

// boot starts the process, and restarts it when it exits unasked.
func (c *cluster) boot(s *server) {
	if s.stopping {
		return
	}
	simnode.Program{
		Config:    func(h host.Host) node.Config { return c.config(s, h) },
		OnServing: func(_ host.Host, _ *host.Scope, n *node.Node) { s.node = n },
		OnFailure: func(err error) {
			if s.stopping {
				return
			}
			s.node = nil
			at := s.machine.Host().Wall().Format(time.TimeOnly)
			c.exits = append(c.exits, fmt.Sprintf("%s at %s: %v", s.machine.Name(), at, err))
			c.w.After(host.Time(restartDelay), func() { c.boot(s) })
			s.machine.KillWith(sim.KeepUnsynced)
		},
	}.Launch(s.machine)
}

// shutDown handles SIGTERM or a spot interruption notice as weir server does.
func (c *cluster) shutDown(i *simfleet.Instance, _ time.Duration) {
	s := c.servers[slices.IndexFunc(c.servers, func(s *server) bool { return s.instance == i })]
	exit := func() {
		s.node = nil
		if !i.Reclaimed { // a reclaimed instance is billed until its notice period ends
			c.fleet.PowerOff(i)
		}
		s.machine.KillWith(sim.KeepUnsynced)
	}
	s.stopping = true
	if s.node == nil {
		exit()
		return
	}
	h := s.machine.Host()
	h.Go(nil, "shutdown", func(sc *host.Scope) {
		var err error
		if i.Reclaimed {
			err = s.node.Leave(sc, noticeDrain)
		} else {
			err = s.node.Stop(sc)
		}
		if err != nil {
			h.Log().Warn("shutdown failed", "error", err)
		}
		exit()
	})
}

// config returns weir's defaults and the settings above, with every size converted to the byte scale.
func (c *cluster) config(s *server, h host.Host) node.Config {
	cfg := node.Default(2 * c.scale.frames(tailCache)) // a node this small gives half its memory to the tail cache
	cfg.IndexMemory = indexCache
	cfg.Listen, cfg.ClusterListen = s.machine.Name()+kafkaPort, s.machine.Name()+clusterPort
	cfg.Join, cfg.AutoCreate = controllerAddrs(), false
	cfg.Store, cfg.Volumes = c.store.wrap(c.w.Store(h)), c.volumes.On(h)
	cfg.SlabBytes, cfg.WALCapacity, cfg.MetaBytes = 64<<10, c.scale.frames(walSize), 32<<20
	d := c.o.deployment()
	cfg.UploadAge, cfg.UploadBytes = d.UploadAge, c.scale.down(float64(d.UploadBytes))
	cfg.ObjectBytes = c.scale.down(float64(max(cfg.ObjectBytes, d.UploadBytes)))
	cfg.Merge = broker.Merge{
		SmallRunBytes: uint64(c.scale.down(32 << 10)),
		// Superseded checkpoints are most of a scaled object, but a negligible part of a real one. They must not make
		// it look worth rewriting, and nothing else expires in the run.
		ReclaimDelay: 100 * 24 * time.Hour,
	}
	cfg.Rack = s.zone
	if c.o.ObjectWAL {
		cfg.ObjectWAL, cfg.WALLinger = true, d.WALLinger
		cfg.WALFullSize = c.scale.realSize
	}
	if c.o.WALBudget > 0 {
		cfg.WALLinger = c.o.budgetInterval()
		cfg.WALLingerIsBudget = true
	}
	if !c.o.smallControllers() {
		cfg.Listeners.BootstrapBrokers = []int32{1, 2, 3} // see bootstrap
	}
	if c.o.Routing {
		cfg.Zones.Routing = zone.Routing{
			Enabled: true, FirstPort: zone.DefaultFirstPort, Ports: zone.DefaultPorts,
			MinRate: c.scale.down(float64(d.Routing.MinRate)), Scale: c.scale,
		}
	}
	if i := s.instance; i != nil {
		cfg.Roles, cfg.Instance, cfg.Spot = rpc.RoleBroker, i.ID, i.Market == fleet.Spot
		cfg.Capacity = c.scale.down(c.o.Prices.Capacity())
		return cfg
	}
	cfg.NodeID, cfg.Form = s.id, s.id == 1
	cfg.Scale = scale.Config{
		Provider: c.fleet.On(h), Min: c.o.fleetMin(), Max: FleetMax, Target: targetUtilisation,
		Lead: c.o.Cloud.lead(), Headroom: c.o.Headroom, Schedule: c.o.Schedule,
	}
	if c.o.smallControllers() {
		cfg.Roles = rpc.RoleController
	} else {
		cfg.Capacity = c.scale.down(c.o.Prices.Capacity() * c.o.ControllerCapacity)
	}
	return cfg
}

// brokers returns the servers whose broker is up.
func (c *cluster) brokers() (list []*server) {
	for _, s := range c.servers {
		if s.node != nil && c.isBroker(s) {
			list = append(list, s)
		}
	}
	return list
}

func (c *cluster) isBroker(s *server) bool { return s.instance != nil || !c.o.smallControllers() }

// started reports whether every process is up.
func (c *cluster) started() bool {
	return !slices.ContainsFunc(c.servers, func(s *server) bool { return s.node == nil })
}

// bootstrap returns the address of a broker that is up, as a load balancer with health checks would, or "". If the
// controllers are brokers, it is one of theirs.
func (c *cluster) bootstrap(attempt int) string {
	up := c.brokers()
	if !c.o.smallControllers() {
		up = slices.DeleteFunc(up, func(s *server) bool { return s.instance != nil })
	}
	if len(up) == 0 {
		return ""
	}
	return up[attempt%len(up)].machine.Name() + kafkaPort
}
