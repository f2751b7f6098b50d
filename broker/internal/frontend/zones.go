package frontend

import (
	"cmp"
	"strings"

	"github.com/weirmq/weir/internal/zone"
)

// Zone returns the zone that the client's name or address gives, or "". Any task may call it.
func (c *Conn) Zone() string {
	if name := c.name.Load(); name != nil {
		return cmp.Or(name.zone, c.subnetZone)
	}
	return c.subnetZone
}

// SetRack records the rack in a client's request. An empty one changes nothing, because heartbeats send it only once.
func (c *Conn) SetRack(rack string) {
	rack = rack[:min(len(rack), nameBytesMax)]
	if old := c.rack.Load(); rack != "" && (old == nil || *old != rack) {
		c.rack.Store(new(strings.Clone(rack)))
	}
}

// MeteredZone is Zone, or else the client's rack. Routing cannot use the rack, which only some of a client's
// connections send.
func (c *Conn) MeteredZone() string {
	if rack := c.rack.Load(); rack != nil {
		return cmp.Or(c.Zone(), *rack)
	}
	return c.Zone()
}

// zoneMeter sums the bytes of connections by zone. They count by themselves and are collected on demand, so that reads
// and writes share no counter, and a handshake counts for the zone that the client names after it.
type zoneMeter struct {
	own   string
	total zone.Split[zone.Clients] // without Connections
}

func (m *zoneMeter) part(of *zone.Split[zone.Clients], c *Conn) *zone.Clients {
	if c.Tunneled {
		return &of.Same // what crosses zones for it counts as traffic between nodes
	}
	return of.Between(m.own, c.MeteredZone())
}

// collect adds what the connection has carried since the last call. The caller holds Gateway.mu.
func (m *zoneMeter) collect(c *Conn) {
	if c.isInternal() {
		return
	}
	part, in, out := m.part(&m.total, c), c.in.Load(), c.out.Load()
	part.In += in - c.collectedIn
	part.Out += out - c.collectedOut
	c.collectedIn, c.collectedOut = in, out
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
