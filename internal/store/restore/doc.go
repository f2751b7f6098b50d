// Package restore rebuilds a cluster's metadata from its bucket alone.
//
// Run loads the newest snapshot, claims the next broker epoch to shut the old data directories out, reads what was
// written after the snapshot, and rebuilds the metadata. It then calls an EndFunc to commit or abort the unfinished
// transactions, and stores the result as the newest snapshot. docs/internals/restore.md describes the outcome.
//
// Invariants:
//
//  1. Run deletes no data and overwrites none, so it can be repeated after a failure at any point.
//  2. The result is in the bucket before a node starts with it, so a later restore skips past its epochs and offsets.
//
// Concurrency: Run is called by one task, and reads objects with several.
package restore
