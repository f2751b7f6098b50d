package share

import (
	"github.com/weirmq/weir/broker/internal/admin"
	"github.com/weirmq/weir/broker/internal/coordinator"
	"github.com/weirmq/weir/broker/internal/replica"
	"github.com/weirmq/weir/broker/internal/session"
	"github.com/weirmq/weir/broker/internal/storage"
	"github.com/weirmq/weir/broker/internal/supervisor"
	"github.com/weirmq/weir/rpc"
)

// Deps are the parts of the broker that a Service uses.
type Deps struct {
	Supervisor *supervisor.Supervisor
	Member     *session.Member
	Storage    *storage.Storage
	Topics     *replica.Topics
	Partitions *replica.Partitions
	Groups     *coordinator.Groups
	Admin      *admin.Admin
}

// Service is wired into the broker.
type Service struct{ Deps }

// New returns a Service that Start brings up.
func New(deps Deps) *Service { return &Service{Deps: deps} }

// AddKind adds its internal topic to kinds.
func (*Service) AddKind(map[string]replica.Kind) {}

// Register makes a server respond to other brokers.
func (*Service) Register(*rpc.Server) {}

// Start begins its background tasks.
func (*Service) Start() {}
