// Package scale is the autoscaler: it sizes a fleet of broker instances to the cluster's traffic.
//
// It does not move partitions or delete volumes. The balancer fills new brokers, and a drain empties old ones.
//
// Concurrency: one task runs the autoscaler on each controller, and acts only while that controller leads.
package scale
