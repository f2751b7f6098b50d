package server

import "github.com/weirmq/weir/broker/node"

var (
	metricPartitions    = gauge("partitions_led", "Partitions that this broker leads.")
	metricDormant       = gauge("partitions_dormant", "Idle partitions that this broker leads and has not opened yet.")
	metricBalancerMoves = counter("balancer_moves_total", "Partition moves that this node's balancer began.")
	metricFleetFailing  = gauge("fleet_provider_failing", "1 if the autoscaler's last call to its provider failed.")

	metricEgress           = counter("egress_bytes_total", "Bytes for all clients, other brokers and uploads.")
	metricCapacity         = gauge("capacity_bytes_per_second", "The egress that this broker is planned for: --capacity.")
	metricConnectionsMax   = gauge("connections_max", "Connections that this broker admits on all listeners together.")
	metricConnectionsMoved = counter("connections_moved_total", "Connections ended because this broker was overloaded.")
)

// collectElastic reports the balancer and the autoscaler.
func collectElastic(n *node.Node, emit func(metric, float64, ...string)) {
	if b := n.Broker(); b != nil {
		emit(metricPartitions, float64(b.Counters().Partitions.Load()))
		emit(metricDormant, float64(b.Counters().DormantPartitions.Load()))
		emit(metricEgress, float64(b.Egress()))
		emit(metricCapacity, float64(node.Capacity(n)))
		emit(metricConnectionsMax, float64(b.ConnectionLimit()))
		emit(metricConnectionsMoved, float64(b.Counters().ConnectionsMoved.Load()))
	}
	if n.Controller() == nil {
		return
	}
	emit(metricBalancerMoves, float64(n.BalancerMoves()))
	if status := n.ScaleStatus(); status.Enabled {
		emit(metricFleetFailing, map[bool]float64{true: 1}[status.Error != ""])
	}
}
