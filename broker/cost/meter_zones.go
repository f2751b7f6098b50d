package cost

import (
	"fmt"

	"github.com/weirmq/weir/internal/zone"
)

// ZoneReading is a node's traffic by the zone of its other end.
type ZoneReading struct {
	Zone  string            `json:"zone"`  // the node's rack
	Nodes zone.Split[int64] `json:"nodes"` // bytes, both ways, of the rpc connections that it dialled
	// Epoch is that of the broker, from whose start the fields below count; 0 without a broker.
	Epoch   int64                    `json:"epoch"`
	Clients zone.Split[zone.Clients] `json:"clients"`
	Relay   Requests                 `json:"relay_requests"` // a part of Reading.Requests
}

// ZoneBytes is traffic over a period.
type ZoneBytes struct {
	FromClients int64 `json:"from_clients"`
	ToClients   int64 `json:"to_clients"`
	Nodes       int64 `json:"between_nodes"`
}

// Total returns the sum of all three kinds.
func (b ZoneBytes) Total() int64 { return b.FromClients + b.ToClients + b.Nodes }

func (b *ZoneBytes) add(before, after zone.Clients, nodes int64) {
	b.FromClients += after.In - before.In
	b.ToClients += after.Out - before.Out
	b.Nodes += nodes
}

// ZoneUsage is what a Meter saw of zones. Its counts are for the measured time, also after Measurement.PerHour.
type ZoneUsage struct {
	Bytes zone.Split[ZoneBytes] `json:"bytes"`
	// UnknownBrokers have no rack. Both counts are the highest of any sample.
	UnknownBrokers     int   `json:"unknown_brokers"`
	UnknownConnections int64 `json:"unknown_connections"`

	relay   Requests
	brokers int
	located bool // some broker has a zone
}

// Add adds the difference between two readings of one run of a node. Either may be nil.
func (u *ZoneUsage) Add(earlier, after *ZoneReading) {
	if after == nil {
		return
	}
	var before ZoneReading
	if earlier != nil {
		before = *earlier
	}
	if before.Epoch != after.Epoch {
		before = ZoneReading{Nodes: before.Nodes}
	}
	u.Bytes.Same.add(before.Clients.Same, after.Clients.Same, after.Nodes.Same-before.Nodes.Same)
	u.Bytes.Other.add(before.Clients.Other, after.Clients.Other, after.Nodes.Other-before.Nodes.Other)
	u.Bytes.Unknown.add(before.Clients.Unknown, after.Clients.Unknown, after.Nodes.Unknown-before.Nodes.Unknown)
	u.relay = u.relay.Add(after.Relay.Add(before.Relay.Scale(-1)))
}

func (u *ZoneUsage) countUnknown(nodes []NodeSample) {
	var located, unknown int
	var connections int64
	for _, n := range nodes {
		switch r := n.Reading; {
		case r == nil || r.ControllerOnly:
		case r.Zones == nil || r.Zones.Zone == "":
			unknown++
			connections += int64(r.Listeners.Connections)
		default:
			located++
			connections += r.Zones.Clients.Unknown.Connections
		}
	}
	u.UnknownBrokers, u.UnknownConnections = max(u.UnknownBrokers, unknown), max(u.UnknownConnections, connections)
	u.brokers, u.located = max(u.brokers, located+unknown), u.located || located > 0
}

// crossed returns the traffic between zones to bill, or nil if no broker has a zone. Traffic whose other end is in an
// unknown zone counts as spread evenly over the zones.
func (u *ZoneUsage) crossed(zones int) *CrossZone {
	if !u.located {
		return nil
	}
	remote := 1 - 1/float64(max(zones, 1))
	gib := func(other, unknown int64) float64 { return (float64(other) + remote*float64(unknown)) / GiB }
	other, unknown := u.Bytes.Other, u.Bytes.Unknown
	return &CrossZone{
		Producers: gib(other.FromClients, unknown.FromClients), Consumers: gib(other.ToClients, unknown.ToClients),
		Nodes: gib(other.Nodes, unknown.Nodes),
	}
}

// Warnings says whose zones are unknown, and how the bill treats their traffic.
func (u *ZoneUsage) Warnings() []string {
	const billed = "their traffic is billed as if spread evenly over the known zones"
	list := []string{}
	switch {
	case !u.located && u.brokers > 1:
		return append(list, "no broker reports a zone, so the bill omits traffic between zones, which can exceed all "+
			"other items; start each node with --rack, or run weir cost --zones N for an estimate")
	case !u.located:
		return list // a standalone server cannot have a rack
	case u.UnknownBrokers > 0:
		list = append(list, fmt.Sprintf("%d broker(s) report no zone: %s; upgrade them or set --rack",
			u.UnknownBrokers, billed))
	}
	clients := func(b ZoneBytes) float64 { return float64(b.FromClients + b.ToClients) }
	if unknown := clients(u.Bytes.Unknown); unknown > 0 {
		percent := 100 * unknown / (unknown + clients(u.Bytes.Same) + clients(u.Bytes.Other))
		list = append(list, fmt.Sprintf("clients of unknown zones carried %.1f%% of all client bytes: %s; add zone=NAME to "+
			"their client ids or set --zone-subnets (weir connection list shows them)", percent, billed))
	}
	return list
}
