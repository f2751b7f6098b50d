package messaging

import (
	"time"

	"github.com/weirmq/weir/broker/internal/admin"
	"github.com/weirmq/weir/broker/internal/clientmem"
	"github.com/weirmq/weir/broker/internal/delivery"
	"github.com/weirmq/weir/broker/internal/forward"
	"github.com/weirmq/weir/broker/internal/frontend"
	"github.com/weirmq/weir/broker/internal/groupcoord"
	"github.com/weirmq/weir/broker/internal/groupcoord/group"
	"github.com/weirmq/weir/broker/internal/reconcile"
	"github.com/weirmq/weir/broker/internal/replica"
	"github.com/weirmq/weir/broker/internal/session"
	"github.com/weirmq/weir/broker/internal/stats"
	"github.com/weirmq/weir/broker/internal/storage"
	"github.com/weirmq/weir/broker/internal/supervisor"
	"github.com/weirmq/weir/broker/messaging/amqp"
	"github.com/weirmq/weir/broker/messaging/mqtt"
	"github.com/weirmq/weir/broker/messaging/queueing"
	"github.com/weirmq/weir/broker/messaging/queueing/bus"
	"github.com/weirmq/weir/broker/messaging/remoting"
	"github.com/weirmq/weir/broker/messaging/remoting/roster"
	"github.com/weirmq/weir/broker/messaging/rocketmq"
	"github.com/weirmq/weir/broker/messaging/sqs"
	"github.com/weirmq/weir/broker/tenant"
	"github.com/weirmq/weir/controller/health"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/rpc"
)

// Deps are the parts of the broker that messaging is built on.
type Deps struct {
	Supervisor *supervisor.Supervisor
	Reconciler *reconcile.Loop
	Member     *session.Member
	Storage    *storage.Storage
	Topics     *replica.Topics
	Partitions *replica.Partitions
	Admin      *admin.Admin
	Forwarder  *forward.Forwarder
	Groups     *groupcoord.Groups
	QueueState *delivery.Queues
	Gateway    *frontend.Gateway
	Memory     *clientmem.Pool
	Counters   *stats.QueueCounters
	Health     func() health.Facts
	// WithinGroupLimit calls create, unless the consumer group is new and its tenant may have no more.
	WithinGroupLimit func(group string, create func() error) error
}

// Config is the messaging part of broker.Config.
type Config struct {
	Listeners   frontend.Listeners
	QueueMemory int64         // how many bytes of Deps.Memory the queues may take
	SweepEvery  time.Duration // how often consumed and expired records are deleted
}

// Service is the queues of one broker, and its servers of all protocols but Kafka. Its Listen and Start make the
// servers one frontend.Frontend.
type Service struct {
	Queues *queueing.Service
	Bus    *bus.Bus

	mqtt     *mqtt.Server
	amqp     *amqp.Server
	remoting *remoting.Server
	servers  []frontend.Frontend // in the order in which their endpoints are listed
}

// New builds every part, whichever listeners are configured, because any broker may have to lead a queue.
func New(d Deps, cfg Config) *Service {
	s := &Service{}
	control := d.Gateway.Access
	s.Queues = queueing.New(queueing.Deps{
		Supervisor: d.Supervisor, Reconciler: d.Reconciler, Member: d.Member, Storage: d.Storage, Topics: d.Topics,
		Partitions: d.Partitions, Admin: d.Admin, Forwarder: d.Forwarder, State: d.QueueState, Counters: d.Counters,
		Memory: d.Memory.Share(clientmem.Queues, cfg.QueueMemory), SweepEvery: cfg.SweepEvery,
		MayWrite: bus.MayWrite(control), IsDeniedWrite: bus.IsDeniedWrite(control), RedriveAs: bus.RedriveAs(control),
		TakesDeadLetters: sqs.TakesDeadLetters, AdmitConsumers: s.admitGRPCGroup,
	})
	control.ACLs.ResolveNamesWith(s.Queues.NamesOf)
	s.Bus = bus.New(s.Queues)
	s.remoting = s.newRemoting(d, cfg)
	s.mqtt = mqtt.NewServer(mqtt.Deps{
		Gateway: d.Gateway, Member: d.Member, Storage: d.Storage, Topics: d.Topics, Admin: d.Admin, Forwarder: d.Forwarder,
		Partitions: d.Partitions, Bus: s.Bus, ClientMemory: d.Memory, Coordinators: d.Groups.Memory(),
		KeepAliveMax: cfg.Listeners.MQTTKeepAlive, Origins: cfg.Listeners.MQTTOrigins,
	}, cfg.Listeners.MQTT)
	s.amqp = amqp.NewServer(amqp.Deps{
		Gateway: d.Gateway, Member: d.Member, Bus: s.Bus, ClientMemory: d.Memory,
		Serving: d.Storage.CanServeReads, HasTopic: func(id [16]byte) bool { return d.Topics.ByID(id) != nil },
		Health: d.Health,
	}, cfg.Listeners)
	s.servers = []frontend.Frontend{
		s.mqtt,
		s.amqp,
		sqs.NewServer(d.Gateway, cfg.Listeners, d.Topics, s.Bus),
		rocketmq.NewServer(d.Gateway, cfg.Listeners, d.Topics, s.Bus, d.Memory, s.remoting.RefusePausedGroup),
		s.remoting,
	}
	return s
}

func (s *Service) newRemoting(d Deps, cfg Config) *remoting.Server {
	groups := roster.New(roster.Deps{
		Supervisor: d.Supervisor, Member: d.Member, Topics: d.Topics, Admin: d.Admin, Forwarder: d.Forwarder,
		Groups: d.Groups, Memory: d.Memory.Share(clientmem.Subscriptions, 0), WithinLimit: d.WithinGroupLimit,
	})
	return remoting.NewServer(remoting.Deps{
		Gateway: d.Gateway, Member: d.Member, Topics: d.Topics, Partitions: d.Partitions, Admin: d.Admin,
		Forwarder: d.Forwarder, Bus: s.Bus, QueueGroups: s.Queues.Groups, Roster: groups, Memory: d.Memory,
	}, cfg.Listeners.Remoting)
}

// admitGRPCGroup lets the queues refer to the remoting server, which is created after them.
func (s *Service) admitGRPCGroup(sc *host.Scope, names tenant.Namespace, group, topic string) error {
	return s.remoting.RefuseGRPCGroup(sc, names, group, topic)
}

// Register makes server answer the messaging calls of other brokers.
func (s *Service) Register(server *rpc.Server) {
	s.mqtt.Register(server)
	s.remoting.Register(server)
	s.Queues.Register(server)
	s.amqp.Register(server)
}

// Listen binds the listeners of every protocol.
func (s *Service) Listen() error {
	for _, server := range s.servers {
		if err := server.Listen(); err != nil {
			return err
		}
	}
	return nil
}

// StartQueues starts the tasks of the queues. The broker calls it once its partitions are open, and before Start.
func (s *Service) StartQueues() { s.Queues.Start() }

// Start starts the tasks of the protocol servers.
func (s *Service) Start() {
	for _, server := range s.servers {
		server.Start()
	}
}

// Stop stops the queues. The broker calls it after it has drained its clients, and before it closes its partitions.
func (s *Service) Stop(sc *host.Scope) { s.Queues.Stop(sc) }

// MQTTSessions returns the MQTT sessions, for operators.
func (s *Service) MQTTSessions() mqtt.Sessions { return s.mqtt.Sessions() }

// RemotingMembers returns the RocketMQ remoting clients of a group that this broker coordinates.
func (s *Service) RemotingMembers(id string) []string { return s.remoting.Roster.LocalMembers(id) }

// PrepareReset implements kafka.OffsetResetter for the groups of RocketMQ's remoting clients.
func (s *Service) PrepareReset(sc *host.Scope, id string, offsets []group.Offset) (group.Kind, error) {
	return s.remoting.Roster.PrepareReset(sc, id, offsets)
}

// ResetQueueGroup implements kafka.OffsetResetter for the groups that consume a topic as a queue.
func (s *Service) ResetQueueGroup(sc *host.Scope, id, topic string, partition int32, offset int64) error {
	return s.Queues.Groups.Reset(sc, id, topic, partition, offset)
}
