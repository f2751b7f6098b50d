package amqp

import (
	"github.com/weirmq/weir/broker/internal/forward"
	"github.com/weirmq/weir/broker/internal/frontend"
	wire "github.com/weirmq/weir/internal/amqpwire"
)

const (
	// basicStateBytes are what an ordinary connection needs, and may overdraw the client memory for.
	basicStateBytes = 96 << 10
	// stateBytesMax keeps one connection from taking all the room of its user.
	stateBytesMax = 64 << 20
)

// attribute makes the connection's memory count for its client, with what the handshake has taken.
func (c *conn) attribute() {
	tenant, user := frontend.OwnersOf(c.client, c.user)
	c.requests = c.s.deps.Gateway.Memory.For(c.client)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.state, c.deliveries = c.state.For(tenant, user), c.deliveries.For(tenant, user)
	c.state.Attribute(c.stateBytes.Load())
	c.deliveries.Attribute(int64(c.out.charged))
}

// reserve takes client memory until the connection ends, or gives some back.
func (c *conn) reserve(bytes int) error {
	total := c.stateBytes.Load() + int64(bytes)
	switch {
	case bytes <= 0:
	case total > stateBytesMax:
		return wire.Errorf(wire.ResourceError,
			"the connection's consumers, unfinished messages and transactions exceed %d bytes; "+
				"commit earlier, or use more connections", stateBytesMax)
	case !c.state.Admits(int64(bytes), total <= basicStateBytes):
		return wire.Errorf(wire.ResourceError,
			"the user's share of the broker's client memory is full; close unused consumers, raise --memory, or add brokers")
	}
	c.stateBytes.Add(int64(bytes))
	c.state.Add(int64(bytes))
	return nil
}

// reserveBody waits while other connections receive large bodies, whose memory is soon free again. A connection that
// has such a body itself does not wait, because two of them could wait for each other.
func (c *conn) reserveBody(bytes int) error {
	if bytes <= basicStateBytes {
		return c.reserve(bytes)
	}
	until := c.s.h.Now().Add(forward.Timeout)
	for delays := retryDelays(); ; {
		before := c.s.largeBodies.Load()
		err := c.reserve(bytes)
		if err == nil {
			c.countLargeBodies(1)
			return nil
		}
		mayPass := c.largeBodies == 0 && max(before, c.s.largeBodies.Load()) > 0
		if !mayPass || c.s.h.Now() >= until || c.s.draining() || delays.Wait(c.Scope, c.s.h) != nil {
			return err
		}
	}
}

// endBody follows a reserveBody when the message is published, dropped or part of a transaction.
func (c *conn) endBody(bytes int) {
	if bytes > basicStateBytes {
		c.countLargeBodies(-1)
	}
}

func (c *conn) countLargeBodies(n int32) {
	c.largeBodies += n
	c.s.largeBodies.Add(n)
}

func (c *conn) release(bytes int) { _ = c.reserve(-bytes) } // giving back cannot fail

// crowded reports whether the client's consumers must make do with one message at a time. Consumers leave a quarter of
// the memory that is free to publishers and new channels.
func (c *conn) crowded() bool { return !c.deliveries.FitsLeaving(4, 0) }
