package scale

import (
	"math"
	"slices"

	"github.com/weirmq/weir/controller/elastic/load"
)

// clientParts is the most parts into which the traffic of one broker's connections is divided. More would hardly
// change how they pack.
const clientParts = 64

// withClientTraffic returns a copy of c in which the egress of movable connections (those of protocols other than
// Kafka) appears as extra partitions that have only reads. Like a partition, a connection can go to another broker but
// cannot be split.
func withClientTraffic(c *load.Cluster) *load.Cluster {
	view := *c
	view.Partitions = slices.Clip(c.Partitions) // c is shared
	for _, b := range c.Brokers {
		clients := c.Clients[b.ID]
		if clients.Egress == 0 {
			continue
		}
		parts := min(clients.Movable, clientParts)
		if parts == 0 { // connections that last for one request, or work for the clients of other brokers
			parts = clientParts
		}
		part := load.Partition{Broker: b.ID, Measured: true}
		part.Rates.Out, part.Recent.Out = clients.Egress/float64(parts), clients.Recent/float64(parts)
		for range parts {
			view.Partitions = append(view.Partitions, part)
		}
	}
	return &view
}

// mostlyClients reports whether connections cause most of the traffic. They move too slowly for extra brokers to
// shorten a backlog, and would be ended a second time when those leave.
func (p *Planner) mostlyClients() bool {
	var egress float64
	for _, b := range p.view.Brokers {
		egress += p.view.Clients[b.ID].Egress
	}
	return 2*egress > p.demand.forecast.carried
}

// sizeForConnections returns the fleet size to launch up to, and the size to keep, so that movable connections stay
// within the target share of the brokers' connection limits. open is the current number of movable connections.
func (p *Planner) sizeForConnections(pack *packing) (launch, keep, open int) {
	// room returns how many movable connections the brokers can hold, and how many of the brokers accept any. Kafka's
	// connections are subtracted: those clients connect to every broker, so more brokers do not thin them out. The floor
	// of a quarter keeps a broker that is full of them from asking for the largest fleet.
	room := func(brokers []load.Broker) (sum, listening float64) {
		for _, b := range brokers {
			if c := p.view.Clients[b.ID]; c.Limit > 0 {
				allowed := p.cfg.Target * float64(c.Limit)
				sum += max(allowed-float64(c.Connections-c.Movable), allowed/4)
				listening++
			}
		}
		return sum, listening
	}
	outside, _ := room(pack.outside)
	sum, listening := room(pack.fleet)
	if listening == 0 {
		sum, listening = room(pack.outside)
	}
	if listening == 0 {
		return 0, 0, 0
	}
	var lasting float64
	for _, b := range p.view.Brokers {
		lasting += p.view.Clients[b.ID].Lasting
		open += p.view.Clients[b.ID].Movable
	}
	size := func(connections float64) int { return int(math.Ceil(max(0, connections-outside) * listening / sum)) }
	return size(lasting), size(float64(open) * scaleInMargin), open
}
