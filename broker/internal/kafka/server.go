package kafka

import (
	"github.com/weirmq/weir/broker/internal/access"
	"github.com/weirmq/weir/broker/internal/admin"
	"github.com/weirmq/weir/broker/internal/clientmem"
	"github.com/weirmq/weir/broker/internal/frontend"
	"github.com/weirmq/weir/broker/internal/groupcoord"
	"github.com/weirmq/weir/broker/internal/groupcoord/group"
	"github.com/weirmq/weir/broker/internal/replica"
	"github.com/weirmq/weir/broker/internal/session"
	"github.com/weirmq/weir/broker/internal/share"
	"github.com/weirmq/weir/broker/internal/stats"
	"github.com/weirmq/weir/broker/internal/supervisor"
	"github.com/weirmq/weir/broker/internal/txncoord"
	"github.com/weirmq/weir/broker/internal/zoneroute"
	"github.com/weirmq/weir/controller/clustersettings"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/wal"
)

// Config is the Kafka part of broker.Config, which documents the fields.
type Config struct {
	Listen       string
	Slabs        *wal.SlabPool
	Listeners    frontend.Listeners
	Telemetry    Telemetry
	ClientMemory *clientmem.Pool // nil = no limit
}

// OffsetResetter applies an operator's reset of a group's offsets to the group's consumers in other protocols.
type OffsetResetter interface {
	// PrepareReset precedes the commit. It refuses a group with members, which would overwrite the offsets.
	PrepareReset(sc *host.Scope, id string, offsets []group.Offset) (group.Kind, error)
	// ResetQueueGroup moves a group that consumes the partition as a queue, if there is one.
	ResetQueueGroup(sc *host.Scope, id, topic string, partition int32, offset int64) error
}

// Backend holds the services that handlers call.
type Backend struct {
	Member       *session.Member
	Topics       *replica.Topics
	Partitions   *replica.Partitions
	Groups       *groupcoord.Groups
	Admin        *admin.Admin
	Transactions *txncoord.Coordinator
	Shares       *share.Service
	Router       *zoneroute.Router // nil without zone routing
	Resetter     OffsetResetter
	// Manage is manager.Manager.Serve.
	Manage func(sc *host.Scope, client *access.Client, request []byte) []byte
	// Import is importer.Service.Serve.
	Import func(sc *host.Scope, client *access.Client, request []byte) []byte
}

// Server responds to the requests of Kafka connections.
type Server struct {
	Backend
	h        host.Host
	cfg      Config
	sup      *supervisor.Supervisor
	gateway  *frontend.Gateway
	access   *access.Control
	counters *stats.Counters
	apis     []api // what is served; the handlers reach the table through it
	producer session.ProducerIDs
	addr     string

	requestMemory *frontend.RequestMemory
	quotaWaits    host.Semaphore // the part of the request memory that requests may keep while they wait for a quota
	overdueHolds  host.Semaphore // the same for held batches with acks=0 after their timeout; see heldPass.prolong
	overdueConns  host.Semaphore // the connections that have such batches
	buffers       buffers
	responders    responders
	copies        copyMemory
	listingTurn   host.Semaphore // see listReserved
	fetchSessions sessionCache
	groupLimit    groupLimit
	failovers     failoverWatch
}

// NewServer returns a server that does not listen yet.
func NewServer(gateway *frontend.Gateway, cfg Config, backend Backend, counters *stats.Counters) *Server {
	h, memory := gateway.Supervisor.Host, gateway.Memory.Size()
	s := &Server{
		Backend: backend, h: h, cfg: cfg, sup: gateway.Supervisor, gateway: gateway, access: gateway.Access,
		counters: counters, apis: apis, requestMemory: &gateway.Memory,
	}
	s.failovers = failoverWatch{
		h: h, member: s.Member, topics: s.Topics, gateway: gateway, bootstrap: cfg.Listeners.BootstrapBrokers,
	}
	s.quotaWaits.Init(h, memory/4)
	s.overdueHolds.Init(h, memory/4)
	s.overdueConns.Init(h, overdueConnsMax)
	s.buffers.pools = &pools{}
	s.buffers.hugeBytes = int(memory / 4)
	s.copies.most = max(memory/4, copiedBytesMax)
	s.buffers.memory = cfg.ClientMemory.Share(clientmem.ReadBuffers, memory/4)
	s.producer.Init(s.Member)
	s.responders.init(h)
	s.listingTurn.Init(h, 1)
	s.groupLimit.init(h)
	sessionsMax := func() int { return s.Topics.AppliedSettings().Int(clustersettings.FetchSessions) }
	s.fetchSessions.init(h, sessionsMax, int(memory/memoryPerSessionPartition))
	s.fetchSessions.memory = cfg.ClientMemory.Share(clientmem.FetchSessions, 0)
	return s
}

// Start implements frontend.Frontend.
func (s *Server) Start() {
	if s.Member.Failover() {
		s.sup.Go("broker.failovers", s.failovers.run)
	}
}
