// Package cost turns the resources that a cluster uses into a bill, and prices a replicated Kafka cluster for the same
// traffic.
//
// A Usage is measured on running nodes or estimated from a Workload, and Prices.Bill prices it. Storage can be charged
// by two methods; a Comparison applies one method to both systems. The package does no I/O: package costfile parses
// price tables and workloads, and package node reads the meters.
//
// Concurrency: all functions are pure.
package cost
