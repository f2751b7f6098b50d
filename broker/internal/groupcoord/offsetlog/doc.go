// Package offsetlog presents the groups of one coordinator partition as Kafka's compacted __consumer_offsets log, for
// consumers such as lag monitors. It does no I/O and stores nothing: a [Log] is built from the group.Store of one
// leader epoch, and follows the store's changes.
//
//	0 … epoch<<40    the state at opening    later changes, compacted    recent changes    End
//	   no records   └──────── the latest record of each key ────────┘  └─ all of them ─┘
//
// # Invariants
//
//  1. An offset names one record for ever, and the records of a later leader epoch have higher offsets.
//  2. A reader that reaches End from any offset has the latest value of every key that changed since that offset.
//     It can miss only tombstones: those of earlier leader epochs, and those past their retention.
//  3. Unless End is 0, there is a record at End-1. Monitors wait for it to decide that they have caught up.
//
// # Memory
//
// Values stay in the store. The log has 24 bytes for each offset and about a hundred for each group and each of its
// topics, besides what [Limits] allows.
//
// # Concurrency
//
// A Log needs the lock of its store. The records that it returns do not.
package offsetlog
