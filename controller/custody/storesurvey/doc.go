// Package storesurvey finds out which brokers have the stores of another broker's object WAL (rule 54).
//
// Metadata shows that only for brokers whose own WAL is in the same stores. In a cluster with several kinds of WAL, a
// broker in trouble could therefore see no successor, and keep partitions that it cannot serve.
//
// Invariants:
//
//  1. A broker counts as having the stores only if it has said so in its current epoch. Silence counts as no.
//
// Concurrency: a Survey belongs to one task. Handlers run concurrently.
package storesurvey
