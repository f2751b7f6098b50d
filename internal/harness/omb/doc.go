// Package omb runs OpenMessaging Benchmark (OMB) workloads against Kafka-compatible clusters.
//
// LoadWorkload and ParseDriver read OMB's two file formats and return a warning for every setting that has no effect.
// Run measures one cluster once. Compare alternates between clusters and returns a Report with medians, which can be
// written as text, JSON or HTML.
//
// Producers follow a schedule that does not depend on the cluster's responses, and latency counts from the scheduled
// send time. A stall therefore delays every record that was due during it: there is no coordinated omission.
//
// The package uses the real clock and network, and never runs in the simulator.
//
// Concurrency: Run starts a goroutine and a client for each producer and consumer. They share one recorder, which has
// a mutex. The callbacks of a Plan are called from the goroutine that called Run.
package omb
