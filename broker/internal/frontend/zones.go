package frontend

import (
	"cmp"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/weirmq/weir/internal/zone"
)

// unmatchedLoggedMax bounds the names that a broker remembers having logged. Clients choose them.
const unmatchedLoggedMax = 100

// Location resolves what the client has said of its zone against the brokers' current racks. Any task may call it.
func (c *Conn) Location() zone.Location {
	clues := zone.Clues{Subnet: c.subnetZone}
	if name := c.name.Load(); name != nil {
		clues.Named = name.zone
	}
	if rack := c.rack.Load(); rack != nil {
		clues.Rack = *rack
	}
	if clues == (zone.Clues{}) {
		return zone.Location{}
	}
	return c.gateway.knownZones().Resolve(clues)
}

// Zone returns the zone that the client's name or address gives, or "".
func (c *Conn) Zone() string { return c.Location().Zone }

// RackOrZone returns the rack that a client has sent, unless no broker has it and the client's zone is known.
func (c *Conn) RackOrZone(rack string) string {
	if known := c.gateway.knownZones(); len(known.Racks) == 0 || known.IsRack(rack) {
		return rack
	}
	return cmp.Or(c.Location().Metered, rack)
}

// SetRack records the rack in a client's request. An empty one changes nothing, because heartbeats send it only once.
func (c *Conn) SetRack(rack string) {
	rack = rack[:min(len(rack), nameBytesMax)]
	if old := c.rack.Load(); rack != "" && (old == nil || *old != rack) {
		c.rack.Store(new(strings.Clone(rack)))
		c.reportUnmatchedZone()
	}
}

func (g *Gateway) knownZones() zone.Known {
	return zone.Known{Racks: g.topics.Racks(), Subnets: g.subnets}
}

// reportUnmatchedZone counts a connection whose zone is no broker's rack, and logs each such name once.
func (c *Conn) reportUnmatchedZone() {
	l, g := c.Location(), c.gateway
	if l.Unmatched == "" || c.isInternal() || c.unmatchedReported.Swap(true) {
		return
	}
	g.counters.UnmatchedZones.Add(1)
	if g.unmatched.add(l.Unmatched) {
		g.h.Log().Warn("a client's zone matches no broker's rack; correct zone= in its client id, its client.rack or "+
			"--zone-subnets", "name", l.Unmatched, "racks", strings.Join(g.topics.Racks(), ","), "zone_used", l.Metered,
			"client", c.description.Address)
	}
}

// loggedNames is a bounded set. It takes no lock, because front ends name connections while they hold their own.
type loggedNames struct{ names atomic.Pointer[[]string] }

// add reports whether name is new and there was room for it.
func (l *loggedNames) add(name string) bool {
	for {
		var names []string
		old := l.names.Load()
		if old != nil {
			names = *old
		}
		if len(names) == unmatchedLoggedMax || slices.Contains(names, name) {
			return false
		}
		if l.names.CompareAndSwap(old, new(append(slices.Clone(names), name))) {
			return true
		}
	}
}

// zoneMeter sums the bytes of connections by zone. They count by themselves and are collected on demand, so that reads
// and writes share no counter, and a handshake counts for the zone that the client names after it.
type zoneMeter struct {
	own   string
	total zone.Split[zone.Clients] // without Connections
	// tunneled is the part of total.Same, in both directions, whose clients are in other zones.
	tunneled int64
}

func (m *zoneMeter) part(of *zone.Split[zone.Clients], c *Conn) *zone.Clients {
	if c.Tunneled {
		return &of.Same // what crosses zones for it counts as traffic between nodes
	}
	return of.Between(m.own, c.Location().Metered)
}

// collect adds what the connection has carried since the last call. The caller holds Gateway.mu.
func (m *zoneMeter) collect(c *Conn) {
	if c.isInternal() {
		return
	}
	part, in, out := m.part(&m.total, c), c.in.Load(), c.out.Load()
	part.In += in - c.collectedIn
	part.Out += out - c.collectedOut
	if c.Tunneled {
		m.tunneled += in - c.collectedIn + out - c.collectedOut
	}
	c.collectedIn, c.collectedOut = in, out
}

// OtherZoneBytes returns the bytes to and from all clients in other zones so far, whether direct or tunneled.
func (g *Gateway) OtherZoneBytes() int64 {
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, c := range g.openConnsLocked() {
		g.zones.collect(c)
	}
	return g.zones.total.Other.In + g.zones.total.Other.Out + g.zones.tunneled
}

// ClientZones returns the connections and bytes of all clients, by zone.
func (g *Gateway) ClientZones() zone.Split[zone.Clients] {
	g.mu.Lock()
	defer g.mu.Unlock()
	conns := g.openConnsLocked()
	for _, c := range conns {
		g.zones.collect(c)
	}
	total := g.zones.total
	for _, c := range conns {
		if !c.isInternal() {
			g.zones.part(&total, c).Connections++
		}
	}
	return total
}
