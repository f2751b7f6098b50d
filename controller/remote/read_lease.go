package remote

import (
	"slices"
	"time"

	"github.com/weirmq/weir/controller/api"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/rpc"
)

// AwaitReadLease reports whether no other broker can have taken over this one's partitions by the moment at, when the
// wall clock showed wall (rule 120). If the last grant is too old to say that, it sends a heartbeat ahead of time and
// waits until the time until. With an until of 0 it neither sends nor waits.
func (s *Session) AwaitReadLease(at host.Time, wall time.Time, until host.Time) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	readLease := s.c.cfg.Lease.ReadLease()
	// Renewing early spares a busy broker's responses from all waiting for a quorum round, several times a second.
	asked := until != 0 && s.want(at, readLease*3/4)
	for !s.holder.HeldForReads(at, wall) {
		if until == 0 || s.holder.Over() || s.stopped.Load() {
			return false
		}
		asked = asked || s.want(at, readLease)
		if s.moved.Wait(nil, until) != nil {
			return false
		}
	}
	return true
}

// want asks for a heartbeat if the last one had reached some age by the moment at, and reports whether it did. While
// one has no response, more of them would keep the session from noticing that the leader is silent. s.mu is held.
func (s *Session) want(at host.Time, age time.Duration) bool {
	if s.sent.number > s.most || at < s.sent.at.Add(age) {
		return false
	}
	s.wanted = true
	s.moved.Broadcast()
	return true
}

// Register lets the controller leader ask the client's sessions for a heartbeat ahead of time.
func (c *Client) Register(server *rpc.Server) {
	server.Handle(rpc.Endpoint{Method: api.RequestHeartbeat, Name: "remote.heartbeat", Handler: c.serveHeartbeatRequest})
}

func (c *Client) serveHeartbeatRequest(*host.Scope, *rpc.Peer, []byte) ([]byte, error) {
	c.mu.Lock()
	sessions := slices.Clone(c.sessions)
	c.mu.Unlock()
	for _, s := range sessions {
		s.mu.Lock()
		s.wanted = true
		s.moved.Broadcast()
		s.mu.Unlock()
	}
	return nil, nil
}

// unwant follows each attempt to send a heartbeat.
func (s *Session) unwant() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.wanted = false
}
