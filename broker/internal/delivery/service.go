package delivery

import (
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/weirmq/weir/broker/internal/admin"
	"github.com/weirmq/weir/broker/internal/coordinator"
	"github.com/weirmq/weir/broker/internal/replica"
	"github.com/weirmq/weir/broker/internal/session"
	"github.com/weirmq/weir/broker/internal/storage"
	"github.com/weirmq/weir/broker/internal/supervisor"
	"github.com/weirmq/weir/internal/backoff"
	"github.com/weirmq/weir/internal/callsite"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/rpc"
)

// StateTopic is the internal topic that holds the progress of share groups and queues.
const StateTopic = "__share_group_state"

// Deps are the parts of the broker that a Service uses.
type Deps struct {
	Supervisor *supervisor.Supervisor
	Member     *session.Member
	Storage    *storage.Storage
	Topics     *replica.Topics
	Admin      *admin.Admin
	Memory     *coordinator.Memory
}

// ShareGroups is what the owner of the state must know about a share group before it stores the group's first state.
type ShareGroups interface {
	// Exists reports whether the group exists at its coordinator.
	Exists(sc *host.Scope, group string) (bool, error)
}

// Service owns the partitions of StateTopic that this broker leads, and sends commands to the owners of all.
//
// The state of a group lives in one partition of StateTopic, whose leader is called the owner. The broker that delivers
// a group's records is often another one, so it loads and stores the state through commands to the owner. Any task may
// send one. A command whose response was lost may still have run, and SendWithRetry then sends it again, unless
// it is a reset or a deletion.
type Service struct {
	Deps
	h           host.Host
	router      coordinator.Router[*statePartition]
	maintaining atomic.Bool
	shareGroups ShareGroups

	loadAttempts atomic.Uint64 // see recentLoads

	state, queueState rpc.Endpoint
	queues            Queues
}

const (
	methodState      = rpc.BulkMethod | 80  // a command; results
	methodQueueState = rpc.BulkMethod | 100 // a queueCommand; a queueResult

	// CommandEntriesMax and commandBytesMax end a command that is being filled.
	CommandEntriesMax = 1000
	commandBytesMax   = 256 << 10
	requestBytesMax   = 1 << 20

	// CallTimeout bounds one call to another broker, and StateTimeout how long a client's request waits for the state.
	CallTimeout  = 5 * time.Second
	StateTimeout = 15 * time.Second
)

// New reserves StateTopic. Call SetShareGroups before the broker starts.
func New(deps Deps) *Service {
	s := &Service{Deps: deps, h: deps.Supervisor.Host}
	s.router = coordinator.Router[*statePartition]{
		Name: StateTopic, Member: s.Member, Storage: s.Storage, Topics: s.Topics,
	}
	s.Topics.Reserve(replica.InternalTopic{
		Name: StateTopic, Partitions: 8, Kind: stateKind{s},
	})
	s.state = rpc.Endpoint{
		Method: methodState, Name: "broker.share.command", Handler: s.serveState, RequestMax: requestBytesMax,
		Concurrency: 1024, // each waits for the WAL
	}
	s.queueState = rpc.Endpoint{
		Method: methodQueueState, Name: "broker.share.queue", Handler: s.serveQueueState, RequestMax: requestBytesMax,
		Concurrency: 16 * queueCallsMax,
	}
	s.queues.s = s
	s.queues.calls.Init(s.h, queueCallsMax)
	s.queues.creating.Init(s.h, 1)
	return s
}

// SetShareGroups is separate from New because the service of share groups is itself built on s.
func (s *Service) SetShareGroups(groups ShareGroups) { s.shareGroups = groups }

// Register makes a server respond to other brokers.
func (s *Service) Register(server *rpc.Server) {
	server.Handle(s.OnceReady(s.state))
	server.Handle(s.OnceReady(s.queueState))
}

// OnceReady makes an endpoint refuse requests while the broker starts: metadata may still name it as a leader before
// it has opened its WAL.
func (s *Service) OnceReady(e rpc.Endpoint) rpc.Endpoint {
	serve := e.Handler
	e.Handler = func(sc *host.Scope, peer *rpc.Peer, request []byte) ([]byte, error) {
		if err := s.Storage.CheckReady(); err != nil {
			return nil, err
		}
		return serve(sc, peer, request)
	}
	return e
}

// Call sends c to an endpoint of a broker, and returns its results.
func (s *Service) Call(sc *host.Scope, broker int32, e rpc.Endpoint, c *Command) ([]Result, error) {
	response, err := s.Member.Call(sc, c.site(), s.h.Now().Add(CallTimeout), broker, e, c.Encode())
	if err != nil {
		return nil, err
	}
	results, err := decodeResults(response)
	if err == nil && len(c.Entries) > 0 && len(results) != len(c.Entries) {
		err = fmt.Errorf("%w: %d results for %d entries", errCorrupt, len(results), len(c.Entries))
	}
	return results, err
}

func (c *Command) site() callsite.Site {
	switch c.Kind {
	case KindUpdate:
		return callsite.ShareUpdate
	case KindQuery:
		return callsite.ShareQuery
	default:
		return callsite.ShareAdmin
	}
}

func (c *Command) discardsProgress() bool {
	return c.Kind == KindReset || c.Kind == KindDeleteTopics || c.Kind == KindDeleteGroup
}

// Send makes one attempt to have the owner of the group's state execute c.
func (s *Service) Send(sc *host.Scope, c *Command) ([]Result, error) {
	sc, cancel := sc.Child(s.h.Now().Add(StateTimeout))
	defer cancel()
	if err := s.Admin.EnsureInternalTopic(sc, StateTopic); err != nil {
		return nil, err
	}
	s.numberLoads(c)
	return s.Call(sc, s.router.Locate(c.Group), s.state, c)
}

// RetryDelays returns the backoff between attempts to reach the owner of the state.
func RetryDelays() backoff.Exponential {
	return backoff.Exponential{Min: 5 * time.Millisecond, Max: 500 * time.Millisecond}
}

// SendWithRetry repeats Send for up to StateTimeout. It fails with admin.ErrUnusable or coordinator.ErrNotAvailable.
// After the latter, c may have run.
func (s *Service) SendWithRetry(sc *host.Scope, c *Command) ([]Result, error) {
	sc, cancel := sc.Child(s.h.Now().Add(StateTimeout))
	defer cancel()
	for delays := RetryDelays(); ; {
		results, err := s.Send(sc, c)
		if err == nil || errors.Is(err, admin.ErrUnusable) {
			return results, err
		}
		// If a second attempt succeeded, the first could still arrive, and undo what the group has done since then.
		mayLandLate := c.discardsProgress() && errors.Is(err, rpc.ErrUnknown)
		if mayLandLate || errors.Is(err, callsite.ErrLastAttempt) || delays.Wait(sc, s.h) != nil {
			return nil, replica.Explain(coordinator.ErrNotAvailable, "the share group's state is unavailable: "+err.Error())
		}
	}
}

// CommandRoom returns how many bytes the entries of one command may take.
func (s *Service) CommandRoom() uint64 {
	return uint64(min(commandBytesMax, s.Storage.Log.MaxEntry()/2))
}

// HasState reports whether the state topic exists.
func (s *Service) HasState(sc *host.Scope) (bool, error) {
	if s.router.Topic() == nil && s.Topics.CatchUp(sc) != nil {
		return false, coordinator.ErrNotAvailable
	}
	return s.router.Topic() != nil, nil
}

// EntriesPerCommand is how many entries without runs fit a command.
func (s *Service) EntriesPerCommand() int {
	return int(max(1, min(s.CommandRoom()/new(Entry).Size(), CommandEntriesMax)))
}
