// Package queue tracks the delivery of a log's records to competing consumers. It does no I/O, reads no clock and
// knows no wire protocol. To accept a record is to acknowledge it. A record that will never be delivered again is done,
// or finished; until then it is open, or unfinished.
//
// # Locks
//
// A [Queue] serves consumers that have a session, as the members of a Kafka share group do.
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
// # Leases
//
// A [Dispatcher] serves consumers that have only a receipt. Its leases are stored, end at a time of the wall clock,
// and are fenced by the delivery count. It never gives a record up for its count alone.
//
//	visible ── Scan ─▶ leased ── Accept ─▶ done ◀── Moved ── moving ◀── Scan: exhausted, expired or long delayed
//	   ▲                 │
//	   └─────────────────┴── the lease ends; Hide changes when
//
// Its state is a [Ledger], and every change of that is an [Entry]. The caller stores [Dispatcher.TakeChanges] in order,
// and hands out a delivery, confirms an acknowledgement or begins a move only when the changes before it are durable.
// Applying any prefix of the changes to the stored Ledger gives a state that is safe to continue from.
//
// With Policy.Parks a dead record is parked first. No consumer's Scan looks at it again, and it moves in rounds of its
// own until its targets have taken it (parked.go).
//
// # Holds
//
// A Dispatcher also serves consumers that have a channel. Their records are held, without a deadline and without a
// write. [Holds] is the leader's side of that, and [Holdings] the side of the consumers' broker (rules 91 to 93).
//
// Nothing here is safe for concurrent use.
package queue
