package frontend

import (
	"math"
	"sync/atomic"

	"github.com/weirmq/weir/internal/host"
)

// The balancer moves a client to another broker by ending its connection. It may do that only if the end deletes
// nothing, repeats nothing and announces nothing. Each front end says when that is so, with MoveWhenSettled or
// MoveByAsking. The connections of one that says nothing never move.

// mobility is the part of a Conn that decides whether it moves.
type mobility struct {
	mover  atomic.Pointer[mover]
	pinned atomic.Bool
	moving atomic.Bool
	// turn is odd while the reader serves a request, and negative once it may serve no other.
	turn atomic.Int64
}

type mover struct {
	may  func() bool // whether move would succeed now
	move func() bool
}

// MoveWhenSettled lets the balancer end the connection between two requests while settled, which runs under mu,
// reports that nothing would be lost. The front end must call BeginRequest and EndRequest, and begin no delivery once
// it finds Moving under mu.
func (c *Conn) MoveWhenSettled(mu *host.Mutex, settled func() bool) {
	may := func() bool {
		mu.Lock()
		defer mu.Unlock()
		return settled()
	}
	claim := func() bool {
		mu.Lock()
		defer mu.Unlock()
		turn := c.mobility.turn.Load() // first, so that a request that settled has not seen fails the claim
		if c.mobility.pinned.Load() || !settled() || !c.stopRequests(turn) {
			return false
		}
		c.mobility.moving.Store(true)
		return true
	}
	move := func() bool {
		if !claim() {
			return false
		}
		c.Dismiss()
		return true
	}
	c.mobility.mover.Store(&mover{may, move})
}

// MoveByAsking is for a protocol that can tell its client to go elsewhere. The balancer calls ask, which must not
// block, and gives the requests in progress all the time that they need.
func (c *Conn) MoveByAsking(ask func()) {
	move := func() bool {
		c.mobility.moving.Store(true)
		ask()
		return true
	}
	c.mobility.mover.Store(&mover{func() bool { return true }, move})
}

// Pin keeps the balancer from ever ending the connection.
func (c *Conn) Pin() {
	if !c.mobility.pinned.Load() { // some callers come here for each message
		c.mobility.pinned.Store(true)
	}
}

// Moving reports whether the balancer is ending the connection.
func (c *Conn) Moving() bool { return c.mobility.moving.Load() }

// BeginRequest is called when a request arrives. If it returns false, the connection is moving and the request must
// have no effect, because its client will send it again.
func (c *Conn) BeginRequest() bool { return c.mobility.turn.Add(1) > 0 }

// EndRequest follows BeginRequest once the reader is done with the request.
func (c *Conn) EndRequest() { c.mobility.turn.Add(1) }

// DismissIfIdle is Dismiss, unless the reader is serving a request.
func (c *Conn) DismissIfIdle() {
	if c.stopRequests(c.mobility.turn.Load()) {
		c.Dismiss()
	}
}

// stopRequests makes BeginRequest fail from now on, provided that the reader has been idle since turn.
func (c *Conn) stopRequests(turn int64) bool {
	return turn%2 == 0 && c.mobility.turn.CompareAndSwap(turn, math.MinInt64)
}

func (c *Conn) isMovable() bool {
	m := c.mobility.mover.Load()
	return m != nil && !c.mobility.pinned.Load() && !c.Moving() && !c.Draining() && c.Scope.Err() == nil && m.may()
}

// move ends the connection if that does no harm, and reports whether it has.
func (c *Conn) move() bool { return c.isMovable() && c.mobility.mover.Load().move() }
