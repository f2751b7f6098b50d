package frontend

import (
	"time"

	"github.com/weirmq/weir/internal/host"
)

// suspendGrace is how long a front end has to tell a client why its connection ends. The Gateway then closes the
// socket, whatever the connection's tasks wait for.
const suspendGrace = time.Second

// SuspendedText is what clients are told, where their protocol can carry a reason.
const SuspendedText = "the broker has lost contact with its cluster; connect to another broker"

// Suspend ends every client connection within suspendGrace, and refuses new ones until Resume. It does not block.
func (g *Gateway) Suspend(reason string) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.suspended.Swap(true) {
		return
	}
	conns := g.openConnsLocked()
	for _, c := range conns {
		c.suspended.Store(true)
	}
	g.h.Log().Warn("disconnecting clients and refusing new ones, so that they use other brokers",
		"reason", reason, "connections", len(conns))
	g.h.Go(g.Supervisor.Root, "broker.suspend", func(sc *host.Scope) {
		for _, c := range conns {
			c.onSuspend.call()
		}
		g.abortAfterGrace(sc, conns...)
	})
}

// Resume admits new connections again. Those that Suspend has begun to end still end.
func (g *Gateway) Resume() {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.suspended.Swap(false) {
		g.h.Log().Info("accepting clients again")
	}
}

// Suspended reports whether new connections are refused.
func (g *Gateway) Suspended() bool { return g.suspended.Load() }

func (g *Gateway) abortAfterGrace(sc *host.Scope, conns ...*Conn) {
	_ = g.h.Sleep(sc, suspendGrace) // if the broker ends first, so do they
	for _, c := range conns {
		c.Abort()
	}
}

// Suspended reports whether the connection has to end because the broker cannot serve clients. It never becomes false
// again. The front end must begin no further request, and must not report one in progress as refused.
func (c *Conn) Suspended() bool { return c.suspended.Load() }

// OnSuspend sets the function that tells the client once Suspended has become true. The function must not block. It is
// not called for a connection that was suspended before, so check Suspended afterwards.
func (c *Conn) OnSuspend(tell func()) { c.onSuspend.Store(&tell) }
