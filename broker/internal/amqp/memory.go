package amqp

import (
	"sync/atomic"
	"time"

	"github.com/weirmq/weir/broker/internal/forward"
	"github.com/weirmq/weir/broker/internal/frontend"
	"github.com/weirmq/weir/host"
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

// largeBodies tells whether the memory of a broker's large messages is about to be free again.
type largeBodies struct {
	advancedAt atomic.Int64 // when one last got a frame, or was published
	publishing atomic.Int32
}

// advancing is false if their clients have stopped sending, so that a refusal does not wait for those.
func (l *largeBodies) advancing(now host.Time) bool {
	return l.publishing.Load() > 0 || now.Sub(host.Time(l.advancedAt.Load())) < time.Second
}

func isLarge(bodyBytes int) bool { return bodyBytes > basicStateBytes }

func (c *conn) noteProgress(bodyBytes int) {
	if isLarge(bodyBytes) {
		c.s.largeBodies.advancedAt.Store(int64(c.s.h.Now()))
	}
}

// reserveBody lets large bodies take turns.
func (c *conn) reserveBody(bytes int) error {
	if !isLarge(bytes) {
		return c.reserve(bytes)
	}
	until := c.s.h.Now().Add(forward.Timeout)
	for delays := retryDelays(); ; {
		err, now := c.reserve(bytes), c.s.h.Now()
		if err == nil || !c.s.largeBodies.advancing(now) || now >= until || c.s.draining() ||
			delays.Wait(c.Scope, c.s.h) != nil {
			return err
		}
	}
}

func (c *conn) release(bytes int) { _ = c.reserve(-bytes) } // giving back cannot fail

// crowded reports whether the client's consumers must make do with one message at a time. Consumers leave a quarter of
// the memory that is free to publishers and new channels.
func (c *conn) crowded() bool { return !c.deliveries.FitsLeaving(4, 0) }
