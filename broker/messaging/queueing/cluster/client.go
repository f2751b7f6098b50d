package cluster

import (
	"encoding/binary"
	"sync/atomic"

	"github.com/weirmq/weir/broker/internal/admin"
	"github.com/weirmq/weir/broker/internal/delivery"
	"github.com/weirmq/weir/broker/internal/delivery/queue"
	"github.com/weirmq/weir/broker/internal/forward"
	"github.com/weirmq/weir/broker/internal/reconcile"
	"github.com/weirmq/weir/broker/internal/replica"
	"github.com/weirmq/weir/broker/internal/session"
	"github.com/weirmq/weir/broker/internal/stats"
	"github.com/weirmq/weir/broker/internal/storage"
	"github.com/weirmq/weir/broker/internal/supervisor"
	"github.com/weirmq/weir/broker/messaging/queueing/queuedef"
	"github.com/weirmq/weir/broker/messaging/queueing/queuerpc"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/rpc"
)

// Deps are the parts of the broker that all queueing packages use.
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
	Counters   *stats.QueueCounters
	// MayWrite reports whether a user may write to a topic now.
	MayWrite func(user queuedef.Grantor, topic string) bool
	// IsDeniedWrite reports whether a Deny ACL keeps a user from writing to a topic now.
	IsDeniedWrite func(user queuedef.Grantor, topic string) bool
	// TakesDeadLetters reports whether a queue with those attributes accepts dead letters from the queue source.
	TakesDeadLetters func(attributes map[string]string, source string) bool
}

// Client is how the queueing packages of one broker reach the cluster: its metadata, and the leaders of its partitions.
// It keeps no messages and no delivery state, so every broker can accept every request. Any task may call it once
// Connect has returned.
type Client struct {
	Deps
	Host    host.Host
	Wakeups Wakeups

	local         LocalLeader
	operate, poll *forward.Endpoint
	stalls        stalls
	policies      policyFollower
	rotation      atomic.Uint64

	// Each flag is set while a task does that work in the background, so that a burst of requests starts only one.
	prioritizing, naming, creatingDelayTopic atomic.Bool
}

// LocalLeader serves the partitions that this broker leads.
type LocalLeader interface {
	// Serve responds to an encoded request of package queuerpc.
	Serve(sc *host.Scope, body []byte) ([]byte, error)
	// ServeSync is Serve for a queuerpc.Sync from this broker. Nobody may change the bytes or headers of its messages.
	ServeSync(sc *host.Scope, body []byte) (queuerpc.SyncReply, error)
	// EvictWhere frees the messages of the holders that have ended.
	EvictWhere(ended func(queue.Holder) bool)
}

// New returns a Client that is ready after Connect.
func New(deps Deps) *Client {
	c := &Client{Deps: deps, Host: deps.Supervisor.Host}
	c.Wakeups.init(c)
	c.policies.init(c)
	return c
}

// Connect names the leader that serves the calls which reach this broker. It is a step of its own because that leader
// needs the Client too.
func (c *Client) Connect(local LocalLeader) {
	c.local = local
	own := []error{queuedef.ErrNotFound, queuedef.ErrInvalid, queuedef.ErrLimit, queuedef.ErrConflict}
	c.operate = c.Forwarder.NewEndpoint(queuerpc.MethodOperate, "broker.queue.operate", local.Serve, own...)
	c.poll = c.Forwarder.NewEndpoint(queuerpc.MethodAwait, "broker.queue.await", local.Serve, own...)
	c.Topics.Reserve(delayTopicSpec())
	c.Topics.SetQueueOverlays(&c.policies)
}

// Register makes a server respond to other brokers.
func (c *Client) Register(server *rpc.Server) {
	c.operate.Register(server)
	c.poll.Register(server)
	server.Handle(c.Wakeups.endpoint)
}

// Go starts a task that outlives the request which causes it.
func (c *Client) Go(name string, task func(*host.Scope)) { c.Host.Go(c.Supervisor.Root, name, task) }

// Now returns the monotonic time.
func (c *Client) Now() host.Time { return c.Host.Now() }

// Wall returns the time in Unix milliseconds.
func (c *Client) Wall() int64 { return c.Host.Wall().UnixMilli() }

// Pick returns a number from 0 to n-1, for spreading work over partitions. It scrambles a counter, because with a plain
// counter queues that call in turn could each get the same number every time.
func (c *Client) Pick(n int) int {
	const golden = 0x9E3779B97F4A7C15 // 2^64 divided by the golden ratio, as in Fibonacci hashing
	return int((c.rotation.Add(1) * golden >> 33) % uint64(n))
}

// NewSession returns an Owner on this broker. Its Session is unique in the cluster.
func (c *Client) NewSession() queuedef.Owner {
	m := c.Member
	return queuedef.Owner{Broker: m.NodeID, Epoch: m.Epoch, Session: int64(binary.BigEndian.Uint64(m.NewID()))}
}
