// Package load measures the traffic of partitions and connections and presents it, with the brokers that can carry it,
// to the balancer and the autoscaler.
//
// Brokers keep cumulative counters and the controller leader polls them. Nothing here is persisted, so a new leader
// starts with every rate unknown; unknown is never the same as idle.
//
// Concurrency: a Cluster is immutable once published. A Monitor is safe for concurrent use.
package load
