package kafka

import (
	"slices"

	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/probe"
)

// respondersSpare is how many responders without a connection stay for the next one: 4 MiB of stacks.
const respondersSpare = 1024

// responders are the tasks that answer requests. A connection has one while it has something to answer, and none
// while it is quiet: most connections are, and a task takes more memory than all else that one holds.
type responders struct {
	h     host.Host
	mu    host.Mutex   // guards spare, and conn of those in it
	spare []*responder // the last to rest is the first to go on
}

func (rs *responders) init(h host.Host) {
	rs.h = h
	rs.mu.Init(h)
}

// responder is a task that answers for one connection after the other.
type responder struct {
	conn   *conn // nil while it has none
	parker host.Parker
}

// answerFor gives a connection, which has no responder, one.
func (s *Server) answerFor(c *conn) {
	if s.responders.wake(c) {
		return
	}
	s.h.Go(s.sup.Root, "broker.respond", func(sc *host.Scope) {
		r := &responder{parker: s.h.Parker()}
		for next := c; next != nil; next = s.responders.rest(sc, r) {
			next.respond()
		}
		r.parker.Release()
	})
}

// wake hands c to a spare responder, if there is one.
func (rs *responders) wake(c *conn) bool {
	rs.mu.Lock()
	defer rs.mu.Unlock()
	last := len(rs.spare) - 1
	if last < 0 {
		return false
	}
	r := rs.spare[last]
	rs.spare[last] = nil
	rs.spare = rs.spare[:last]
	r.conn = c
	r.parker.Unpark()
	return true
}

// rest waits for the next connection of r; nil when there are spare ones enough, or the broker has ended.
func (rs *responders) rest(sc *host.Scope, r *responder) *conn {
	if !rs.join(r) {
		probe.Hit(probe.BrokerResponderLeft)
		return nil
	}
	for {
		err := r.parker.Park(sc, 0)
		if c := rs.given(r, err != nil); c != nil || err != nil {
			return c
		}
	}
}

// join makes r a spare one, unless there are enough.
func (rs *responders) join(r *responder) bool {
	if host.Buggify(rs.h, "broker.responder.leaves") {
		return false
	}
	rs.mu.Lock()
	defer rs.mu.Unlock()
	if len(rs.spare) >= respondersSpare {
		return false
	}
	r.conn = nil
	rs.spare = append(rs.spare, r)
	return true
}

// given returns what wake has handed to r. If there is nothing, and r leaves, nothing will come.
func (rs *responders) given(r *responder, leaves bool) *conn {
	rs.mu.Lock()
	defer rs.mu.Unlock()
	if leaves {
		rs.spare = slices.DeleteFunc(rs.spare, func(x *responder) bool { return x == r })
	}
	return r.conn
}
