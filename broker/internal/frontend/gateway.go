package frontend

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/weirmq/weir/broker/internal/access"
	"github.com/weirmq/weir/broker/internal/access/sasl"
	"github.com/weirmq/weir/broker/internal/clientmem"
	"github.com/weirmq/weir/broker/internal/frontend/holdback"
	"github.com/weirmq/weir/broker/internal/frontend/metering"
	"github.com/weirmq/weir/broker/internal/replica"
	"github.com/weirmq/weir/broker/internal/stats"
	"github.com/weirmq/weir/broker/internal/supervisor"
	"github.com/weirmq/weir/broker/tenant"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/observe/failing"
	"github.com/weirmq/weir/internal/zone"
)

const (
	acceptRetry = 100 * time.Millisecond
	// drainMax bounds how long Drain waits for clients that have requests in progress.
	drainMax = 2 * time.Second
)

// Frontend is the server of one client protocol.
type Frontend interface {
	// Listen binds the protocol's listeners, if it has any. It runs before the broker registers, so it must not start
	// tasks or read metadata.
	Listen() error
	// Start starts background tasks. It runs once the broker serves, before the first connection, and must not block.
	Start()
}

// Protocol describes the connections of a listener to the Gateway.
type Protocol struct {
	Name string // such as "MQTT", for messages and metrics
	// ConnBytes is the memory of an idle connection without TLS, mostly the stacks of its tasks.
	ConnBytes int64
	// Serve runs in a task for each connection. It must close the connection, or see to it that another task does.
	Serve func(*Conn)
	// MetersRequests is set if each request authenticates itself, so that a proxy may mix tenants on a connection. The
	// front end then charges requests with Gateway.Meter, and Conn.Tab is not used.
	MetersRequests bool
	// FollowsMetadata is set if clients leave a broker by themselves once it leads nothing, so that Shed can spare them.
	FollowsMetadata bool
	// StaysWhileAccepted is set if clients may keep to a broker for as long as their dials succeed. Its port is then
	// closed while the Gateway is suspended.
	StaysWhileAccepted bool
	// ReadsContinuously is set if a connection's reader returns to Read without waiting for responses. The time between
	// its reads then counts as time for which the client is held up.
	ReadsContinuously bool
}

// Config is the part of broker.Config that front ends share.
type Config struct {
	RequestMemory int64
	Transfers     Transfers
	ClientMemory  *clientmem.Pool // nil = no limit
	Bound         []string        // the addresses of an earlier Gateway's Endpoints
	Meter         *metering.Meter
	OpenFiles     int64 // the limit of the process; 0 = none
	Subnets       zone.Subnets
	Rack          string
}

// Gateway owns the listeners and connections of a broker.
//
// Each listener has a task that accepts connections and checks them against the connection limits. Each admitted
// connection gets a task that runs its protocol's Serve. The Gateway keeps every connection in conns until it closes,
// so that it can end them all, whatever their protocol: Drain does so on a graceful stop, and Suspend when the node has
// lost contact with its cluster, so that clients go to other brokers.
//
// Bind every listener before Accept, because sockets is read without a lock afterwards.
type Gateway struct {
	Supervisor *supervisor.Supervisor
	Access     *access.Control
	Memory     RequestMemory
	Transfers  Transfers
	Meter      *metering.Meter

	// crowdingPollBytes is how much request memory a connection must hold for its long polls to end early. With 0, none
	// do. See EndCrowdingWaits.
	crowdingPollBytes atomic.Int64

	h        host.Host
	topics   *replica.Topics
	counters *stats.Counters
	sockets  []*socket // not changed after Accept
	bound    []string  // see Config
	subnets  zone.Subnets
	limits   connLimits
	refusals stats.LogLimiter

	unmatched loggedNames // zones of clients that are no broker's rack

	// WatchWALBudget sets these.
	budget       atomic.Pointer[holdback.Budget]
	heldByBudget atomic.Int64

	accepting atomic.Bool
	suspended atomic.Bool // changes under mu, so that either add or Suspend marks a connection

	mu       host.Mutex // guards the fields below
	ports    []*Port
	conns    map[uint64]*Conn
	byTenant map[tenant.Namespace]int64 // admitted connections
	lastID   uint64
	zones    zoneMeter
	idle     host.Cond // signaled when conns becomes empty

	closedUnread map[string]time.Duration // for how long the closed connections of each protocol were not read
}

// socket is a bound listener.
type socket struct {
	Listener
	host     host.Listener
	protocol Protocol
	role     portRole
	counters Counters
}

// Counters are the metrics of one listener. The Gateway counts connections, and a Conn the bytes of its own methods.
// The front end counts the rest.
type Counters struct {
	Connections, BytesIn, BytesOut atomic.Int64
	// Errors are the requests that got an error or ended their connection.
	Requests, Errors atomic.Int64
	// MessagesIn were accepted from clients, and MessagesOut delivered to them.
	MessagesIn, MessagesOut atomic.Int64
}

// NewGateway returns a Gateway without listeners.
func NewGateway(
	sup *supervisor.Supervisor, cfg Config, control *access.Control, topics *replica.Topics, counters *stats.Counters,
) *Gateway {
	g := &Gateway{
		Supervisor: sup, Access: control, h: sup.Host, topics: topics, counters: counters, conns: map[uint64]*Conn{},
		refusals: stats.LogLimiter{Lines: 10, Interval: time.Second}, bound: cfg.Bound, Transfers: cfg.Transfers,
		byTenant: map[tenant.Namespace]int64{}, Meter: cfg.Meter, subnets: cfg.Subnets, zones: zoneMeter{own: cfg.Rack},
		closedUnread: map[string]time.Duration{},
	}
	g.mu.Init(g.h)
	g.idle.Init(g.h, &g.mu)
	g.Memory.init(g.h, cfg.RequestMemory)
	g.limits.init(g.h, cfg.ClientMemory.Share(clientmem.Connections, 0), cfg.RequestMemory)
	g.limits.openFiles = cfg.OpenFiles
	return g
}

// Bind binds a listener, and returns its address. Clients that connect wait until Accept. Errors name flag, with which
// the operator configures it.
func (g *Gateway) Bind(p Protocol, l Listener, flag string) (addr string, _ error) {
	l.Name = cmp.Or(l.Name, p.Name)
	if slices.Contains(l.Security.Mechanisms, sasl.OAuthBearer) && !g.Access.Users.VerifiesTokens() {
		return "", fmt.Errorf("listener %s offers OAUTHBEARER without a token verifier (--sasl-oauth-jwks)", l.Name)
	}
	if i := len(g.sockets); i < len(g.bound) && strings.HasSuffix(l.Listen, ":0") {
		l.Listen = g.bound[i] // clients know that port
	}
	bound, err := g.networkOf(l.Security).Listen(l.Listen)
	if err != nil {
		return "", fmt.Errorf("listen for %s clients on %s: %w; is another server running? (%s)",
			p.Name, l.Listen, err, flag)
	}
	if p.StaysWhileAccepted {
		bound = newClosingListener(g, g.networkOf(l.Security), bound)
	}
	g.sockets = append(g.sockets, &socket{Listener: l, host: bound, protocol: p})
	return bound.Addr(), nil
}

func (g *Gateway) networkOf(s Security) host.Network {
	if s.TLS != nil {
		return s.TLS
	}
	return g.h.Network()
}

// Endpoint is a bound listener.
type Endpoint struct {
	Protocol, Listener string
	Addr               string
	Counters           *Counters
}

// Endpoints returns the listeners in the order in which they were bound.
func (g *Gateway) Endpoints() []Endpoint {
	list := make([]Endpoint, len(g.sockets))
	for i, s := range g.sockets {
		list[i] = Endpoint{Protocol: s.protocol.Name, Listener: s.Name, Addr: s.host.Addr(), Counters: &s.counters}
	}
	return list
}

// Accept serves new connections until the listeners close. At least one must be bound.
func (g *Gateway) Accept(sc *host.Scope) error {
	if slices.ContainsFunc(g.sockets, func(s *socket) bool { return s.Security.RequiresLogin() }) {
		if err := g.Access.Users.Start(); err != nil {
			g.Supervisor.Fail(err)
			return nil
		}
	}
	g.accepting.Store(true)
	for _, s := range g.sockets[1:] {
		g.Supervisor.Go("broker.accept", func(sc *host.Scope) error {
			g.accept(sc, s)
			return nil
		})
	}
	g.accept(sc, g.sockets[0])
	return nil
}

func (g *Gateway) accept(sc *host.Scope, s *socket) {
	task := failing.Accept.For(s.host.Addr())
	defer task.Report(g.h.Log(), nil) // a listener that is closed has not failed
	for {
		nc, err := s.host.Accept(sc)
		task.Report(g.h.Log(), err)
		if err == nil {
			g.admit(nc, s)
			continue
		}
		if g.Supervisor.Draining() || sc.Err() != nil || errors.Is(err, host.ErrClosed) {
			return
		}
		g.h.Log().Warn("failed to accept connection", "error", err)
		if g.h.Sleep(sc, acceptRetry) != nil {
			return
		}
	}
}

// admit starts to serve a connection, or closes it if it exceeds a limit.
func (g *Gateway) admit(nc host.Conn, s *socket) {
	g.admitAs(&Conn{Conn: nc, slot: slotOf(nc.Peer().Addr, s)}, s)
}

// admitAs is admit for a Conn that has its socket and slot.
func (g *Gateway) admitAs(c *Conn, s *socket) {
	nc := c.Conn
	if err := g.limits.admit(c.slot, &g.topics.AppliedSettings().Values); err != nil {
		if suppressed, ok := g.refusals.Admit(g.h.Now()); ok {
			g.h.Log().Warn("connection refused", "client", nc.Peer().Addr, "reason", err, "suppressed", suppressed)
		}
		_ = nc.Close()
		return
	}
	c.gateway = g
	c.Pipeline.init(g.h)
	c.Flow.Init(g.h)
	c.readsContinuously = s.protocol.ReadsContinuously
	c.Listener, c.Counters, c.role = &s.Listener, &s.counters, s.role
	c.metered, c.followsMetadata = !s.protocol.MetersRequests, s.protocol.FollowsMetadata
	c.Scope, c.cancel = g.Supervisor.Root.Child(0) // not the task's, which may end before the last response has left
	c.description = Description{Protocol: s.protocol.Name, Address: nc.Peer().Addr, Since: g.h.Wall()}
	if refused := g.add(c); refused {
		g.h.Go(g.Supervisor.Root, "broker.refuse", func(sc *host.Scope) { g.abortAfterGrace(sc, c) })
	}
	g.h.Go(g.Supervisor.Root, "broker.read", func(*host.Scope) {
		if g.Supervisor.Draining() { // Drain may not have seen it
			_ = c.Close()
			return
		}
		s.protocol.Serve(c)
	})
}

// add registers a connection, and reports whether it is suspended from its start.
func (g *Gateway) add(c *Conn) (suspended bool) {
	c.subnetZone = g.subnets.Locate(c.description.Address)
	c.reportUnmatchedZone()
	g.counters.Connections.Add(1)
	c.Counters.Connections.Add(1)
	g.mu.Lock()
	defer g.mu.Unlock()
	g.lastID++
	c.id = g.lastID
	g.conns[c.id] = c
	c.suspended.Store(g.Suspended())
	return c.Suspended()
}

func (g *Gateway) remove(c *Conn) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if _, open := g.conns[c.id]; !open {
		return
	}
	delete(g.conns, c.id)
	g.zones.collect(c)
	g.closedUnread[c.description.Protocol] += c.Flow.Report(holdback.Budget{}).UnreadTotal
	g.countForTenant(c.Client(), -1)
	g.counters.Connections.Add(-1)
	c.Counters.Connections.Add(-1)
	g.limits.release(c.slot)
	if len(g.conns) == 0 {
		g.idle.Broadcast()
	}
}

// Drain ends every connection's reading, waits for the responses in progress, and cuts off the rest.
func (g *Gateway) Drain(sc *host.Scope) {
	g.closeListeners()
	until := g.h.Now().Add(drainMax)
	for _, c := range g.openConns() {
		c.drain(until)
	}
	g.awaitIdle(sc, until)
	g.abortConns()
}

// Close closes the listeners and every connection without waiting.
func (g *Gateway) Close() {
	g.closeListeners()
	g.abortConns()
}

func (g *Gateway) closeListeners() {
	for _, s := range g.sockets {
		_ = s.host.Close()
	}
	for _, p := range g.openPorts() {
		_ = p.socket.host.Close()
	}
}

func (g *Gateway) abortConns() {
	for _, c := range g.openConns() {
		c.Abort()
	}
}

// openConns returns the open connections, oldest first.
func (g *Gateway) openConns() []*Conn {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.openConnsLocked()
}

func (g *Gateway) openConnsLocked() []*Conn {
	list := make([]*Conn, 0, len(g.conns))
	for _, c := range g.conns {
		list = append(list, c)
	}
	slices.SortFunc(list, func(x, y *Conn) int { return cmp.Compare(x.id, y.id) })
	return list
}

func (g *Gateway) awaitIdle(sc *host.Scope, until host.Time) {
	g.mu.Lock()
	defer g.mu.Unlock()
	for len(g.conns) > 0 {
		if g.idle.Wait(sc, until) != nil {
			return
		}
	}
}
