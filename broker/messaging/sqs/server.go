package sqs

import (
	"encoding/binary"
	"errors"
	"strings"
	"sync/atomic"

	"github.com/weirmq/weir/broker/internal/frontend"
	"github.com/weirmq/weir/broker/internal/replica"
	"github.com/weirmq/weir/broker/messaging/queueing/bus"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/httpwire"
)

// account is the one account that owns every queue. Requests may name any.
const account = "000000000000"

// protocol is what a connection needs to know of an encoding.
type protocol struct {
	name            string
	bodyBytesMax    int64
	requestIDHeader string
	strictReceipts  bool // a receipt handle expires with its lease in every queue, and not only in FIFO queues
	signature       func(*httpwire.Request) (*signature, error)
	handle          func(*call) (*httpwire.Response, error)
	refuse          func(*call, *refusal) *httpwire.Response
}

// Server is the frontend.Frontend of both protocols.
type Server struct {
	h        host.Host
	gateway  *frontend.Gateway
	topics   *replica.Topics
	bus      *bus.Bus
	cfg      frontend.Listeners
	attempts attempts
	lists    host.Semaphore

	idPrefix [8]byte // random, so that ids differ between brokers and restarts
	lastID   atomic.Uint64
}

// NewServer returns a Server for the SQS and MNS listeners of cfg.
func NewServer(gateway *frontend.Gateway, cfg frontend.Listeners, topics *replica.Topics, queues *bus.Bus) *Server {
	s := &Server{h: gateway.Supervisor.Host, gateway: gateway, topics: topics, bus: queues, cfg: cfg}
	s.attempts.mu.Init(s.h)
	s.lists.Init(s.h, listsMax)
	return s
}

// Listen implements frontend.Frontend.
func (s *Server) Listen() error {
	if err := s.bind(sqsProtocol(), s.cfg.SQS); err != nil {
		return err
	}
	return s.bind(mnsProtocol(), s.cfg.MNS)
}

func (s *Server) bind(p *protocol, listeners []frontend.Listener) error {
	served := frontend.Protocol{
		Name: p.name, ConnBytes: connBytes, MetersRequests: true, Serve: func(nc *frontend.Conn) { s.serve(nc, p) },
	}
	for _, l := range listeners {
		switch {
		case s.cfg.HTTP == nil:
			return errors.New("an " + p.name + " listener needs Listeners.HTTP")
		case l.Security.RequiresLogin() && !s.gateway.Access.Keys.Enabled():
			return errors.New("an " + p.name + " listener that requires a login needs --access-key-file")
		}
		if _, err := s.gateway.Bind(served, l, "--"+strings.ToLower(p.name)+"-listen"); err != nil {
			return err
		}
	}
	return nil
}

// Start implements frontend.Frontend.
func (s *Server) Start() {
	if len(s.cfg.SQS)+len(s.cfg.MNS) > 0 { // drawing it needlessly would change what each simulator seed does
		s.h.Secret(s.idPrefix[:])
	}
}

// newID returns the id of a request.
func (s *Server) newID() string {
	var id [16]byte
	copy(id[:], s.idPrefix[:])
	binary.BigEndian.PutUint64(id[len(s.idPrefix):], s.lastID.Add(1))
	return uuidText(id)
}
