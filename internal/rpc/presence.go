package rpc

import (
	"errors"
	"io"
	"time"

	"github.com/weirmq/weir/internal/host"
)

// presence counts the connections that other brokers and controllers have open to a Server. Its mutex guards it.
type presence struct {
	open         map[int32]int // by node
	disconnected func(node int32)
}

// OnDisconnect makes the server call fn when the last connection from a broker or controller ends. It must be called
// before Start, and fn must not block.
func (s *Server) OnDisconnect(fn func(node int32)) { s.presence.disconnected = fn }

// IsConnected reports whether a broker or controller has a connection to the server.
func (s *Server) IsConnected(node int32) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.presence.open[node] > 0
}

// countConnection counts a connection from peer until the caller calls the result.
func (s *Server) countConnection(peer Identity) (ended func()) {
	if peer.Roles == 0 || peer.Cluster.IsZero() || s.presence.disconnected == nil {
		return func() {}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.presence.open[peer.Node]++
	return func() {
		if s.uncountConnection(peer.Node) && !s.stopping.Load() {
			s.presence.disconnected(peer.Node)
		}
	}
}

func (s *Server) uncountConnection(node int32) (wasLast bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.presence.open[node]--
	if s.presence.open[node] > 0 {
		return false
	}
	delete(s.presence.open, node)
	return true
}

// Probe exchanges hellos with the node at an address, on connections of its own. refused says that the direct one was
// refused or ended before a hello, and that no relay reached the node either. A proxy ends a connection in that way
// when the process behind it is gone.
func (p *Pool) Probe(sc *host.Scope, addr string, timeout time.Duration) (responded, refused bool) {
	sc, cancel := sc.Child(p.h.Now().Add(timeout))
	defer cancel()
	err := p.greet(sc, path{addr: addr})
	ended := errors.Is(err, host.ErrReset) || errors.Is(err, io.EOF)
	rejected := errors.Is(err, host.ErrHandshake) // only a running process can do that
	if ended || rejected {
		p.explainProbe(addr, err)
	}
	refused = ended || errors.Is(err, host.ErrRefused) && !rejected
	if !refused || p.cfg.Router == nil {
		return err == nil, refused
	}
	for _, relay := range p.cfg.Router.cfg.Relays() {
		if relay != addr && p.greet(sc, path{addr: addr, relay: relay, hops: 1}) == nil {
			return true, false
		}
	}
	return false, true
}

// explainProbe logs, at most once a minute, why a port that accepts connections has not responded. Other messages would
// only say that it refuses them.
func (p *Pool) explainProbe(addr string, err error) {
	now, next := p.h.Now(), p.explainAt.Load()
	if now >= host.Time(next) && p.explainAt.CompareAndSwap(next, int64(now.Add(time.Minute))) {
		p.h.Log().Info("a peer's port accepts connections and ends them; if the peer is running, look in its log for "+
			"too many connections or a failed TLS handshake", "peer", addr, "error", err)
	}
}

func (p *Pool) greet(sc *host.Scope, to path) error {
	self := p.cfg.Identity
	self.Roles = 0 // so that the peer does not take the end of this connection for this node's
	nc, _, err := to.dial(sc, p.h, self)
	if err != nil {
		return err
	}
	defer func() { _ = nc.Close() }() // nothing is pending
	_, err = newWire(p.h, nc).exchangeHellos(newHello(self, Urgent), sc.Until())
	return err
}
