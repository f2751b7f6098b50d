// Package queue tracks the delivery of a log's records to competing consumers. It does no I/O, reads no clock and
// knows no wire protocol.
//
//	available ── Acquire ─▶ held ── Accept, Reject ─▶ done
//	    ▲                    │
//	    └────────────────────┴── Release, lock timeout (done instead, at the delivery limit)
//
// Every offset below the floor is done. The state above it is kept as ranges, so its size depends on the number of
// records in flight, not on the distance between their offsets.
//
// The caller reads the log at [Queue.Next] and offers what it found to [Queue.Acquire]. It stores [Queue.Progress]
// whenever [Queue.Version] has changed, and confirms an acknowledgement only when that is durable. Locks are not
// stored: after [Restore], the records that were held are available, and their last delivery does not count.
//
// A Queue is not safe for concurrent use.
package queue
