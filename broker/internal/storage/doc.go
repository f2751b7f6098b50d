// Package storage opens, fences, recovers and closes the WALs that a broker holds, and runs a stream engine over each.
// It treats records and states as bytes; [Streams] interprets them.
//
//	Storage     the WAL that this broker writes: Open, the fence checks, Drain, Close
//	deployment  the steps that differ between a standalone broker and a cluster member
//	recoverer   WALs of fenced brokers and earlier runs: scan, seal, upload, release
//	volumes     attaching and deleting the volumes of WALs
//	peers       states and pending uploads, read from and served to other brokers
//	Handovers   states that previous leaders sent ahead of a move
//	quarantine  copies of WAL data that lies after a hole (unreadable offsets)
//	catalog     metadata as a stream engine needs it
//
// After Open any task may call a Storage. Its mutexes are leaves: no other lock of the broker is taken under them.
package storage
