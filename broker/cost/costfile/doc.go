// Package costfile parses price tables, turns workload files into daily workloads, and holds the built-in ones.
//
// A price table is parsed strictly: an unknown, repeated or missing key, or a value out of range, is an error that
// names the file, line and key. docs/reference/cost-formats.md has the format. workloadfile parses workloads.
//
// Concurrency: all functions are safe for concurrent use.
package costfile
