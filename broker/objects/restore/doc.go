// Package restore rebuilds a cluster's metadata from its bucket alone.
//
// Run loads the newest snapshot, claims the next broker epoch to shut the old data directories out, reads what was
// written after the snapshot, and rebuilds the metadata. It then calls an EndFunc to commit or abort the unfinished
// transactions, and stores the result as the newest snapshot.
//
// Invariants:
//
//  1. Run deletes no data and overwrites none, so it can be repeated after a failure at any point.
//  2. The result is in the bucket before a node starts with it, so a later restore skips past its epochs and offsets.
//  3. Run logs its warnings before it stores the result, because a restore that starts from that result cannot
//     find their causes again.
//
// Concurrency: Run is called by one task, and reads objects with several.
//
// # What a restore brings back
//
// Unless the cluster stopped cleanly, restore waits 7 s for a controller leader to respond through the bucket, and
// refuses if one does. Silence proves nothing, so the command also needs the operator's word that every node has
// stopped. It neither reads nor deletes the old WAL volumes.
//
// If the newest snapshot knows an object WAL, the restore brings back that WAL's records. Offsets continue without a
// jump if the object WALs are whole, which means all of these:
//
//   - Every broker used an object WAL.
//   - The snapshot knows all those WALs.
//   - No snapshot, upload or WAL object is missing or corrupt. An upload that failed shortly before the crash looks
//     like a missing one.
//   - If a WAL was trimmed after the snapshot, all records of its oldest object are also in uploads, and not all of
//     their partitions have moved since. Otherwise the newest uploads could be missing.
//
// Leader epochs, broker epochs and producer ids also jump, so none of them is reused, and neither is an object key.
//
// Offsets that were offline because of WAL corruption become gaps, and so do those of a missing data object. A
// missing or corrupt manifest loses no records.
//
// Package txnrestore describes the outcomes of transactions, and docs/reference/limits.md lists the limits.
package restore
