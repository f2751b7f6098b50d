package roster

import (
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/weirmq/weir/broker/internal/access"
	"github.com/weirmq/weir/broker/internal/admin"
	"github.com/weirmq/weir/broker/internal/clientmem"
	"github.com/weirmq/weir/broker/internal/forward"
	"github.com/weirmq/weir/broker/internal/groupcoord"
	"github.com/weirmq/weir/broker/internal/replica"
	"github.com/weirmq/weir/broker/internal/session"
	"github.com/weirmq/weir/broker/internal/supervisor"
	"github.com/weirmq/weir/internal/callsite"
	"github.com/weirmq/weir/internal/fieldcodec"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/probe"
	"github.com/weirmq/weir/internal/rpc"
)

const methodOperate = rpc.BulkMethod | 127 // a request; a response

// ErrRefused is a request that the coordinator would refuse again.
var ErrRefused = errors.New("the group's coordinator has refused the request")

var errMalformed = errors.New("malformed message about a remoting group")

// Deps are the parts of the broker that a Service uses.
type Deps struct {
	Supervisor *supervisor.Supervisor
	Member     *session.Member
	Topics     *replica.Topics
	Admin      *admin.Admin
	Forwarder  *forward.Forwarder
	Groups     *groupcoord.Groups
	Memory     clientmem.Share
	// WithinLimit calls create, unless the group would be one too many for its tenant.
	WithinLimit func(group string, create func() error) error
}

// Service is one broker's part in remoting groups. It reports this broker's members to their coordinators and forwards
// their commits and locks, and it serves those requests for the groups that this broker coordinates. Any task may call
// it.
type Service struct {
	deps     Deps
	h        host.Host
	endpoint *forward.Endpoint

	mu          host.Mutex // guards the fields below, and what they refer to
	links       map[string]*link
	reports     int64 // numbers this broker epoch's reports
	coordinated map[string]*groupState
}

// New returns a Service without tasks.
func New(deps Deps) *Service {
	s := &Service{deps: deps, h: deps.Supervisor.Host, links: map[string]*link{}, coordinated: map[string]*groupState{}}
	s.mu.Init(s.h)
	s.endpoint = deps.Forwarder.NewEndpoint(methodOperate, "broker.remoting.group", s.serve, ErrRefused, errInterrupted)
	return s
}

// Register makes a server respond to other brokers.
func (s *Service) Register(server *rpc.Server) { s.endpoint.Register(server) }

// Position is a queue with its offset, where that matters.
type Position struct {
	Queue  forward.Partition
	Offset int64
}

// Progress is all that is stored about a group's reading of a queue.
type Progress struct {
	Position
	Retries string // the list of failed retries: a text without colons that only the caller interprets
	Reset   bool   // an administrator has set the offset, and no consumer has read from it yet
}

// RetryChange replaces the failed retries of a queue.
type RetryChange struct {
	Queue    forward.Partition
	From, To string
}

type operation uint8

const (
	opReport operation = iota
	opFetch
	opFetchTopic
	opCommit
	opLock
	opUnlock
	opChangeRetries
	opFetchAll
	opReset
	opResume
	opDelete
	opAdvance
)

func (op operation) commits() bool { return op == opCommit || op == opAdvance }

type request struct {
	op        operation
	group     string
	client    string
	positions []Position
	changes   []RetryChange // a position without one is expected to have no failed retries

	// The fields of opReport. The response is delayed for up to wait while the digest of the members equals known.
	broker int32
	report report
	known  uint64
	wait   time.Duration
}

type response struct {
	members   []string
	positions []Position
	unknown   []Progress // the conflicts: queues that were reset, or whose failed retries the request does not expect
}

func codeQueue(c *fieldcodec.Coder, q *forward.Partition) {
	c.Fixed(q.Topic[:])
	fieldcodec.Number(c, &q.Index)
}

func codePosition(c *fieldcodec.Coder, p *Position) {
	codeQueue(c, &p.Queue)
	fieldcodec.Number(c, &p.Offset)
}

func codeRetryChange(c *fieldcodec.Coder, change *RetryChange) {
	codeQueue(c, &change.Queue)
	c.String(&change.From)
	c.String(&change.To)
	c.Require(!strings.Contains(change.To, ":"))
}

func codeProgress(c *fieldcodec.Coder, p *Progress) {
	codePosition(c, &p.Position)
	c.String(&p.Retries)
	c.Flag(&p.Reset)
}

func (r *request) code(c *fieldcodec.Coder) *fieldcodec.Coder {
	fieldcodec.Number(c, &r.op)
	c.Require(r.op <= opAdvance)
	c.String(&r.group)
	c.String(&r.client)
	fieldcodec.List(c, &r.positions, codePosition)
	fieldcodec.Number(c, &r.broker)
	fieldcodec.Number(c, &r.report.epoch)
	fieldcodec.Number(c, &r.report.number)
	fieldcodec.List(c, &r.report.members, (*fieldcodec.Coder).String)
	fieldcodec.Number(c, &r.known)
	fieldcodec.Number(c, &r.wait)
	if c.Extension(new(len(r.changes) > 0)) {
		fieldcodec.List(c, &r.changes, codeRetryChange)
		c.Require(len(r.changes) > 0)
	}
	return c
}

func (r *response) code(c *fieldcodec.Coder) *fieldcodec.Coder {
	fieldcodec.List(c, &r.members, (*fieldcodec.Coder).String)
	fieldcodec.List(c, &r.positions, codePosition)
	if c.Extension(new(len(r.unknown) > 0)) {
		fieldcodec.List(c, &r.unknown, codeProgress)
	}
	return c
}

func (op operation) site() callsite.Site {
	switch op {
	case opReport:
		return callsite.RemotingReport
	case opCommit, opAdvance, opReset, opResume, opDelete:
		return callsite.RemotingCommit
	case opLock:
		return callsite.RemotingLock
	case opUnlock:
		return callsite.RemotingUnlock
	case opChangeRetries:
		return callsite.RemotingRetries
	default:
		return callsite.RemotingFetch
	}
}

func (s *Service) call(sc *host.Scope, r *request) (got response, _ error) {
	err := s.deps.Admin.EnsureInternalTopic(sc, replica.OffsetsTopic)
	t := s.deps.Topics.Live(replica.OffsetsTopic)
	if err != nil || t == nil {
		return got, replica.Explain(forward.ErrUnavailable, "waiting for the topic "+replica.OffsetsTopic)
	}
	body, err := s.deps.Forwarder.Call(sc, forward.Request{
		To: forward.Partition{Topic: t.ID, Index: s.deps.Groups.PartitionOf(r.group)}, Endpoint: s.endpoint,
		Site: r.op.site(), Body: r.code(fieldcodec.NewEncoder(nil)).Encoded(), Wait: r.wait,
		// An attempt that arrived after its confirmed retry could undo a later commit or lock.
		Idempotent: slices.Contains([]operation{opReport, opFetch, opFetchTopic, opFetchAll, opLock}, r.op),
	})
	if err == nil && !got.code(fieldcodec.NewDecoder(body)).Complete() {
		err = errMalformed
	}
	if err != nil {
		probe.Hit(probe.RemotingCallFailed)
	}
	return got, err
}

func (s *Service) serve(sc *host.Scope, body []byte) (_ []byte, err error) {
	var r request
	if !r.code(fieldcodec.NewDecoder(body)).Complete() {
		return nil, errMalformed
	}
	var out response
	switch r.op {
	case opReport:
		out.members, err = s.serveReport(sc, &r)
	case opFetch, opFetchTopic:
		out, err = s.serveFetch(sc, &r)
	case opFetchAll:
		out, err = s.serveFetchAll(sc, &r)
	case opDelete:
		err = s.serveDelete(sc, &r)
	default:
		out, err = s.serveChange(sc, &r)
	}
	return out.code(fieldcodec.NewEncoder(nil)).Encoded(), err
}

// withinLimit calls create unless the group would exceed its tenant's limit. If the tenant's groups cannot be counted
// just now, it returns an error that makes the forwarding broker retry, because clients do not repeat a last commit.
func (s *Service) withinLimit(group string, create func() error) error {
	began := false
	err := s.deps.WithinLimit(group, func() error {
		began = true
		return create()
	})
	switch {
	case errors.Is(err, access.ErrTenantLimit):
		return replica.Explain(ErrRefused, err.Error())
	case err != nil && !began:
		return notCoordinator(err)
	}
	return err
}

// Progress returns what a group has stored about a queue. The offset is -1 if it has committed none.
func (s *Service) Progress(sc *host.Scope, group string, queue forward.Partition) (Progress, error) {
	got, err := s.call(sc, &request{op: opFetch, group: group, positions: []Position{{Queue: queue}}})
	switch {
	case err != nil || len(got.positions) == 0:
		return Progress{Position: Position{queue, -1}}, err
	case len(got.unknown) > 0:
		return got.unknown[0], nil
	}
	return Progress{Position: got.positions[0]}, nil
}

// Reads reports whether remoting clients have committed offsets of a group in a topic.
func (s *Service) Reads(sc *host.Scope, group string, t *replica.Topic) (bool, error) {
	topic := Position{Queue: forward.Partition{Topic: t.ID}}
	got, err := s.call(sc, &request{op: opFetchTopic, group: group, positions: []Position{topic}})
	return len(got.positions) > 0, err
}

// ChangeRetries is Commit for the failed retries alone.
func (s *Service) ChangeRetries(sc *host.Scope, group string, change RetryChange) (conflicts []Progress, _ error) {
	got, err := s.call(sc, &request{
		op: opChangeRetries, group: group, positions: []Position{{Queue: change.Queue}}, changes: []RetryChange{change},
	})
	return got.unknown, err
}

// Lock locks the queues that it can for a client, and returns them. No other client gets those for lockTime, unless
// this one unlocks them.
func (s *Service) Lock(sc *host.Scope, group, client string, queues []Position) ([]Position, error) {
	got, err := s.call(sc, &request{op: opLock, group: group, client: client, positions: queues})
	return got.positions, err
}

// Unlock frees those of the queues that the client has locked.
func (s *Service) Unlock(sc *host.Scope, group, client string, queues []Position) error {
	_, err := s.call(sc, &request{op: opUnlock, group: group, client: client, positions: queues})
	return err
}
