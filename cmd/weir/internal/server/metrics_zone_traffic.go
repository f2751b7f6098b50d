package server

import "github.com/weirmq/weir/broker/cost"

// The label is not "zone", which scrape configurations often give to the target.
var (
	metricZoneConnections = gauge("zone_client_connections",
		"Open client connections, by the client's zone: same, other or unknown.", "peer_zone")
	metricZoneClientBytes = counter("zone_client_bytes_total",
		"Bytes of the clients of all protocols, in and out, by the client's zone.", "peer_zone", "direction")
	metricZoneNodeBytes = counter("zone_node_bytes_total",
		"Bytes, both ways, of the connections that this node opened to other nodes, by their zone.", "peer_zone")
)

func collectZoneTraffic(r *cost.ZoneReading, emit emitFunc) {
	for where, bytes := range r.Nodes.All {
		emit(metricZoneNodeBytes, float64(bytes), where)
	}
	for where, clients := range r.Clients.All {
		emit(metricZoneConnections, float64(clients.Connections), where)
		emit(metricZoneClientBytes, float64(clients.In), where, "in")
		emit(metricZoneClientBytes, float64(clients.Out), where, "out")
	}
}
