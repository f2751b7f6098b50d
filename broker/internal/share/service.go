package share

import (
	"github.com/weirmq/weir/broker/internal/config/groupconfig"
	"github.com/weirmq/weir/broker/internal/coordinator"
	"github.com/weirmq/weir/broker/internal/delivery"
	"github.com/weirmq/weir/broker/internal/groupcoord"
	"github.com/weirmq/weir/broker/internal/replica"
	"github.com/weirmq/weir/broker/internal/session"
	"github.com/weirmq/weir/broker/internal/storage"
	"github.com/weirmq/weir/broker/internal/supervisor"
	"github.com/weirmq/weir/controller/metadata"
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
	Groups     *groupcoord.Groups
	State      *delivery.Service
}

// Service delivers the records of the partitions that this broker leads to the members of share groups. Request tasks
// and the groups' tasks all work under its one mutex, and release that while they read the log or write the state.
type Service struct {
	Deps
	h            host.Host
	ends, exists rpc.Endpoint

	mu         host.Mutex // guards the fields below, and every group, session and share-partition
	groups     map[string]*group
	sessions   int
	subscribed int // partitions of all sessions
	account    coordinator.Account
}

const (
	methodEnds   = rpc.BulkMethod | 81 // a query for partitions; results with their end offsets
	methodExists = rpc.BulkMethod | 82 // a query for a group; a result if it exists
)

// New returns a Service without sessions.
func New(deps Deps) *Service {
	s := &Service{Deps: deps, h: deps.Supervisor.Host, groups: map[string]*group{}}
	s.mu.Init(s.h)
	s.account = s.Groups.Memory().Account(coordinator.ShareState)
	s.account.WeighWith(s.weigh)
	s.ends = rpc.Endpoint{Method: methodEnds, Name: "broker.share.ends", Handler: s.serveEnds}
	s.exists = rpc.Endpoint{Method: methodExists, Name: "broker.share.exists", Handler: s.serveExists}
	s.State.SetShareGroups(s)
	return s
}

// Register makes a server respond to other brokers.
func (s *Service) Register(server *rpc.Server) {
	for _, e := range []rpc.Endpoint{s.ends, s.exists} {
		server.Handle(s.State.OnceReady(e))
	}
}

func (s *Service) settings(group string) (c groupconfig.Config) {
	s.Member.Meta.Read(func(state *metadata.State) { c = groupconfig.Lookup(state, group) })
	return c.WithShareDefaults(s.Topics.Settings())
}
