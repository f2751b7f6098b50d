// Package backup copies a running cluster to another object store, and from there into the store of a new cluster
// (rules 124 and 125). Package backupcut is the brokers' part.
//
// A backup is a metadata snapshot, and the objects to which it refers under their own keys. Every range of that
// snapshot is closed and wholly in objects, and all end at one moment, as if every broker had crashed then with its
// WAL intact. docs/internals/format/backup.md describes the target.
//
// Invariants:
//
//  1. A snapshot is stored in the target only after every object that it needs is confirmed there.
//  2. An object is deleted from the target only if neither of the two newest backups needs it, and no later one can.
//  3. Nothing is written to the store that is copied from.
//
// Concurrency: a Backup belongs to one task, which starts others to copy. Any task may read a Progress.
package backup
