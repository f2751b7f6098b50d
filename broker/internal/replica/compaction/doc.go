// Package compaction decides when a partition is compacted and which of its records stay. It does no I/O: the caller
// supplies a Log and stores the output. docs/use/topics.md describes the behavior.
//
// A cleaning reads the uncompacted records once to map each key to its latest offset, and then reads the partition
// from its log start offset on. It rewrites the segments that lose a record, in steps that are committed one by one. If
// the map fills up, the cleaning ends there and the next one continues.
//
// # When a cleaning starts
//
// Within 5 s of a change to a partition, or of the end of a wait, its leader checks from memory whether to compact
// it. Records become eligible once they are uploaded, and are dirty until they have been compacted. segment.ms counts
// from when the leader first had dirty records. If the timestamps of the dirty records already span segment.ms, the
// wait is 10 minutes instead. Under min.compaction.lag.ms, records that share an object with younger records may wait
// for the younger ones.
//
// # Cost
//
// Small partitions share output objects. One metadata command switches to the result of a step (rule 52), and merging
// frees the space of the old records. merge.Pacer sizes the steps, and says when to wait for that space. The partitions
// that are due take turns of 5 s, so several cleanings can be in progress, and small partitions go on during a wait.
// A turn ends only between steps, so it includes all the reading that fills the key map or one step.
//
// The leader reads 16 objects at a time, and neighboring partitions in an object share a GET, so 23 small partitions
// in 25 objects take about 50 GETs. What it has read ahead takes a quarter of the block cache, at most 64 MiB.
//
// The key map takes 24 bytes per slot and up to 1/16 of --memory, at most 128 MiB, which holds five million keys. More
// dirty keys take several cleanings. Beside a map of that size, further cleanings get an eighth, a sixteenth and so
// on, and the maps together stay within about one and a quarter.
// Keys are compared by a salted 128-bit hash.
//
// A cleaning goes on across a change of settings, unless the new ones keep a record that it would remove.
//
// A failed cleaning loses nothing, and is retried after a backoff of up to 10 minutes.
//
// # Transactions
//
// Aborted records are removed and supersede nothing. A transaction's marker stays while the transaction has records,
// and then expires like a tombstone. About one abort marker in 256 holds a page of the abort index
// (docs/internals/format/partition-state.md) and stays for good: 24 bytes for each aborted transaction.
//
// The last record of a partition stays, even if it is a tombstone or a marker. Its delete.retention.ms starts once a
// later record is compacted.
//
// # Records with a lifetime
//
// A retained MQTT message says when it expires. The leader reads the lifetimes of new records at most every 30 s, and
// starts a cleaning when the first has ended, whatever the dirty ratio. That turns the expired records into tombstones.
// Such a cleaning follows the last one after at least 30 s, and after a second for each MiB of the partition.
//
// # Invariants
//
// A record is removed only if it is below the log start offset, its transaction was aborted, a later committed record
// has its key, or it is an expired tombstone with no older value left. A record whose lifetime has ended counts as a
// tombstone. A transaction marker is removed only after its records, and never if it carries a page of the abort index.
// The last record of a cleaning never expires. Batches that cannot be decoded stay as they are and supersede nothing.
// Every replaced range ends with a batch, even an empty one, which fetches hide.
//
// # Concurrency
//
// One task uses a Cleaner or Tracker at a time.
package compaction
