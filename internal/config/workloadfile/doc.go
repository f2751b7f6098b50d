// Package workloadfile parses workload files of the OpenMessaging Benchmark, extended by producerRateList.
//
// It is the one parser of that format: the benchmark, the cost estimate and the reference day each take what they need
// from a File, and apply their own limits. An unknown key is a warning, because forks of the benchmark add keys.
// docs/reference/workloads.md describes the format.
//
// Concurrency: all functions are safe for concurrent use.
package workloadfile
