// Package compaction decides when a partition is compacted and which of its records stay. It does no I/O: the caller
// supplies a Log and stores the output. docs/use/topics.md describes the behavior.
//
// A cleaning reads the uncompacted records once to map each key to its latest offset, and then rewrites the partition
// from its log start offset on. If the map fills up, the cleaning ends there and the next one continues.
//
// # Invariants
//
// A record is removed only if it is below the log start offset, its transaction was aborted, a later committed record
// has its key, or it is an expired tombstone with no older value left. A transaction marker is removed only after its
// records, and never if it carries a page of the abort index. The last record of a cleaning never expires. Batches
// that cannot be decoded stay as they are and supersede nothing. Every span of the output ends with a batch, even an
// empty one, which fetches hide.
//
// # Concurrency
//
// One task uses a Cleaner or Tracker at a time.
package compaction
