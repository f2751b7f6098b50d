package manager

import (
	"cmp"
	"encoding/json"
	"errors"
	"time"

	"github.com/weirmq/weir/broker/internal/access"
	"github.com/weirmq/weir/broker/internal/admin"
	"github.com/weirmq/weir/broker/internal/backupcut"
	"github.com/weirmq/weir/broker/internal/forward"
	"github.com/weirmq/weir/broker/internal/frontend"
	"github.com/weirmq/weir/broker/internal/groupcoord"
	"github.com/weirmq/weir/broker/internal/replica"
	"github.com/weirmq/weir/broker/internal/session"
	"github.com/weirmq/weir/broker/manage"
	"github.com/weirmq/weir/broker/messaging/mqtt"
	"github.com/weirmq/weir/broker/messaging/queueing"
	"github.com/weirmq/weir/broker/messaging/queueing/bus"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/rpc"
)

const (
	// requestTimeout leaves time to respond before the CLI gives up, after 10 s.
	requestTimeout = 7 * time.Second
	// Each request holds a page or a batch. A tenant, or a user without one, gets a part of them.
	requestsMax    = 32
	ownRequestsMax = 8
)

// Deps are the parts of the broker that a Manager uses.
type Deps struct {
	Gateway  *frontend.Gateway
	Member   *session.Member
	Topics   *replica.Topics
	Groups   *groupcoord.Groups
	Bus      *bus.Bus
	Sessions mqtt.Sessions
	Admin    *admin.Admin
	Backups  *backupcut.Service

	Forwarder   *forward.Forwarder
	QueueGroups queueing.Groups
	// RemotingMembers is roster.Service.LocalMembers.
	RemotingMembers func(group string) []string
}

// Manager serves one broker's requests.
type Manager struct {
	deps  Deps
	h     host.Host
	parts rpc.Endpoint

	mu      host.Mutex     // guards the fields below
	running int            // requests
	byOwner map[string]int // of those
}

// New returns a Manager.
func New(deps Deps) *Manager {
	m := &Manager{deps: deps, h: deps.Gateway.Supervisor.Host, byOwner: map[string]int{}}
	m.mu.Init(m.h)
	m.parts = rpc.Endpoint{Method: methodPart, Name: "broker.manage", Handler: m.servePart, Concurrency: requestsMax}
	return m
}

// Register makes a server respond to other brokers.
func (m *Manager) Register(server *rpc.Server) { server.Handle(m.parts) }

// call is a request of a client.
type call struct {
	manage.Request
	m      *Manager
	client *access.Client
}

// Serve takes an encoded manage.Request, and returns an encoded manage.Response.
func (m *Manager) Serve(sc *host.Scope, client *access.Client, request []byte) []byte {
	owner := cmp.Or(string(client.Namespace), client.Principal)
	if !m.enter(owner) {
		return outcome(manage.Errorf(manage.Unavailable,
			"a broker serves %d such requests at a time, and %d for one user or tenant; try again", requestsMax, ownRequestsMax))
	}
	defer m.leave(owner)
	r, err := manage.DecodeRequest(request)
	own := client.Namespace.Name()
	switch {
	case err != nil:
		return outcome(err)
	case own != "" && r.Tenant != "" && r.Tenant != own:
		return outcome(manage.Errorf(manage.Denied, "a user of tenant %s cannot name another tenant", own))
	}
	r.Tenant = cmp.Or(r.Tenant, own)
	timeout := requestTimeout
	if r.Op.IsBackupStep() {
		timeout = manage.BackupStepTimeout
	}
	sc, cancel := sc.Child(m.h.Now().Add(timeout))
	defer cancel()
	return (&call{r, m, client}).serve(sc)
}

func (c *call) serve(sc *host.Scope) []byte {
	switch c.Op {
	case manage.ListConnections:
		return respond(c.connections(sc))
	case manage.ListSessions:
		return respond(c.sessions(sc), nil)
	case manage.ListQueues:
		return respond(c.queues(sc))
	case manage.ListExchanges:
		return respond(c.exchanges(sc))
	case manage.ListBindings:
		return respond(c.bindings(sc))
	case manage.ListVHosts:
		return respond(c.vhosts(sc))
	case manage.CreateVHost:
		return outcome(c.createVHost(sc))
	case manage.DeleteVHost:
		return outcome(bus.Hosts(c.bus()).Delete(sc, c.Name))
	case manage.ListGroups:
		return respond(c.groups(sc), nil)
	case manage.DescribeGroup:
		return respond(c.describeGroup(sc))
	case manage.DescribeUsage:
		return respond(c.usage(sc))
	case manage.Disconnect:
		return outcome(c.disconnect(sc))
	case manage.DeleteSession:
		return outcome(c.deleteSession(sc))
	case manage.DeleteGroup:
		return outcome(c.deleteGroup(sc))
	case manage.CreateQueue:
		return respond(c.createQueue(sc))
	case manage.Purge:
		return outcome(c.purge(sc))
	case manage.Redrive:
		return respond(c.redrive(sc))
	case manage.ListDeletedTopics:
		return respond(c.deletedTopics(sc))
	case manage.UndeleteTopic:
		return respond(c.undeleteTopic(sc))
	case manage.PurgeTopic:
		return respond(c.purgeTopic(sc))
	case manage.HoldForBackup, manage.CutForBackup, manage.FlushForBackup, manage.EndBackup:
		return respond(c.backupStep(sc))
	}
	return outcome(manage.Errorf(manage.Invalid, "unknown operation %.40q; use the broker's release of weir", c.Op))
}

func (m *Manager) enter(owner string) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.running == requestsMax || m.byOwner[owner] == ownRequestsMax {
		return false
	}
	m.running++
	m.byOwner[owner]++
	return true
}

func (m *Manager) leave(owner string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.running--
	m.byOwner[owner]--
	if m.byOwner[owner] == 0 {
		delete(m.byOwner, owner)
	}
}

func respond[T any](result T, err error) []byte {
	data, _ := json.Marshal(manage.Response[T]{Err: classify(err), Result: result}) // its numbers are finite
	return data
}

// outcome is respond without a result.
func outcome(err error) []byte { return respond[*struct{}](nil, err) }

func classify(err error) (known *manage.Error) {
	code := manage.Unavailable
	switch {
	case err == nil, errors.As(err, &known):
		return known
	case errors.Is(err, access.ErrDenied):
		code = manage.Denied
	case errors.Is(err, bus.ErrNotFound):
		code = manage.NotFound
	case errors.Is(err, bus.ErrInvalid), errors.Is(err, bus.ErrLimit), errors.Is(err, bus.ErrTooLarge),
		errors.Is(err, bus.ErrConflict), errors.Is(err, replica.ErrPolicy), errors.Is(err, admin.ErrDeletionDisabled):
		code = manage.Invalid
	}
	return &manage.Error{Code: code, Text: err.Error()}
}
