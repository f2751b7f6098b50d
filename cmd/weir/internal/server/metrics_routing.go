package server

import "github.com/weirmq/weir/broker/node"

var (
	metricTunnels     = gauge("zone_routing_tunnels", "Client connections for which this broker is the entry.")
	metricTunnelBytes = counter("zone_routing_bytes_total",
		"Tunneled bytes that this broker sent in relay objects (relay) or across zones (direct).", "path")
	metricRelayRequests  = counter("zone_routing_requests_total", "Object store requests for relay objects.", "op")
	metricRelayFallbacks = counter("zone_routing_fallbacks_total",
		"Times that records were sent directly because their relay object was late, missing or corrupt.")
	metricUnmatchedZones = counter("zone_unmatched_connections_total",
		"Client connections whose client id, client.rack or subnet named a zone that is no broker's rack.")
)

func collectRouting(n *node.Node, emit emitFunc) {
	c := &n.Broker().Counters().Routing
	emit(metricTunnels, float64(c.Tunnels.Load()))
	emit(metricTunnelBytes, float64(c.RelayedBytes.Load()), "relay")
	emit(metricTunnelBytes, float64(c.DirectBytes.Load()), "direct")
	emit(metricRelayRequests, float64(c.Puts.Load()), "put")
	emit(metricRelayRequests, float64(c.Gets.Load()), "get")
	emit(metricRelayFallbacks, float64(c.Fallbacks.Load()))
	emit(metricUnmatchedZones, float64(n.Broker().Counters().UnmatchedZones.Load()))
}
