// Package retention decides how far retention.ms and retention.bytes let a partition's log start offset advance.
//
// A Tracker sees its partition as a tree of extents (offset ranges with a size and a newest timestamp, from manifests
// of many objects down to single batches) and performs no I/O itself. It descends only into the extent that straddles a
// limit, and remembers what it learned, so that most checks need neither metadata nor the object store. It may delete
// late, by a bounded slack, but never early. The caller serializes the calls to one Tracker.
package retention
