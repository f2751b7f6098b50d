// Package omb runs OpenMessaging Benchmark (OMB) workloads against Kafka-compatible clusters.
//
// LoadWorkload and ParseDriver read OMB's two file formats and return a warning for every setting that has no effect.
// Run measures one cluster once. Compare alternates between clusters and returns a Report with medians, which can be
// written as text, JSON or HTML.
//
// Package loadgen generates and measures the load. This package is its Kafka driver, with the franz-go client. The
// project's own benchmarks use it too, through TunedLoad.
//
// The package uses the real clock and network, and never runs in the simulator.
//
// Concurrency: each producer and consumer has a goroutine and a client of its own.
package omb
