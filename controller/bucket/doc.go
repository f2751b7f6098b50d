// Package bucket ties a cluster to its object store. It owns the keys under clusters/, which
// docs/internals/format/bucket.md describes: the cluster marker, epoch claims, metadata snapshots and stop records.
//
// A Guard decides at start whether a node may use the store. A Publisher keeps the marker and the snapshots current
// while its controller leads. A Roster tells a node that lost its data which cluster it belonged to. WALStores
// does the same as a Guard for the separate stores of object WALs, with the keys under wal-stores/.
//
// Invariants:
//
//  1. A node writes nothing to the store, and registers no broker, before Guard.Verify has accepted the store.
//  2. A broker uses an epoch only after claiming it. Of two copies of the metadata, one gets the claim.
//  3. A snapshot is recorded in the metadata, which releases deletions, only after the store has it.
//
// Concurrency: a Bucket, a Guard and WALStores are safe for many tasks. A Publisher belongs to the task that runs it.
//
// # When snapshots are written
//
// Each controller writes a snapshot when it stops, and the leader writes one after a change. The newest two are kept.
// The shortest time between two snapshots depends on what has changed. Let t be one second for each 64 KiB of the
// snapshot, and at most two minutes:
//
//   - After a change of topics, settings, leaders or brokers, that time is t.
//   - While objects wait to be deleted, it is t, and at least 10 s.
//   - After any other change, it is five times t, and at least a minute.
//   - Without a change, no snapshot is written.
//
// An object is deleted only once a snapshot no longer refers to it. The exception is while the store rejects
// snapshots, as a full one does. Expired and deleted data is then removed anyway, and restore reports it as a gap.
package bucket
