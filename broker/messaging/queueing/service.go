package queueing

import (
	"time"

	"github.com/weirmq/weir/broker/internal/admin"
	"github.com/weirmq/weir/broker/internal/clientmem"
	"github.com/weirmq/weir/broker/internal/delivery"
	"github.com/weirmq/weir/broker/internal/forward"
	"github.com/weirmq/weir/broker/internal/reconcile"
	"github.com/weirmq/weir/broker/internal/replica"
	"github.com/weirmq/weir/broker/internal/session"
	"github.com/weirmq/weir/broker/internal/stats"
	"github.com/weirmq/weir/broker/internal/storage"
	"github.com/weirmq/weir/broker/internal/supervisor"
	"github.com/weirmq/weir/broker/messaging/queueing/cluster"
	"github.com/weirmq/weir/broker/messaging/queueing/consumer"
	"github.com/weirmq/weir/broker/messaging/queueing/exchange"
	"github.com/weirmq/weir/broker/messaging/queueing/leader"
	"github.com/weirmq/weir/broker/messaging/queueing/queuedef"
	"github.com/weirmq/weir/broker/tenant"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/rpc"
)

// Deps are the parts of the broker that a Service uses.
type Deps struct {
	Supervisor *supervisor.Supervisor
	Member     *session.Member
	Storage    *storage.Storage
	Topics     *replica.Topics
	Partitions *replica.Partitions
	Admin      *admin.Admin
	Forwarder  *forward.Forwarder
	State      *delivery.Queues
	Reconciler *reconcile.Loop
	Memory     clientmem.Share
	Counters   *stats.QueueCounters
	// MayWrite reports whether a user may write to a topic now.
	MayWrite func(user queuedef.Grantor, topic string) bool
	// IsDeniedWrite reports whether a Deny ACL keeps a user from writing to a topic now.
	IsDeniedWrite func(user queuedef.Grantor, topic string) bool
	// TakesDeadLetters reports whether a queue with those attributes accepts dead letters from the queue source.
	TakesDeadLetters func(attributes map[string]string, source string) bool
	RedriveAs        RedriveFunc
	// AdmitConsumers returns an error if the topic must not get a consumer group of that name.
	AdmitConsumers func(sc *host.Scope, names tenant.Namespace, group, topic string) error
	// SweepEvery is how often consumed and expired records are deleted, and idle queues unloaded.
	SweepEvery time.Duration
}

// Service is one broker's part in serving queues, and the only type of these packages that the broker constructs. It
// declares queues, sends and receives, and hands out the parts that serve consumers and exchanges. Package bus calls
// it from the task of any client, so it is safe for concurrent use.
type Service struct {
	Counters     *stats.QueueCounters
	Groups       Groups
	Transactions *leader.Transactions
	MoveTasks    *leader.MoveTasks

	cluster        *cluster.Client
	consumers      *consumer.Manager
	routes         *exchange.Routes
	leader         *leader.Leader
	longPolls      longPolls
	owners         liveOwners
	admitConsumers func(sc *host.Scope, names tenant.Namespace, group, topic string) error
}

// New returns a Service without tasks. Call it before replica.NewManager.
func New(deps Deps) *Service {
	s := &Service{Counters: deps.Counters, admitConsumers: deps.AdmitConsumers}
	s.Groups = Groups{s}
	s.cluster = cluster.New(cluster.Deps{
		Supervisor: deps.Supervisor, Member: deps.Member, Storage: deps.Storage, Topics: deps.Topics,
		Partitions: deps.Partitions, Admin: deps.Admin, Forwarder: deps.Forwarder, State: deps.State,
		Counters: deps.Counters, MayWrite: deps.MayWrite, TakesDeadLetters: deps.TakesDeadLetters,
		Reconciler: deps.Reconciler, IsDeniedWrite: deps.IsDeniedWrite,
	})
	s.owners.init(s.cluster.Host)
	s.longPolls.init(s.cluster)
	s.consumers = consumer.New(s.cluster, s)
	s.routes = exchange.New(s.cluster, forExchanges{s})
	s.leader = leader.New(leader.Deps{
		Cluster: s.cluster, Exchanges: s.routes, Queues: forLeader{s}, Consumers: s.consumers,
		Memory: deps.Memory, SweepEvery: deps.SweepEvery,
		RedriveAs: func(sc *host.Scope, by queuedef.Grantor, want leader.Redrive) (leader.Redriven, error) {
			return deps.RedriveAs(sc, s, by, want)
		},
	})
	s.Transactions = &s.leader.Transactions
	s.MoveTasks = &s.leader.MoveTasks
	s.cluster.Connect(s.leader)
	return s
}

// RegisterFilter defines a Filter.Kind. Call it while the broker is constructed.
func (s *Service) RegisterFilter(kind string, compile func(expression string) (queuedef.Matcher, error)) {
	s.leader.RegisterFilter(kind, compile)
}

// Register makes a server respond to other brokers.
func (s *Service) Register(server *rpc.Server) {
	s.cluster.Register(server)
	s.Transactions.Register(server)
}

// Start begins the work that needs no consumer, once the broker serves.
func (s *Service) Start() {
	s.leader.Start()
	s.Lifetimes().reconcileOrphans()
	s.routes.ReconcileOrphans()
}

// Loaded returns for how many pairs of a group and a partition this broker has the delivery state in memory.
func (s *Service) Loaded() int { return s.leader.Loaded() }

// RedriveFunc performs one step of a redrive (moving dead letters back) with the permissions and quotas that a user has
// now. It reports a missing permission as ErrInvalid.
type RedriveFunc func(*host.Scope, *Service, queuedef.Grantor, leader.Redrive) (leader.Redriven, error)

// Stop waits briefly until this broker has told the leaders that its consumers hold nothing. Call it after all
// channels have closed.
func (s *Service) Stop(sc *host.Scope) { s.consumers.Stop(sc) }

// Namespace returns the tenant that a stored name belongs to, or "".
func (s *Service) Namespace(stored string) tenant.Namespace { return s.cluster.Namespace(stored) }

// GroupRules returns the settings of a consumer group, which need not exist.
func (s *Service) GroupRules(group string) queuedef.GroupRules { return s.cluster.GroupRules(group) }

// NoteStall tells operators why a queue keeps messages back.
func (s *Service) NoteStall(name, why string) { s.cluster.NoteStall(name, why) }

// Stall describes the latest stall on this broker, or returns "".
func (s *Service) Stall() string { return s.cluster.Stall() }

// NewChannel returns a channel that holds no messages yet. If onLoss is called, the channel's messages may be delivered
// again, and the caller must close its client's channel.
func (s *Service) NewChannel(onLoss func(error)) *consumer.Channel {
	return s.consumers.NewChannel(onLoss)
}

// NewLeases returns leases that hold nothing.
func (s *Service) NewLeases() *consumer.Leases { return s.consumers.NewLeases() }

// Routes returns the exchanges that route by keys or headers, as AMQP's do.
func (s *Service) Routes() *exchange.Routes { return s.routes }

// Exchanges returns the exchanges with named bindings, which are the topics of MNS.
func (s *Service) Exchanges() exchange.Exchanges { return s.routes.Exchanges() }

// Redrive performs one step of moving a queue's dead letters back; see leader.Leader.Redrive.
func (s *Service) Redrive(sc *host.Scope, want leader.Redrive, guard leader.RedriveGuard) (leader.Redriven, error) {
	return s.leader.Redrive(sc, want, guard)
}
