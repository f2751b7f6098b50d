package frontend

import (
	"slices"
	"strings"
	"time"

	"github.com/weirmq/weir/internal/zone"
)

// nameBytesMax is the longest MQTT client identifier. Other protocols' names are cut to it.
const nameBytesMax = 1024

// Description is what an operator sees of a connection, besides its Client.
type Description struct {
	Number   uint64 // within the broker's epoch
	Protocol string
	Address  string
	Name     string // see SetName
	Software string // see SetSoftware
	Since    time.Time
}

// clientName is what a client calls itself, and the zone that this names, if any.
type clientName struct{ text, zone string }

// SetName records what the client calls itself. Any task may call it.
func (c *Conn) SetName(name string) {
	name = name[:min(len(name), nameBytesMax)]
	if old := c.name.Load(); old == nil || old.text != name {
		text := strings.Clone(name)
		c.name.Store(&clientName{text, zone.FromClientID(text)})
		c.reportUnmatchedZone()
	}
}

// Describe may be called by any task.
func (c *Conn) Describe() Description {
	d := c.description
	d.Number = c.id
	if name := c.name.Load(); name != nil {
		d.Name = name.text
	}
	if software := c.software.Load(); software != nil {
		d.Software = *software
	}
	return d
}

// Conns returns the open connections of clients, oldest first.
func (g *Gateway) Conns() []*Conn {
	return slices.DeleteFunc(g.openConns(), (*Conn).isInternal)
}

// isInternal reports whether the connection is a request of Exchange, or one that this broker only relays to another
// broker, which lists and meters it.
func (c *Conn) isInternal() bool {
	_, exchange := c.Conn.(*exchangeConn)
	return exchange || c.role == entry
}
