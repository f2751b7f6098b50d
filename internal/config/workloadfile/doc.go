// Package workloadfile parses workload files of the OpenMessaging Benchmark, extended by producerRateList.
//
// It is the one parser of that format: the benchmark, the cost estimate and the reference day each take what they need
// from a File, and apply their own limits. An unknown key is an error: the result would be that of another workload.
// docs/reference/workloads.md describes the format.
//
// Concurrency: all functions are safe for concurrent use.
package workloadfile
