package rocketmq

import (
	"errors"
	"sync/atomic"
	"time"

	"github.com/weirmq/weir/broker/internal/access"
	"github.com/weirmq/weir/broker/internal/clientmem"
	"github.com/weirmq/weir/broker/internal/frontend"
	"github.com/weirmq/weir/broker/internal/replica"
	"github.com/weirmq/weir/broker/internal/stats"
	"github.com/weirmq/weir/broker/messaging/queueing/bus"
	"github.com/weirmq/weir/controller/clustersettings"
	"github.com/weirmq/weir/internal/grpcwire"
	"github.com/weirmq/weir/internal/host"
)

const (
	// connBytes is the memory of a connection: the buffers and tables of HTTP/2, and the stacks of four tasks.
	connBytes = 80 << 10
	// idleMax stands for no limit. A deadline this far away does not overflow.
	idleMax = 365 * 24 * time.Hour
)

// Server is the frontend.Frontend of RocketMQ.
type Server struct {
	h         host.Host
	gateway   *frontend.Gateway
	topics    *replica.Topics
	bus       *bus.Bus
	cfg       frontend.Listeners
	calls     clientmem.Share
	strangers stats.LogLimiter
	// refusePaused fails if an administrator has stopped deliveries to a group. It takes the stored name.
	refusePaused func(group string) error
}

// NewServer returns a Server for the RocketMQ listeners of cfg. Every broker needs one, because it registers the
// filters.
func NewServer(
	gateway *frontend.Gateway, cfg frontend.Listeners, topics *replica.Topics, queues *bus.Bus, memory *clientmem.Pool,
	refusePaused func(group string) error,
) *Server {
	queues.RegisterFilter(tagFilter, compileTags)
	queues.RegisterFilter(sqlFilter, compileSQL)
	return &Server{
		h: gateway.Supervisor.Host, gateway: gateway, topics: topics, bus: queues, cfg: cfg, refusePaused: refusePaused,
		calls: memory.Share(clientmem.Calls, 0), strangers: stats.LogLimiter{Lines: 1, Interval: 10 * time.Second},
	}
}

// Listen implements frontend.Frontend.
func (s *Server) Listen() error {
	served := frontend.Protocol{Name: "RocketMQ", ConnBytes: connBytes, MetersRequests: true, Serve: s.serve}
	for _, l := range s.cfg.RocketMQ {
		switch {
		case s.cfg.GRPC == nil:
			return errors.New("a RocketMQ listener needs Listeners.GRPC")
		case l.Security.RequiresLogin() && !s.gateway.Access.Keys.Enabled():
			return errors.New("a RocketMQ listener that requires a login needs --access-key-file")
		}
		if _, err := s.gateway.Bind(served, l, "--rocketmq-listen"); err != nil {
			return err
		}
	}
	return nil
}

// Start implements frontend.Frontend.
func (*Server) Start() {}

// conn is what the calls of one gRPC connection share. The calls run concurrently, and use its push consumers and their
// attempts under mu. Once ended is set, no call starts to renew a lease, so no message stays hidden for a connection
// that is gone.
type conn struct {
	*Server
	nc *frontend.Conn
	// polls counts the calls in progress that wait for something to happen, and others the rest. They are counted
	// separately so that polls cannot crowd out the others.
	polls, others atomic.Int64
	// stopAccepting has the client make its further calls on another connection.
	stopAccepting func()

	mu        host.Mutex               // guards the fields below
	joined    map[membership]bool      // the groups that the connection has created; see call.join
	consumers map[string]*pushConsumer // by call.clientKey
	attempts  []attempt                // the recent attempts whose response had messages
	ended     bool
}

func (s *Server) serve(nc *frontend.Conn) {
	defer func() { _ = nc.Close() }()
	c := &conn{Server: s, nc: nc, joined: map[membership]bool{}, consumers: map[string]*pushConsumer{}}
	c.mu.Init(s.h)
	defer c.end()
	accepting, stopAccepting := nc.Scope.Child(0)
	c.stopAccepting = stopAccepting
	nc.OnDrain(func(host.Time) { stopAccepting() })
	nc.OnSuspend(nc.Cancel)
	nc.MoveByAsking(stopAccepting)
	if nc.Draining() || nc.Suspended() {
		return // gRPC clients try their next address, and report UNAVAILABLE if there is none
	}
	if nc.Listener.Security.RequiresLogin() {
		s.h.Go(nc.Scope, "rocketmq.login", c.awaitLogin)
	}
	idle := min(s.topics.AppliedSettings().Duration(clustersettings.ConnectionIdle), idleMax)
	_ = s.cfg.GRPC.Serve(s.h, &grpcwire.Conn{ // however it ends, only its client cares
		Conn: nc, Scope: nc.Scope, Accepting: accepting, Idle: idle, Handle: c.handle, Refuse: c.refuseStranger,
		Calls: s.callsPerConnection(),
	})
}

// callsPerConnection returns the limit on a connection's concurrent calls: as many as fill half of the memory for
// calls. A client queues the calls beyond this limit, whereas the broker would have to refuse those beyond its memory.
func (s *Server) callsPerConnection() int {
	const fewest, most = 1024, 1 << 16
	return int(min(max(s.calls.Limit()/2/callBytes, fewest), most))
}

// awaitLogin closes a connection on which no signature has been verified in time.
func (c *conn) awaitLogin(sc *host.Scope) {
	if c.h.Sleep(sc, access.LoginTimeout) == nil && c.nc.Client() == nil {
		c.nc.Abort()
	}
}
