package kafka

import (
	"cmp"
	"errors"
	"slices"
	"time"

	"github.com/weirmq/weir/broker/internal/admin"
	"github.com/weirmq/weir/broker/internal/clientmem"
	"github.com/weirmq/weir/broker/internal/groupcoord"
	"github.com/weirmq/weir/broker/internal/replica"
	"github.com/weirmq/weir/broker/internal/session"
	"github.com/weirmq/weir/broker/internal/share"
	"github.com/weirmq/weir/broker/internal/stats"
	"github.com/weirmq/weir/broker/internal/supervisor"
	"github.com/weirmq/weir/broker/internal/txncoord"
	"github.com/weirmq/weir/host"
	"github.com/weirmq/weir/internal/config/clustersettings"
	"github.com/weirmq/weir/wal"
)

// Config is the protocol part of broker.Config, which documents the fields.
type Config struct {
	Listen        string
	RequestMemory int64
	Slabs         *wal.SlabPool
	Listeners     Listeners
	Authorization Authorization
	Telemetry     Telemetry
	ClientMemory  *clientmem.Pool // nil = no limit
}

// Backend holds the services that handlers call.
type Backend struct {
	Member       *session.Member
	Topics       *replica.Topics
	Partitions   *replica.Partitions
	Groups       *groupcoord.Groups
	Admin        *admin.Admin
	Transactions *txncoord.Coordinator
	Shares       *share.Service
}

// Server accepts Kafka connections and responds to their requests.
type Server struct {
	Backend
	h        host.Host
	cfg      Config
	sup      *supervisor.Supervisor
	counters *stats.Counters
	apis     []api // what is served; the handlers reach the table through it
	producer session.ProducerIDs

	listeners listenerSet
	logins    logins
	limits    connLimits

	requestMemory host.Semaphore
	largeRequests host.Semaphore // half of requestMemory, for those that are still read
	buffers       buffers
	responders    responders
	copies        copyMemory
	fetchSessions sessionCache
	authorizer    authorizer
	quotas        quotas

	mu     host.Mutex // guards the fields below
	conns  map[uint64]*conn
	lastID uint64    // of a connection
	idle   host.Cond // signalled when conns becomes empty
}

const (
	acceptRetry = 100 * time.Millisecond
	// drainMax bounds how long Drain waits for clients that have requests in work.
	drainMax = 2 * time.Second
)

// NewServer returns a server that does not listen yet.
func NewServer(sup *supervisor.Supervisor, cfg Config, backend Backend, counters *stats.Counters) *Server {
	h := sup.Host
	s := &Server{Backend: backend, h: h, cfg: cfg, sup: sup, counters: counters, apis: apis, conns: map[uint64]*conn{}}
	s.mu.Init(h)
	s.idle.Init(h, &s.mu)
	s.requestMemory.Init(h, cfg.RequestMemory)
	s.largeRequests.Init(h, cfg.RequestMemory/2)
	s.buffers.hugeBytes = int(cfg.RequestMemory / 4)
	s.copies.most = max(cfg.RequestMemory/4, copiedBytesMax)
	s.buffers.memory = cfg.ClientMemory.Share(clientmem.ReadBuffers, cfg.RequestMemory/4)
	s.limits.init(h, cfg.ClientMemory.Share(clientmem.Connections, 0))
	s.producer.Init(s.Member)
	s.responders.init(h)
	s.authorizer.init(s)
	s.quotas.init(s)
	sessionsMax := func() int { return s.Topics.AppliedSettings().Int(clustersettings.FetchSessions) }
	s.fetchSessions.init(h, sessionsMax, int(cfg.RequestMemory/memoryPerSessionPartition))
	s.fetchSessions.memory = cfg.ClientMemory.Share(clientmem.FetchSessions, 0)
	return s
}

// Listen binds the listeners. Clients that connect wait until Accept runs.
func (s *Server) Listen() error {
	s.Partitions.SetDecompressionMemory(s.cfg.RequestMemory / 2)
	return s.listeners.bind(s)
}

// Addr is where the broker listens.
func (s *Server) Addr() string { return s.listeners[0].socket.Addr() }

// Accept serves new connections until the listeners close.
func (s *Server) Accept(sc *host.Scope) error {
	if s.listeners.useSASL() {
		if err := s.logins.init(s); err != nil {
			s.sup.Fail(err)
			return nil
		}
	}
	for _, l := range s.listeners[1:] {
		s.sup.Go("broker.accept", func(sc *host.Scope) error { return l.accept(s, sc) })
	}
	return s.listeners[0].accept(s, sc)
}

func (l *listener) accept(s *Server, sc *host.Scope) error {
	for {
		nc, err := l.socket.Accept(sc)
		if err != nil {
			if s.sup.Draining() || sc.Err() != nil || errors.Is(err, host.ErrClosed) {
				return nil
			}
			s.h.Log().Warn("failed to accept connection", "error", err)
			if err := s.h.Sleep(sc, acceptRetry); err != nil {
				return nil
			}
			continue
		}
		slot := slotOf(nc.Peer().Addr, l.Security)
		if err := s.limits.admit(slot, &s.Topics.AppliedSettings().Values); err != nil {
			if suppressed, ok := s.limits.log.admit(s.h.Now()); ok {
				s.h.Log().Warn("connection refused", "client", nc.Peer().Addr, "reason", err, "suppressed", suppressed)
			}
			_ = nc.Close()
			continue
		}
		s.counters.Connections.Add(1)
		s.h.Go(s.sup.Root, "broker.read", func(sc *host.Scope) { s.serve(sc, nc, &l.Listener, slot) })
	}
}

func (s *Server) addConn(c *conn) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.lastID++
	c.id = s.lastID
	s.conns[c.id] = c
}

func (s *Server) dropConn(c *conn) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if _, ok := s.conns[c.id]; ok {
		delete(s.conns, c.id)
		s.counters.Connections.Add(-1)
		s.limits.release(c.slot)
		if len(s.conns) == 0 {
			s.idle.Broadcast()
		}
	}
}

// Drain ends every connection's reading, waits for the answers in work, and cuts off the rest.
func (s *Server) Drain(sc *host.Scope) {
	s.listeners.close()
	until := s.h.Now().Add(drainMax)
	for _, c := range s.openConns() {
		c.drain(until)
	}
	s.awaitIdle(sc, until)
	s.cutConns()
}

// cutConns ends every connection as it is.
func (s *Server) cutConns() {
	for _, c := range s.openConns() {
		c.cancel()
		_ = c.nc.Close()
	}
}

// openConns returns the open connections, oldest first.
func (s *Server) openConns() []*conn {
	s.mu.Lock()
	defer s.mu.Unlock()
	list := make([]*conn, 0, len(s.conns))
	for _, c := range s.conns {
		list = append(list, c)
	}
	slices.SortFunc(list, func(x, y *conn) int { return cmp.Compare(x.id, y.id) })
	return list
}

func (s *Server) awaitIdle(sc *host.Scope, until host.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for len(s.conns) > 0 && s.idle.Wait(sc, until) == nil {
	}
}

// Close closes the listeners and every connection without waiting.
func (s *Server) Close() {
	s.listeners.close()
	s.cutConns()
}
