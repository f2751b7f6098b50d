package amqp

import (
	"errors"
	"time"

	"github.com/weirmq/weir/broker/internal/frontend"
	wire "github.com/weirmq/weir/broker/messaging/amqpwire"
	"github.com/weirmq/weir/internal/transfer"
)

const (
	// basicStateBytes is what an ordinary connection needs. Up to this total, it may overdraw the client memory.
	basicStateBytes = 96 << 10
	// stateBytesMax keeps one connection from taking all the room of its user.
	stateBytesMax = 64 << 20
	// consumerPatience is how long a client may read nothing before it counts as stalled. It is long, because many clients
	// read nothing while they handle a message.
	consumerPatience = 30 * time.Second
	// commitPatience is how long a large message of a transaction waits for memory. It covers several commits of large
	// messages on the object WAL.
	commitPatience = 5 * time.Second
)

var errStateFull = wire.Errorf(wire.ResourceError,
	"the connection's consumers, unfinished messages and transactions exceed %d bytes; "+
		"commit earlier, or use more connections", stateBytesMax)

// attribute charges the connection's memory to its tenant and user, now that the login has named them. That includes
// the buffers that the handshake has allocated.
func (c *conn) attribute() error {
	tenant, user := frontend.OwnersOf(c.client, c.user)
	c.requests = c.s.deps.Gateway.Memory.For(c.client)
	c.in.bodies = c.RequestHold(c.client, c.in.sender)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.state, c.deliveries = c.state.For(tenant, user), c.deliveries.For(tenant, user)
	c.out.large = c.DeliveryHold(c.client, c.out.receiver)
	c.deliveries.Attribute(int64(c.out.charged))
	if err := c.reserve(len(c.in.buffer)); err != nil {
		return err
	}
	c.in.login.Release()
	c.in.login = nil
	return nil
}

// reserve takes client memory until the connection ends. A negative number gives memory back.
func (c *conn) reserve(bytes int) error {
	total := c.stateBytes.Load() + int64(bytes)
	switch {
	case bytes <= 0:
	case total > stateBytesMax:
		return errStateFull
	case !c.state.Admits(int64(bytes), total <= basicStateBytes):
		return wire.Errorf(wire.ResourceError,
			"the user's share of the broker's client memory is full; close unused consumers, raise --memory, or add brokers")
	}
	c.stateBytes.Add(int64(bytes))
	c.state.Add(int64(bytes))
	return nil
}

func isLarge(bodyBytes int) bool { return bodyBytes > basicStateBytes }

// extend appends bytes that have arrived to a message. A small message takes client memory, and a large one waits for
// inbound memory.
func (c *conn) extend(a *arriving, payload []byte) error {
	needed := len(a.content) + len(payload)
	if needed > cap(a.content) {
		size := transfer.NextSize(needed-1, a.size)
		if err := c.reserveContent(a, size-cap(a.content)); err != nil {
			return err
		}
		a.content = append(make([]byte, 0, size), a.content...)
	}
	a.content = append(a.content, payload...)
	return nil
}

// reserveContent is reserve for the content of a message that is arriving.
func (c *conn) reserveContent(a *arriving, bytes int) error {
	if !isLarge(a.size) {
		return c.reserve(bytes)
	}
	held := c.in.bodies.Bytes() + bytes
	if bytes > 0 && int64(held)+c.stateBytes.Load() > stateBytesMax {
		return errStateFull
	}
	return c.in.bodies.Resize(c.Scope, 0, held, max(held, a.size))
}

// awaitPublishQuota throttles a publisher. If it has unfinished messages on other channels, the wait counts as a
// stall, so that a low quota cannot keep their memory from other clients.
func (c *conn) awaitPublishQuota() error {
	c.in.sender.BeginIO()
	defer c.in.sender.EndIO(0)
	return c.bus.Routes().AwaitQuota(c.Scope)
}

// reservePostponed takes the client memory in which a message waits for its commit. A large one waits briefly for
// the user's other transactions to end. It still holds inbound memory then, so the wait counts as a stall.
func (c *conn) reservePostponed(a *arriving) error {
	c.in.sender.BeginIO()
	defer c.in.sender.EndIO(0)
	until := c.s.h.Now().Add(commitPatience)
	for delays := retryDelays(); ; {
		err := c.reserve(cap(a.content) + a.postponedBytes())
		if err == nil || errors.Is(err, errStateFull) || !isLarge(a.size) || c.s.h.Now() >= until {
			return err
		}
		if delays.Wait(c.Scope, c.s.h) != nil {
			return err
		}
	}
}

func (c *conn) release(bytes int) { _ = c.reserve(-bytes) } // giving back cannot fail

// crowded reports whether the memory for deliveries is short. The client's consumers then get one message at a time.
// They leave a quarter of that memory to publishers and new channels.
func (c *conn) crowded() bool { return !c.deliveries.FitsLeaving(4, 0) }
