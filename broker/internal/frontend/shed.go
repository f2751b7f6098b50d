package frontend

import (
	"slices"
	"time"

	"github.com/weirmq/weir/internal/host"
)

const (
	// shedEvery is the pace of Shed when there is time enough: other brokers get 50 new connections a second.
	shedEvery = 20 * time.Millisecond
	// shedBatchEvery bounds the wake-ups of Shed when it has to be quicker.
	shedBatchEvery = 10 * time.Millisecond
)

// Shed closes the listeners whose clients do not follow metadata, and ends their connections one by one, as Drain ends
// them all at once. It returns no later than until.
func (g *Gateway) Shed(sc *host.Scope, until host.Time) {
	for _, s := range g.sockets {
		if !s.protocol.FollowsMetadata {
			_ = s.host.Close()
		}
	}
	conns := slices.DeleteFunc(g.openConns(), func(c *Conn) bool { return c.followsMetadata })
	if len(conns) == 0 {
		return
	}
	began := g.h.Now()
	pace := min(shedEvery, until.Sub(began)/time.Duration(len(conns)))
	g.h.Log().Info("sending clients to other brokers", "connections", len(conns),
		"within", (pace * time.Duration(len(conns))).Round(time.Millisecond))
	for i, c := range conns {
		wait := began.Add(pace * time.Duration(i)).Sub(g.h.Now())
		if wait >= shedBatchEvery && g.h.Sleep(sc, wait) != nil {
			return
		}
		c.shed.Store(true)
		c.drain(g.h.Now().Add(drainMax))
	}
}

// Draining reports whether the connection has to end once its requests in progress have their responses.
func (c *Conn) Draining() bool { return c.shed.Load() || c.gateway.Supervisor.Draining() }

// Dismiss ends the connection as Shed does, and aborts it if that takes long. It does not block, and may be repeated.
func (c *Conn) Dismiss() { c.dismissWithin(drainMax) }

func (c *Conn) dismissWithin(grace time.Duration) {
	if c.shed.Swap(true) {
		return
	}
	g := c.gateway
	c.drain(g.h.Now().Add(grace))
	g.h.Go(c.Scope, "broker.dismiss", func(sc *host.Scope) {
		if g.h.Sleep(sc, grace) == nil {
			c.Abort()
		}
	})
}
