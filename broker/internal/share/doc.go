// Package share delivers records to share groups (KIP-932). Package groupcoord manages their membership,
// and package delivery stores their progress.
//
// A [Session] is one member's use of one broker. For each partition that a group reads, the leader keeps a
// share-partition: a queue.Queue in memory. One task per group loads share-partitions, writes their progress, and
// expires locks and sessions. An acknowledgement waits until the progress that includes it is durable.
//
// # Delivery
//
// Once a record has used half of its allowed deliveries, the broker sends it with fewer and fewer other records, and
// alone the last time. A record that crashes its consumers therefore does not take its neighbors to the delivery
// limit. Transaction markers, deleted records and records that compaction removed are skipped, and with
// read_committed so are aborted records.
//
// # Storage
//
// All state of a group is in one partition of __share_group_state. An acknowledgement takes one or two WAL writes. On
// the object WAL those writes are uploads, and each fetch that returns records also makes one store request, to check
// that the broker has not been fenced.
//
// On each broker, a group's members share one read-ahead. If a record must be redelivered and is only in the store,
// the read-ahead of its partition starts again.
//
// Deleting a group deletes its state. The state for a deleted topic is dropped in the background.
//
// # Concurrency
//
// One mutex guards all sessions and share-partitions. No other package's lock is taken under it. A group's fetches
// also take turns on its replica.Consumer.
package share
