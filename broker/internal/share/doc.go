// Package share delivers records to share groups (KIP-932). Package coordinator manages their membership.
//
// # On a partition's leader
//
// A [Session] is one member's use of one broker. For each partition that a group reads, the leader keeps a
// share-partition: a queue.Queue in memory. One task per group loads share-partitions, writes their progress, and
// expires locks and sessions. An acknowledgement waits until the progress that includes it is durable.
//
// # On the owner of the state
//
// All progress of a group is in one partition of StateTopic, whose log holds commands and whose
// checkpoint is a store (docs/format/share-state.md). Every load and reset assigns a new state epoch, and a write must
// name the current one. A load with an older leader epoch is refused. So once a new leader has read the progress, no
// earlier leader can change it.
//
// [Queues] keeps a second table in the same log, for package queueing, under the same fencing. Its groups have no
// members, settings or sessions, and its writes are changes instead of whole states.
//
// # Concurrency
//
// One mutex guards all sessions and share-partitions. No other package's lock is taken under it. A group's fetches
// also take turns on its replica.Consumer.
package share
