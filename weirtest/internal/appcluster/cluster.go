package appcluster

import (
	"fmt"
	"io"
	"log/slog"
	"slices"
	"strings"
	"time"

	"github.com/weirmq/weir/broker"
	"github.com/weirmq/weir/broker/node"
	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/httpwire/nethttp"
	"github.com/weirmq/weir/internal/rpc"
	"github.com/weirmq/weir/sim"
	"github.com/weirmq/weir/sim/simnode"
	"github.com/weirmq/weir/weirtest/internal/bridge"
)

// The ports of every broker.
const (
	KafkaPort    = "9092"
	MQTTPort     = "1883"
	AMQPPort     = "5672"
	SQSPort      = "9324"
	MNSPort      = "9325"
	RemotingPort = "9876"
	// AdminPort serves Kafka's protocol without a login.
	AdminPort   = "9093"
	clusterPort = "9192"
)

const (
	// Domain ends the name of every node. No resolver knows it, so a client that lacks the simulated dialer reaches no
	// real server by mistake.
	Domain       = ".invalid"
	controllerID = 100
	// storeRequest is the mean time of a request to the object store.
	storeRequest = 30 * time.Millisecond
	// formTimeout is far more than a cluster without faults needs to start.
	formTimeout = time.Minute
)

// Config describes a cluster.
type Config struct {
	Seed      uint64
	Brokers   int
	VolumeWAL bool
	Epoch     time.Time // the wall time of the start
	Log       io.Writer // of the nodes; nil discards it
	// User, unless empty, makes the clients of Kafka, MQTT and AMQP log in with Password.
	User, Password string
	// Note is told of each step of the cluster's recovery, and Refused of each login that a broker refuses.
	Note, Refused func(text string)
}

// Cluster is some brokers and a dedicated controller, which no fault hits.
type Cluster struct {
	World      *sim.World
	cfg        Config
	controller *member
	brokers    []*member // a replacement takes the place of its predecessor
	members    []*member // every broker that there has been
	isolated   []string  // machines of the application, each as often as it has been cut off
	outagesEnd host.Time // when the last outage of the store ends
}

// member is a machine that runs weir.
type member struct {
	*sim.Machine
	cfg       node.Config
	up        *node.Node // nil unless it serves, and is not leaving
	noticedAt host.Time  // when it got its termination notice; 0 if it has none
	place     int        // in Cluster.brokers
	isSlowed  bool       // a fault pauses it
}

func (m *member) String() string { return strings.TrimSuffix(m.Name(), Domain) }

// Start returns a cluster in which every broker serves.
func Start(cfg Config) (*Cluster, error) {
	world := sim.Config{Seed: cfg.Seed, Epoch: cfg.Epoch, Log: cfg.Log, KeepCryptoRand: true}
	world.Store.Latency = sim.Latency{Min: storeRequest * 2 / 5, Max: storeRequest * 3 / 5} // each way
	world.Limit = host.Time(formTimeout)                                                    // of Run only
	// The simulator's default would end a silence before the clients' own timeouts do.
	world.Net.Stall = bridge.SilenceTimeout
	if cfg.User != "" {
		world.OnLog = func(machine string, r slog.Record) { reportRefusedLogin(machine, r, cfg.Refused) }
	}
	c := &Cluster{World: sim.New(world), cfg: cfg, brokers: make([]*member, cfg.Brokers)}
	c.controller = c.newMember("controller", controllerID, rpc.RoleController)
	c.controller.cfg.Form = true
	c.boot(c.controller, nil)
	for place := range c.brokers {
		c.boot(c.newBroker(place), nil)
	}
	return c, c.World.Run(c.IsWhole)
}

// newBroker puts a machine with a new name and a new node id in a place.
func (c *Cluster) newBroker(place int) *member {
	id := int32(len(c.members) + 1)
	if id >= controllerID {
		id++
	}
	m := c.newMember(fmt.Sprint("broker", id), id, rpc.RoleBroker)
	m.place = place
	m.cfg.ObjectWAL = !c.cfg.VolumeWAL
	m.cfg.Listeners = listenersOf(m)
	if c.cfg.User != "" {
		requireLogin(&m.cfg, c.cfg.User, c.cfg.Password)
	}
	c.brokers[place] = m
	c.members = append(c.members, m)
	c.World.Partition(c.isolated, []string{m.Name()})
	return m
}

// newMember has a server's default settings. Only its sizes are smaller, because those cost time to simulate.
func (c *Cluster) newMember(name string, id int32, roles rpc.Roles) *member {
	m := &member{Machine: c.World.Machine(name + Domain), cfg: node.Default(32 << 20)}
	m.cfg.SlabBytes = 2 << 20 // twice the largest batch of a default Kafka client
	m.cfg.WALCapacity = 16 << 20
	m.cfg.MetaBytes = 8 << 20
	m.cfg.UploadBytes = 4 << 20
	m.cfg.NodeID = id
	m.cfg.Roles = roles
	m.cfg.Listen = m.Name() + ":" + KafkaPort
	m.cfg.ClusterListen = m.Name() + ":" + clusterPort
	m.cfg.Join = []string{"controller" + Domain + ":" + clusterPort}
	m.cfg.FormWait = time.Millisecond
	return m
}

func listenersOf(m *member) broker.Listeners {
	on := func(port string) []broker.Listener {
		return []broker.Listener{{Listen: m.Name() + ":" + port, AdvertiseHost: bootstrapHost(m.place)}}
	}
	return broker.Listeners{
		Name: "CLIENTS", More: []broker.Listener{{Name: "ADMIN", Listen: m.Name() + ":" + AdminPort}},
		HTTP: nethttp.Framing{},
		MQTT: on(MQTTPort), AMQP: on(AMQPPort), SQS: on(SQSPort), MNS: on(MNSPort), Remoting: on(RemotingPort),
	}
}

// boot starts a node, and fails the world if that exits by itself. It calls onServing, unless nil, once that serves.
func (c *Cluster) boot(m *member, onServing func()) {
	m.KillWith(sim.KeepUnsynced) // after a crash, the machine runs without a node
	m.noticedAt = 0
	simnode.Program{
		Config: func(h host.Host) node.Config {
			cfg := m.cfg
			cfg.Store = c.World.Store(h)
			return cfg
		},
		OnServing: func(_ host.Host, _ *host.Scope, up *node.Node) {
			m.up = up
			if onServing != nil {
				onServing()
			}
		},
		OnFailure: func(err error) { c.judgeExit(m, err) },
	}.Launch(m.Machine)
}

// judgeExit fails the world if a node has ended with an error that no fault explains.
func (c *Cluster) judgeExit(m *member, err error) {
	switch {
	case err == nil:
	case m.noticedAt != 0 && m.noticedAt < c.outagesEnd: // a server does the same, and another broker recovers its WAL
		c.cfg.Note(fmt.Sprintf("%s gives up its stop, which met an outage of the object store: %q", m, err))
	default:
		c.World.Fail(fmt.Errorf("%s has exited: %w", m, err))
	}
}

// IsWhole reports whether every broker serves and every partition has one of them as its leader.
func (c *Cluster) IsWhole() bool {
	isAway := func(m *member) bool { return m.up == nil || !m.up.Health().Ready }
	if c.controller.up == nil || slices.ContainsFunc(c.brokers, isAway) {
		return false
	}
	return !slices.ContainsFunc(c.partitions(), func(p partition) bool {
		return !p.Owned || !slices.ContainsFunc(c.brokers, func(m *member) bool { return m.cfg.NodeID == p.Owner })
	})
}

// partition is the controller's view of one.
type partition struct {
	metadata.Partition
	topic string
}

func (p partition) String() string { return fmt.Sprintf("%s/%d", p.topic, p.Partition.Partition) }

func (p partition) isInternal() bool { return strings.HasPrefix(p.topic, "__") }

func (c *Cluster) partitions() (list []partition) {
	c.controller.up.Metadata().Read(func(s *metadata.State) {
		for _, t := range s.Topics() {
			for i := range int32(len(t.Streams)) {
				if p, ok := s.Partition(t.ID, i); ok && !p.Deleting {
					list = append(list, partition{p, t.Name})
				}
			}
		}
	})
	return list
}
