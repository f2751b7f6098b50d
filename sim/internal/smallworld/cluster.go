package smallworld

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/weirmq/weir/broker"
	"github.com/weirmq/weir/broker/node"
	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/controller/metadata/metadatapb"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/rpc"
	"github.com/weirmq/weir/internal/zone"
	"github.com/weirmq/weir/sim"
	"github.com/weirmq/weir/sim/internal/resident"
	"github.com/weirmq/weir/sim/internal/zonalstores"
	"github.com/weirmq/weir/sim/simnode"
)

const (
	controllerCount = 3
	clusterPort     = "9192"
	// cloudCall is the longest attachment of a volume. It is short, so that the bounds are about weir.
	cloudCall = 20 * time.Millisecond
	// The defaults of --drain-delay and --notice-drain.
	drainDelay  = 10 * time.Second
	noticeDrain = 100 * time.Second
)

// member is a machine that runs weir.
type member struct {
	*sim.Machine
	cfg node.Config
	up  *node.Node // nil unless it serves

	leaving bool // it has had a notice, so it exits if it is fenced
}

// cluster is the nodes of a world. The brokers come first, in the order of their parts.
type cluster struct {
	w           *sim.World
	members     []*member
	cloud       *sim.Cloud          // nil if every broker can reach every volume
	zonalStores *zonalstores.Stores // nil without them
	// interrupted says that a node has crashed or paused inside a move or a drain, which may therefore fail.
	interrupted bool
}

func newCluster(w *sim.World, s Setup) *cluster {
	c := &cluster{w: w, zonalStores: zonalstores.New(w, s.stores.settings())}
	if s.zonal {
		c.cloud = w.Cloud(sim.CloudConfig{Attach: cloudCall, Detach: cloudCall})
	}
	var controllers []string
	for i := range controllerCount {
		controllers = append(controllers, fmt.Sprint("controller", i+1, ":", clusterPort))
	}
	for i := range brokerCount {
		cfg := c.add(part(1<<i).String(), rpc.RoleBroker, controllers)
		cfg.ObjectWAL = s.ObjectWAL
		if s.load != nil { // as a real one does, the WAL must hold what arrives during an outage of the store
			cfg.WALCapacity *= 4
		}
		cfg.Listeners.BootstrapBrokers = []int32{1} // the front broker, which the clients try first
		resident.Listen(&cfg.Listeners, s.protocol)
		if s.connects == front {
			cfg.DrainDelay = drainDelay
		}
		if s.zonal {
			cfg.Rack = fmt.Sprint("zone-", i)
			c.cloud.SetZone(c.members[i].Machine, cfg.Rack)
		}
		if s.stores != "" {
			cfg.Rack = zoneOfPart(1 << i)
		}
		if s.routed { // each zone has two brokers, so that it keeps an entry
			cfg.Rack = []string{clientZone, "b"}[i%2]
		}
		if s.soleEntry {
			cfg.Rack = []string{clientZone, "b", "c", "b"}[i]
		}
		if s.routed || s.soleEntry {
			cfg.Zones.Routing = zone.Routing{Enabled: true, FirstPort: zone.DefaultFirstPort, Ports: zone.DefaultPorts}
		}
	}
	for i := range controllerCount {
		c.add(fmt.Sprint("controller", i+1), rpc.RoleController, controllers).Form = i == 0
	}
	return c
}

// add adds a node with a server's default settings. Only its sizes are smaller, because those cost time to simulate.
func (c *cluster) add(name string, roles rpc.Roles, controllers []string) *node.Config {
	m := &member{Machine: c.w.Machine(name), cfg: node.Default(2 << 20)}
	c.members = append(c.members, m)
	m.cfg.SlabBytes = 64 << 10
	m.cfg.WALCapacity = 1 << 20
	m.cfg.MetaBytes = 1 << 20
	m.cfg.NodeID = int32(len(c.members))
	m.cfg.Roles = roles
	m.cfg.Listen = name + ":" + resident.KafkaPort
	m.cfg.ClusterListen = name + ":" + clusterPort
	m.cfg.Join = controllers
	m.cfg.FormWait = time.Millisecond
	m.cfg.Balance.Disabled = true // it would undo the parts
	return &m.cfg
}

// boot starts a node, and fails the world if that ever exits by itself.
func (c *cluster) boot(m *member) {
	m.KillWith(sim.KeepUnsynced) // after a crash, the machine runs without a node
	simnode.Program{
		Config: func(h host.Host) node.Config {
			cfg := m.cfg
			cfg.Store = c.w.Store(h)
			if c.cloud != nil {
				cfg.Volumes = c.cloud.On(h)
			}
			return c.zonalStores.Configure(h, cfg)
		},
		OnServing: func(_ host.Host, _ *host.Scope, up *node.Node) { m.up = up },
		OnFailure: func(err error) {
			isRetired := c.interrupted && m.leaving && errors.Is(err, broker.ErrFenced)
			if !isRetired {
				c.w.Fail(fmt.Errorf("%s has exited: %w", m.Name(), err))
			}
		},
	}.Launch(m.Machine)
}

// crash ends the node's process. Its machine stays, and refuses connections; a machine that goes silent is a pause.
func (m *member) crash() {
	m.up = nil
	m.Kill()
	m.Boot(nil)
}

// leave does what a server does after a spot termination notice.
func (c *cluster) leave(m *member) {
	up := m.up
	m.leaving = true
	m.Host().Go(nil, "notice", func(sc *host.Scope) {
		if err := up.Leave(sc, noticeDrain); err != nil && !c.interrupted {
			c.w.Fail(fmt.Errorf("%s did not leave cleanly: %w", m.Name(), err))
		}
		m.crash()
	})
}

// isFormed reports whether every node serves and every controller votes.
func (c *cluster) isFormed() bool {
	if slices.ContainsFunc(c.members, func(m *member) bool { return m.up == nil }) || c.playing(controller) == nil {
		return false
	}
	voters := 0
	for _, m := range c.playing(controller).up.Controller().Members() {
		if m.Voter {
			voters++
		}
	}
	return voters == controllerCount
}

// playing returns the node that has a part, or nil while the controllers have no leader.
func (c *cluster) playing(p part) *member {
	for i, m := range c.members {
		if i < brokerCount && p == 1<<i {
			return m
		}
		if i >= brokerCount && p == controller && m.up != nil {
			if leads, _ := m.up.Controller().Leads(); leads {
				return m
			}
		}
	}
	return nil
}

// bootstrapBrokers is the order in which clients try the brokers. The application begins with the first and the
// bystander with the second. A client that is sent away thus turns to one that the event has spared, and does not
// spend its own dial timeout on a paused machine.
var bootstrapBrokers = []string{front.String(), other.String(), coordinator.String(), leader.String()}

// partOf returns the broker that is to lead a topic.
func partOf(topic string) part {
	switch {
	case topic == bystanderName:
		return other
	case topic == frontTopicName:
		return front
	case topic == "mqtt", strings.HasPrefix(topic, applicationName):
		return leader
	}
	return coordinator
}

// misplaced returns the moves that would bring each partition to the broker that place gives for its topic.
func (c *cluster) misplaced(place func(topic string) part) (moves []*metadatapb.BeginMove) {
	c.playing(controller).up.Metadata().Read(func(s *metadata.State) {
		for _, t := range s.Topics() {
			to := c.playing(place(t.Name)).cfg.NodeID
			for i := range int32(len(t.Streams)) {
				if p, _ := s.Partition(t.ID, i); !p.Owned || p.Owner != to {
					moves = append(moves, &metadatapb.BeginMove{Stream: p.Stream, LeaderEpoch: p.LeaderEpoch, To: &to})
				}
			}
		}
	})
	return moves
}

// move begins those moves, as the balancer or an operator does.
func (c *cluster) move(place func(topic string) part) {
	at := c.playing(controller)
	for _, move := range c.misplaced(place) {
		at.Host().Go(nil, "operator", func(sc *host.Scope) {
			result, err := at.up.Metadata().Propose(sc,
				&metadatapb.Command{Body: &metadatapb.Command_BeginMove{BeginMove: move}})
			if (err != nil || result.GetRefusal() != 0) && !c.interrupted {
				c.w.Fail(errors.Join(fmt.Errorf("the move %v did not begin: %v", move, result), err))
			}
		})
	}
}

// cut drops every packet between two nodes from now on.
func (c *cluster) cut(a, b *member) { c.w.Partition([]string{a.Name()}, []string{b.Name()}) }

// zoneOf returns the zone of a node or of a client in sim.Hooks.OnSend, or "".
func (c *cluster) zoneOf(name string) string {
	for _, m := range c.members {
		if m.Name() == name {
			return m.cfg.Rack
		}
	}
	return resident.ZoneOf(name)
}
