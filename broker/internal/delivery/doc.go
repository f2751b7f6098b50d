// Package delivery stores how far share groups and queues have come in their partitions. It delivers nothing itself:
// packages share and queueing do, on a partition's leader, with the state machines of package queue.
//
// All progress of a group is in one partition of StateTopic. The leader of that partition is called the owner of the
// state. The partition's log holds commands, and its checkpoint is a snapshot of the resulting store
// (docs/internals/format/share-state.md). Every load and reset assigns a new state epoch, and a write must name the
// current one. A load with an older leader epoch is refused. So once a new leader has read the progress, no earlier
// leader can change it.
//
// Share groups send a [Command], and answer the owner's questions through [ShareGroups]. [Queues] keeps a second table
// in the same log, under the same fencing. Its groups have no members, settings or sessions, and its writes are
// changes instead of whole states.
//
// Any task may call a [Service], on any broker. The mutex of its coordinator.Runtime guards each partition's store.
package delivery
