package txncoord

import (
	"slices"

	"github.com/weirmq/weir/broker/internal/admin"
	"github.com/weirmq/weir/broker/internal/coordinator"
	"github.com/weirmq/weir/broker/internal/replica"
	"github.com/weirmq/weir/broker/internal/session"
	"github.com/weirmq/weir/broker/internal/storage"
	"github.com/weirmq/weir/broker/internal/supervisor"
	"github.com/weirmq/weir/host"
	"github.com/weirmq/weir/rpc"
)

// Deps are the parts of the broker that a Coordinator uses.
type Deps struct {
	Supervisor *supervisor.Supervisor
	Member     *session.Member
	Storage    *storage.Storage
	Topics     *replica.Topics
	Partitions *replica.Partitions
	Groups     *coordinator.Groups
	Admin      *admin.Admin
}

// Coordinator is wired into the broker.
type Coordinator struct{ Deps }

// New returns a Coordinator that Start brings up.
func New(deps Deps) *Coordinator { return &Coordinator{Deps: deps} }

// AddKind adds its internal topic to kinds.
func (*Coordinator) AddKind(map[string]replica.Kind) {}

// Register makes a server respond to other brokers.
func (*Coordinator) Register(*rpc.Server) {}

// Start begins its background tasks.
func (*Coordinator) Start() {}

// Enroll implements replica.Enroller.
func (*Coordinator) Enroll(_ *host.Scope, _ host.Time, list []replica.Enrollment) (int64, []error) {
	return -1, slices.Repeat([]error{coordinator.ErrNotAvailable}, len(list))
}
