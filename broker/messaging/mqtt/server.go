package mqtt

import (
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/weirmq/weir/broker/internal/admin"
	"github.com/weirmq/weir/broker/internal/clientmem"
	"github.com/weirmq/weir/broker/internal/coordinator"
	"github.com/weirmq/weir/broker/internal/forward"
	"github.com/weirmq/weir/broker/internal/frontend"
	"github.com/weirmq/weir/broker/internal/replica"
	"github.com/weirmq/weir/broker/internal/session"
	"github.com/weirmq/weir/broker/internal/stats"
	"github.com/weirmq/weir/broker/internal/storage"
	"github.com/weirmq/weir/broker/messaging/mqtt/mqttproto"
	"github.com/weirmq/weir/broker/messaging/mqtt/mqttsession"
	"github.com/weirmq/weir/broker/messaging/mqtt/routing"
	"github.com/weirmq/weir/broker/messaging/queueing/bus"
	"github.com/weirmq/weir/broker/tenant"
	"github.com/weirmq/weir/internal/backoff"
	"github.com/weirmq/weir/internal/callsite"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/probe"
	"github.com/weirmq/weir/internal/rpc"
)

const (
	methodSession = rpc.BulkMethod | 112 // takes a command and returns its result
	methodEvict   = rpc.BulkMethod | 113 // takes an Evict command and returns nothing
	methodMembers = rpc.BulkMethod | 115 // see serveMembers
	methodTicket  = rpc.BulkMethod | 116 // see serveTicket

	// connBytes is the memory of an idle connection: the reader's stack and buffer, and the conn.
	connBytes = 16 << 10
	// tickInterval is how often connections save their progress.
	tickInterval = time.Second
	// evictWait is how long a new connection waits for the old one to save its session. After that it takes the session
	// as it was last saved.
	evictWait = 3 * time.Second
	// evictTimeout is how long a broker tries to close a connection that has lost its session.
	evictTimeout = 5 * time.Minute
	// hubIdleMax is how long a namespace without connections keeps its hub, and so its retained messages, in memory. It is
	// far longer than a connection takes from openHub to Server.add, during which it does not count as a user.
	hubIdleMax = 5 * time.Minute
	// backlogReadsMax bounds the reads of subscribers that are behind, and so their memory.
	backlogReadsMax = 16
)

// Deps are the parts of the broker that a Server uses.
type Deps struct {
	Gateway      *frontend.Gateway
	Member       *session.Member
	Storage      *storage.Storage
	Topics       *replica.Topics
	Partitions   *replica.Partitions
	Admin        *admin.Admin
	Forwarder    *forward.Forwarder
	Bus          *bus.Bus
	ClientMemory *clientmem.Pool
	Coordinators *coordinator.Memory
	KeepAliveMax time.Duration // see frontend.Listeners.MQTTKeepAlive
	Origins      []string      // see frontend.Listeners.MQTTOrigins
}

// Server is one broker's MQTT front end. Without listeners it still stores sessions for other brokers.
//
// The Server holds what connections share: the memory limits, the hub of each tenant, and the newest connection of each
// session. The Gateway runs each connection in a task of its own, and those tasks register under mu.
type Server struct {
	deps      Deps
	h         host.Host
	listeners []frontend.Listener
	logs      logs
	owner     owner
	evictions rpc.Endpoint
	members   rpc.Endpoint
	tickets   rpc.Endpoint
	router    *routing.Router
	startedAt host.Time

	state          clientmem.Share // subscriptions, topic aliases and retained messages
	deliveries     deliveryMemory
	backlog        host.Semaphore
	buffers        *sync.Pool // of *[]byte, for writing; by value it would keep a stopped broker alive
	warnings       stats.LogLimiter
	lastConn       atomic.Uint64
	retainedStores atomic.Int64 // that follow their log

	mu       host.Mutex // guards the fields below, and index of every conn
	hubs     map[tenant.Namespace]*hub
	conns    []*conn
	byClient map[string]*conn // the newest connection of each session
}

// NewServer reserves the session topic, so it must precede replica.NewManager.
func NewServer(deps Deps, listeners []frontend.Listener) *Server {
	s := &Server{
		deps: deps, h: deps.Gateway.Supervisor.Host, listeners: listeners, byClient: map[string]*conn{},
		hubs:     map[tenant.Namespace]*hub{},
		state:    deps.ClientMemory.Share(clientmem.Subscriptions, 0),
		warnings: stats.LogLimiter{Lines: 10, Interval: 10 * time.Second},
	}
	s.deliveries.share = deps.ClientMemory.Share(clientmem.Deliveries, deliveryBytesMax)
	s.buffers = &sync.Pool{New: func() any { return new([]byte) }}
	s.mu.Init(s.h)
	s.backlog.Init(s.h, backlogReadsMax)
	s.logs.init(s)
	s.owner.init(s)
	deps.Topics.SetLifetime(RetainedTopic, retainedLifetime)
	s.router = routing.New(routing.Deps{
		Supervisor: deps.Gateway.Supervisor, Storage: deps.Storage, Topics: deps.Topics,
		Partitions: deps.Partitions, Forwarder: deps.Forwarder, Memory: s.deliveries.share,
	})
	deps.Bus.RegisterFilter(filterKind, s.compileFilter)
	s.members = rpc.Endpoint{
		Method: methodMembers, Name: "broker.mqtt.members", Handler: s.serveMembers, Concurrency: forward.CallsMax,
	}
	s.tickets = rpc.Endpoint{
		Method: methodTicket, Name: "broker.mqtt.ticket", Handler: s.serveTicket, Concurrency: forward.CallsMax,
	}
	s.evictions = rpc.Endpoint{
		Method: methodEvict, Name: "broker.mqtt.evict", Handler: s.serveEvict, Concurrency: forward.CallsMax,
	}
	return s
}

// Register makes a server respond to other brokers.
func (s *Server) Register(server *rpc.Server) {
	s.owner.endpoint.Register(server)
	server.Handle(s.evictions)
	server.Handle(s.members)
	server.Handle(s.tickets)
	s.router.Register(server)
}

// Listen implements frontend.Frontend.
func (s *Server) Listen() error {
	protocol := frontend.Protocol{Name: "MQTT", ConnBytes: connBytes, Serve: s.serve, ReadsContinuously: true}
	for _, l := range s.listeners {
		if _, err := s.deps.Gateway.Bind(protocol, l, "--mqtt-listen"); err != nil {
			return err
		}
	}
	return nil
}

// Start implements frontend.Frontend.
func (s *Server) Start() {
	s.startedAt = s.h.Now()
	if len(s.listeners) > 0 {
		s.spawn("broker.mqtt.tick", s.tick)
	}
}

func (s *Server) root() *host.Scope { return s.deps.Gateway.Supervisor.Root }

func (s *Server) spawn(name string, task func(*host.Scope)) { s.h.Go(s.root(), name, task) }

func (s *Server) warn(message string, args ...any) {
	if suppressed, ok := s.warnings.Admit(s.h.Now()); ok {
		s.h.Log().Warn(message, append(args, "suppressed", suppressed)...)
	}
}

func retryDelays() backoff.Exponential {
	return backoff.Exponential{Min: 10 * time.Millisecond, Max: time.Second}
}

func (s *Server) tick(sc *host.Scope) {
	var conns []*conn
	for s.h.Sleep(sc, tickInterval) == nil {
		now := s.h.Now()
		s.mu.Lock()
		for _, c := range s.conns {
			c.hub.usedAt = now
		}
		var hubs []*hub
		for _, n := range slices.Sorted(maps.Keys(s.hubs)) {
			hubs = append(hubs, s.hubs[n])
			s.dropStaleHub(n, now.Add(-hubIdleMax))
		}
		conns = append(conns[:0], s.conns...)
		s.mu.Unlock()
		for _, h := range hubs {
			h.sampleStatistics()
		}
		for _, c := range conns {
			c.tick(now)
		}
		clear(conns)
	}
}

// dropStaleHub ends the hub of a namespace if it was last used before a time, or one of its topics was deleted or has
// grown. s.mu is held.
func (s *Server) dropStaleHub(n tenant.Namespace, usedBefore host.Time) {
	if h := s.hubs[n]; h != nil && (h.layout != s.logs.current(n) || h.usedAt < usedBefore || h.scope.Err() != nil) {
		h.cancel()
		delete(s.hubs, n)
	}
}

// openHub returns the hub of a namespace, and creates the topics that it needs.
func (s *Server) openHub(sc *host.Scope, n tenant.Namespace) (*hub, error) {
	if _, err := s.logs.open(sc, n); err != nil {
		return nil, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.dropStaleHub(n, 0)
	if s.hubs[n] == nil {
		l := s.logs.current(n)
		if l == (layout{}) {
			return nil, errTopicsChanged
		}
		s.hubs[n] = newHub(s, n, l)
		if t := s.deps.Topics.ByID(l.messages); t != nil && t.Config().Compact {
			s.warn("the topic " + t.Name + " is compacted, so MQTT subscribers that are offline or slow may get " +
				"only the newest message of each MQTT topic; set cleanup.policy=delete")
		}
	}
	s.hubs[n].usedAt = s.h.Now()
	return s.hubs[n], nil
}

// add registers a connection, and returns the one that had its client identifier on this broker, or nil.
func (s *Server) add(c *conn) (previous *conn) {
	s.mu.Lock()
	defer s.mu.Unlock()
	c.index = len(s.conns)
	s.conns = append(s.conns, c)
	previous = s.byClient[c.sessionKey]
	s.byClient[c.sessionKey] = c
	return previous
}

func (s *Server) remove(c *conn) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if c.index < 0 {
		return
	}
	last := len(s.conns) - 1
	s.conns[c.index] = s.conns[last]
	s.conns[c.index].index = c.index
	s.conns[last] = nil
	s.conns = s.conns[:last]
	if s.byClient[c.sessionKey] == c {
		delete(s.byClient, c.sessionKey)
	}
}

var errTakenOver = mqttproto.Errorf(mqttproto.TakenOver, "another connection uses this client identifier")

// serveEvict closes a connection of this broker, and waits until it has saved its session.
func (s *Server) serveEvict(sc *host.Scope, _ *rpc.Peer, request []byte) ([]byte, error) {
	command, err := mqttsession.DecodeCommand(request)
	if err != nil {
		return nil, err
	}
	s.mu.Lock()
	c := s.byClient[command.Client] // an older one is closing already
	holds := c != nil && c.holder == command.Holder
	s.mu.Unlock()
	if holds {
		c.evict(sc)
	}
	return nil, nil
}

// evict makes one attempt to close the connection that holds a session, on any broker.
func (s *Server) evict(sc *host.Scope, client string, holder mqttsession.Holder) error {
	if holder == (mqttsession.Holder{}) || s.owner.hasEnded(holder.Broker) {
		return nil
	}
	command := mqttsession.Command{Kind: mqttsession.Evict, Client: client, Holder: holder}
	until := s.h.Now().Add(evictWait)
	_, err := s.deps.Member.Call(sc, callsite.MQTTEvict, until, holder.ID, s.evictions, command.Encode())
	return err
}

// evictLater closes a connection that has lost its session without noticing. It keeps trying in the background for
// evictTimeout.
func (s *Server) evictLater(client string, holder mqttsession.Holder) {
	if holder == (mqttsession.Holder{}) {
		return
	}
	s.spawn("broker.mqtt.evict", func(sc *host.Scope) {
		sc, cancel := sc.Child(s.h.Now().Add(evictTimeout))
		defer cancel()
		for delays := retryDelays(); s.evict(sc, client, holder) != nil; {
			probe.Hit(probe.MQTTEvictionRetried)
			if delays.Wait(sc, s.h) != nil {
				return
			}
		}
	})
}
