package frontend

import (
	"slices"
	"strings"
	"time"
)

// nameBytesMax is the longest MQTT client identifier. Other protocols' names are cut to it.
const nameBytesMax = 1024

// Description is what an operator sees of a connection, besides its Client.
type Description struct {
	Number   uint64 // within the broker's epoch
	Protocol string
	Address  string
	Name     string // see SetName
	Since    time.Time
}

// SetName records what the client calls itself. Any task may call it.
func (c *Conn) SetName(name string) {
	name = name[:min(len(name), nameBytesMax)]
	if old := c.name.Load(); old == nil || *old != name {
		c.name.Store(new(strings.Clone(name)))
	}
}

// Zone returns the zone that the client's name or address gives, or "". Any task may call it.
func (c *Conn) Zone() string {
	d := c.Describe()
	return c.gateway.subnets.Locate(d.Name, d.Address)
}

// Describe may be called by any task.
func (c *Conn) Describe() Description {
	d := c.description
	d.Number = c.id
	if name := c.name.Load(); name != nil {
		d.Name = *name
	}
	return d
}

// Conns returns the open connections, oldest first, without those of Exchange.
func (g *Gateway) Conns() []*Conn {
	return slices.DeleteFunc(g.openConns(), func(c *Conn) bool {
		_, relayed := c.Conn.(*exchangeConn)
		return relayed
	})
}
