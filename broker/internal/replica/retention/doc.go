// Package retention decides how far retention.ms and retention.bytes let a partition's log start offset advance.
//
// A Tracker sees its partition as a tree of extents (offset ranges with a size and a newest timestamp, from manifests
// of many objects down to single batches) and performs no I/O itself. It descends only into the extent that straddles a
// limit, and remembers what it learned, so that most checks need neither metadata nor the object store. It may delete
// late, by a bounded slack, but never early. The caller serializes the calls to one Tracker.
//
// # How a broker applies retention
//
// Every 5 seconds, each broker checks the partitions that have changed or whose oldest batch has expired, and deletes
// whole batches from the start of the log.
//
//   - By age, the broker deletes up to the first batch with a timestamp inside the limit. An idle partition becomes
//     empty and keeps its end offset. Deletion stops at the last stable offset, and follows it only after consumers
//     have had time to read the transactions that ended: retention.ms, but from 10 to 60 seconds. A new leader cannot
//     tell when that time began, so it starts it again.
//   - By size, the broker deletes as many batches as it can while at least retention.bytes remain, counted at their
//     stored size. This limit protects the store, so no transaction holds it back.
//
// Idempotent producers keep their sequence numbers even if all their records are deleted.
//
// Once a request that raises a limit has succeeded, nothing more is deleted under the old limit. Every other
// wait goes on across a change of settings.
//
// A batch without a timestamp expires with the partition's timestamped batches in the same object, or with a later
// one. Otherwise its age counts from when retention first reaches it; a restart or a move restarts
// that count. With LogAppendTime every batch expires by that count at the latest, so that a broker's clock that was
// ahead does not keep it for longer. The same holds with CreateTime while the log has a timestamp that is further ahead
// than message.timestamp.after.max.ms allows.
//
// A check decides from the timestamps and sizes in metadata. It reads a manifest, an object index or a block only
// where a limit falls inside it, and remembers the next 64 expiry times of each partition. The first check after a
// restart, a move or a change of a limit may read one index and one block for each partition that is not dormant. One
// metadata command trims up to 2,000 partitions.
//
// docs/reference/limits.md lists how late a deletion can be.
package retention
