package frontend

import (
	"slices"
	"time"

	"github.com/weirmq/weir/broker/tenant"
	"github.com/weirmq/weir/controller/clustersettings"
	"github.com/weirmq/weir/controller/elastic/load"
	"github.com/weirmq/weir/internal/host"
)

// Load returns the counters that the listeners know.
func (g *Gateway) Load() load.ClientCounters {
	var c load.ClientCounters
	for _, s := range g.sockets {
		open := uint64(s.counters.Connections.Load())
		c.Connections += open
		if !s.protocol.FollowsMetadata {
			c.In += uint64(s.counters.BytesIn.Load())
			c.Out += uint64(s.counters.BytesOut.Load())
			c.Movable += open
			c.Limit = uint64(g.ConnectionLimit())
		}
	}
	for _, p := range g.openPorts() {
		c.Connections += uint64(p.socket.counters.Connections.Load())
	}
	return c
}

// ConnectionLimit returns how many connections the broker admits, if further ones are like those that it has.
func (g *Gateway) ConnectionLimit() int64 {
	limit := g.topics.AppliedSettings().Values[clustersettings.Connections]
	l := &g.limits
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.openFiles > 0 {
		limit = min(limit, filesForClients(l.openFiles))
	}
	each := g.sockets[0].protocol.ConnBytes
	if l.open > 0 {
		each = l.bytes / l.open
	}
	return min(limit, max(l.alwaysAdmitted, l.memory.Limit()/max(each, 1)))
}

// ConnectionUse returns the largest share in use of the limits on connections: the broker's, an address's or a
// tenant's.
func (g *Gateway) ConnectionUse() float64 {
	open, fromOneAddress := g.limits.counts()
	perAddress := g.topics.AppliedSettings().Values[clustersettings.ConnectionsPerIP]
	use := max(float64(open)/float64(max(g.ConnectionLimit(), 1)), float64(fromOneAddress)/float64(max(perAddress, 1)))
	tenants := g.Access.Tenants.Table().Tenants
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, t := range tenants {
		limit := t.Limits[tenant.Connections]
		if limit > 0 {
			use = max(use, float64(g.byTenant[t.Namespace])/float64(limit))
		}
	}
	return use
}

// Relieve ends connections as r asks, no faster than Shed, and returns how many. It ends only those whose end does no
// harm. The oldest go first, so a client that comes back to this broker is the last to be chosen again.
func (g *Gateway) Relieve(sc *host.Scope, r load.Relief) (ended int) {
	conns := slices.DeleteFunc(g.openConns(), func(c *Conn) bool { return c.followsMetadata })
	before := make([]int64, len(conns))
	for i, c := range conns {
		before[i] = c.transferred()
	}
	if g.h.Sleep(sc, r.Period) != nil {
		return 0
	}
	var movable []*Conn
	var traffic []float64
	for i, c := range conns {
		if c.isMovable() { // or else the oldest connections that must stay would take up every round
			movable = append(movable, c)
			traffic = append(traffic, float64(c.transferred()-before[i])/r.Period.Seconds())
		}
	}
	r.Connections = min(r.Connections, max(1, int(r.Period/shedEvery)))
	chosen := r.Choose(traffic)
	for _, i := range chosen {
		if movable[i].move() {
			g.counters.ConnectionsMoved.Add(1)
			ended++
		}
		if g.h.Sleep(sc, r.Period/time.Duration(len(chosen))) != nil {
			break
		}
	}
	if ended > 0 {
		g.h.Log().Info("overloaded: ended connections, so that their clients use other brokers", "connections", ended)
	}
	return ended
}
