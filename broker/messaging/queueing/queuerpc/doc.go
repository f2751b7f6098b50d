// Package queuerpc defines what a broker can ask of the leader of a queue's partition, and how that is encoded. It
// makes no calls itself: package cluster sends a [Request], and package leader serves it.
//
// Each operation has a type for its arguments (operations.go), and names the type of its reply (replies.go). On the
// wire all operations share one layout, with zeros in the fields of the others (frame.go,
// docs/internals/format/queues.md). Brokers of different releases call each other during an upgrade, so that layout may
// only grow at its end, under a new feature level.
//
// The package has no state, so any task may call it.
package queuerpc
