// Package journal keeps the metadata of a diskless server in the object store, as snapshots and a sequence of records.
// docs/internals/format/journal.md describes the keys.
//
// The controller passes each batch of entries to [Journal.Append] before it applies them, so the bucket has everything
// that a client or the broker has seen. A server takes over with [Open], which writes an empty record at the next
// sequence number. That fences the previous writer, whose next record needs the same key.
//
// Old records are deleted, so a conditional PUT alone is no proof: a paused writer, or a slow reader, could win a key
// that was used and deleted meanwhile. Records are therefore deleted only in segments that are first marked as pruned,
// in ascending order and for ever. A PUT counts only if the segment from which its writer read is unmarked afterwards.
package journal
