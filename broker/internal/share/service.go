package share

import (
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/weirmq/weir/broker/internal/admin"
	"github.com/weirmq/weir/broker/internal/config/groupconfig"
	"github.com/weirmq/weir/broker/internal/coordinator"
	"github.com/weirmq/weir/broker/internal/groupcoord"
	"github.com/weirmq/weir/broker/internal/replica"
	"github.com/weirmq/weir/broker/internal/session"
	"github.com/weirmq/weir/broker/internal/storage"
	"github.com/weirmq/weir/broker/internal/supervisor"
	"github.com/weirmq/weir/host"
	"github.com/weirmq/weir/internal/backoff"
	"github.com/weirmq/weir/metadata"
	"github.com/weirmq/weir/rpc"
)

// StateTopic is the internal topic that holds the progress of share groups.
const StateTopic = "__share_group_state"

// Deps are the parts of the broker that a Service uses.
type Deps struct {
	Supervisor *supervisor.Supervisor
	Member     *session.Member
	Storage    *storage.Storage
	Topics     *replica.Topics
	Partitions *replica.Partitions
	Groups     *groupcoord.Groups
	Admin      *admin.Admin
}

// Service is one broker's part in the delivery to share groups.
type Service struct {
	Deps
	h           host.Host
	router      coordinator.Router[*statePartition]
	maintaining atomic.Bool

	state, ends, exists, queueState rpc.Endpoint
	queues                          Queues

	mu         host.Mutex // guards the fields below, and every group, session and share-partition
	groups     map[string]*group
	sessions   int
	subscribed int // partitions of all sessions
	account    coordinator.Account
}

const (
	methodState      = rpc.BulkMethod | 80  // a command; results
	methodEnds       = rpc.BulkMethod | 81  // a query for partitions; results with their end offsets
	methodExists     = rpc.BulkMethod | 82  // a query for a group; a result if it exists
	methodQueueState = rpc.BulkMethod | 100 // a queueCommand; a queueResult

	// commandEntriesMax and commandBytesMax end a command that is being filled.
	commandEntriesMax = 1000
	commandBytesMax   = 256 << 10
	requestBytesMax   = 1 << 20

	// callTimeout bounds one call to another broker, and stateTimeout how long a client's request waits for the state.
	callTimeout  = 5 * time.Second
	stateTimeout = 15 * time.Second
	// offerTimeout is how long a heartbeat waits for its subscription to be stored below feature level 6.
	offerTimeout = time.Second
)

// New returns a Service without sessions.
func New(deps Deps) *Service {
	s := &Service{Deps: deps, h: deps.Supervisor.Host, groups: map[string]*group{}}
	s.mu.Init(s.h)
	s.account = s.Groups.Memory().Account(coordinator.ShareState)
	s.router = coordinator.Router[*statePartition]{
		Name: StateTopic, Member: s.Member, Storage: s.Storage, Topics: s.Topics,
	}
	s.Topics.Reserve(replica.InternalTopic{
		Name: StateTopic, Partitions: 8, Level: metadata.LevelTransactions, Feature: "a share group", Kind: stateKind{s},
	})
	s.state = rpc.Endpoint{
		Method: methodState, Name: "broker.share.command", Handler: s.serveState, RequestMax: requestBytesMax,
		Concurrency: 1024, // each waits for the WAL
	}
	s.ends = rpc.Endpoint{Method: methodEnds, Name: "broker.share.ends", Handler: s.serveEnds}
	s.exists = rpc.Endpoint{Method: methodExists, Name: "broker.share.exists", Handler: s.serveExists}
	s.queueState = rpc.Endpoint{
		Method: methodQueueState, Name: "broker.share.queue", Handler: s.serveQueueState, RequestMax: requestBytesMax,
		Concurrency: 16 * queueCallsMax,
	}
	s.queues.s = s
	s.queues.calls.Init(s.h, queueCallsMax)
	s.queues.creating.Init(s.h, 1)
	return s
}

// Register makes a server respond to other brokers.
func (s *Service) Register(server *rpc.Server) {
	for _, e := range []rpc.Endpoint{s.state, s.ends, s.exists, s.queueState} {
		server.Handle(s.onceReady(e))
	}
}

// onceReady makes an endpoint refuse requests while the broker starts: metadata may still name it as a leader before
// it has opened its WAL.
func (s *Service) onceReady(e rpc.Endpoint) rpc.Endpoint {
	serve := e.Handler
	e.Handler = func(sc *host.Scope, peer *rpc.Peer, request []byte) ([]byte, error) {
		if err := s.Storage.CheckReady(); err != nil {
			return nil, err
		}
		return serve(sc, peer, request)
	}
	return e
}

func (s *Service) settings(group string) (c groupconfig.Config) {
	s.Member.Meta.Read(func(state *metadata.State) { c = groupconfig.Lookup(state, group) })
	return c.WithShareDefaults(s.Topics.Settings())
}

func (s *Service) call(sc *host.Scope, broker int32, e rpc.Endpoint, c *command) ([]result, error) {
	response, err := s.Member.Call(sc, s.h.Now().Add(callTimeout), broker, e, c.encode())
	if err != nil {
		return nil, err
	}
	results, err := decodeResults(response)
	if err == nil && len(c.entries) > 0 && len(results) != len(c.entries) {
		err = fmt.Errorf("%w: %d results for %d entries", errCorrupt, len(results), len(c.entries))
	}
	return results, err
}

// send makes one attempt to have the owner of the group's state execute c.
func (s *Service) send(sc *host.Scope, c *command) ([]result, error) {
	sc, cancel := sc.Child(s.h.Now().Add(stateTimeout))
	defer cancel()
	if err := s.Admin.EnsureInternalTopic(sc, StateTopic); err != nil {
		return nil, err
	}
	return s.call(sc, s.router.Locate(c.group), s.state, c)
}

func retryDelays() backoff.Exponential {
	return backoff.Exponential{Min: 5 * time.Millisecond, Max: 500 * time.Millisecond}
}

// sendWithRetry fails with admin.ErrUnusable or coordinator.ErrNotAvailable. After the latter, c may have run.
func (s *Service) sendWithRetry(sc *host.Scope, c *command) ([]result, error) {
	sc, cancel := sc.Child(s.h.Now().Add(stateTimeout))
	defer cancel()
	for delays := retryDelays(); ; {
		results, err := s.send(sc, c)
		if err == nil || errors.Is(err, admin.ErrUnusable) {
			return results, err
		}
		if delays.Wait(sc, s.h) != nil {
			return nil, replica.Explain(coordinator.ErrNotAvailable, "the share group's state is unavailable: "+err.Error())
		}
	}
}
