// Package share delivers records to share groups (KIP-932). Package groupcoord manages their membership,
// and package delivery stores their progress.
//
// A [Session] is one member's use of one broker. For each partition that a group reads, the leader keeps a
// share-partition: a queue.Queue in memory. One task per group loads share-partitions, writes their progress, and
// expires locks and sessions. An acknowledgement waits until the progress that includes it is durable.
//
// # Concurrency
//
// One mutex guards all sessions and share-partitions. No other package's lock is taken under it. A group's fetches
// also take turns on its replica.Consumer.
package share
