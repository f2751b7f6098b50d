package amqp

import (
	"errors"
	"time"

	"github.com/weirmq/weir/broker/internal/clientmem"
	"github.com/weirmq/weir/broker/internal/frontend"
	"github.com/weirmq/weir/broker/internal/session"
	"github.com/weirmq/weir/broker/internal/stats"
	wire "github.com/weirmq/weir/broker/messaging/amqpwire"
	"github.com/weirmq/weir/broker/messaging/queueing/bus"
	"github.com/weirmq/weir/controller/health"
	"github.com/weirmq/weir/internal/backoff"
	"github.com/weirmq/weir/internal/host"
)

const (
	// connBytes is the memory of an idle connection: the stacks of its two tasks, and the conn.
	connBytes = 24 << 10
	// deliveryBytesMax bounds what waits to be written to all consumers.
	deliveryBytesMax = 512 << 20
)

// Deps are the parts of the broker that a Server uses.
type Deps struct {
	Gateway      *frontend.Gateway
	Member       *session.Member
	Bus          *bus.Bus
	ClientMemory *clientmem.Pool
	Serving      func() bool // the broker may serve reads
	HasTopic     func(id [16]byte) bool
	Health       func() health.Facts
}

// Server is one broker's AMQP front end.
type Server struct {
	deps      Deps
	h         host.Host
	listeners frontend.Listeners

	state      clientmem.Share // read buffers, channels, consumers and messages that are still arriving
	deliveries clientmem.Share // write buffers and unacknowledged deliveries
	roster     roster
	timeouts   timeouts
	traffic    traffic
	directory  directory
	listings   listingSlots   // of the management API
	decoding   host.Semaphore // see apiCall.admitBody
	warnings   stats.LogLimiter
}

// NewServer returns a Server that is off without listeners.
func NewServer(deps Deps, listeners frontend.Listeners) *Server {
	s := &Server{
		deps: deps, h: deps.Gateway.Supervisor.Host, listeners: listeners,
		state:      deps.ClientMemory.Share(clientmem.Subscriptions, 0),
		deliveries: deps.ClientMemory.Share(clientmem.Deliveries, deliveryBytesMax),
		warnings:   stats.LogLimiter{Lines: 10, Interval: 10 * time.Second},
	}
	s.roster.init(s)
	s.traffic.init(s)
	s.directory.init(s)
	s.timeouts.mu.Init(s.h)
	s.decoding.Init(s.h, deps.Gateway.Memory.Size()/2)
	s.listings.init(s.h)
	return s
}

// Listen implements frontend.Frontend.
func (s *Server) Listen() error {
	for _, l := range s.listeners.AMQP {
		var port int // known before the first connection is accepted
		serve := func(socket *frontend.Conn) { s.serve(socket, port) }
		protocol := frontend.Protocol{Name: "AMQP", ConnBytes: connBytes, Serve: serve, ReadsContinuously: true}
		address, err := s.deps.Gateway.Bind(protocol, l, "--amqp-listen")
		if err != nil {
			return err
		}
		_, port = splitAddress(address)
	}
	return s.listenForManagement()
}

// Start implements frontend.Frontend.
func (s *Server) Start() {}

func (s *Server) root() *host.Scope { return s.deps.Gateway.Supervisor.Root }

func (s *Server) draining() bool { return s.deps.Gateway.Supervisor.Draining() }

func (s *Server) warn(message string, args ...any) {
	if suppressed, ok := s.warnings.Admit(s.h.Now()); ok {
		s.h.Log().Warn(message, append(args, "suppressed", suppressed)...)
	}
}

func retryDelays() backoff.Exponential {
	return backoff.Exponential{Min: 10 * time.Millisecond, Max: time.Second}
}

// codes turn the errors of package bus into reply codes. The first match counts.
var codes = []struct {
	err  error
	code wire.Code
}{
	{bus.ErrNotFound, wire.NotFound}, {bus.ErrDenied, wire.AccessRefused},
	{bus.ErrInternalExchange, wire.AccessRefused}, {bus.ErrThrottled, wire.ResourceError},
	{bus.ErrOverLimit, wire.ResourceError},
	{bus.ErrInvalid, wire.PreconditionFailed}, {bus.ErrConflict, wire.PreconditionFailed},
	{bus.ErrLimit, wire.PreconditionFailed}, {bus.ErrTooLarge, wire.PreconditionFailed},
}

// refusal returns what to tell a client. An error without a code closes the connection, so that the client reconnects.
func refusal(err error) *wire.Error {
	if known, ok := errors.AsType[*wire.Error](err); ok {
		return known
	}
	for _, c := range codes {
		if errors.Is(err, c.err) {
			return &wire.Error{Code: c.code, Reason: err.Error()}
		}
	}
	return &wire.Error{Code: wire.InternalError, Reason: err.Error()}
}

func unsupported(feature string) error {
	return wire.Errorf(wire.NotImplemented, "%s is not supported", feature)
}

func precondition(format string, args ...any) error {
	return wire.Errorf(wire.PreconditionFailed, format, args...)
}
