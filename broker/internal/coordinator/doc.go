// Package coordinator runs an I/O-free state machine on each partition of an internal topic. A coordinator reserves its
// topic with replica.Topics.Reserve, and package replica opens, moves and closes the partitions.
//
// [Router] finds the partition that holds a key. [Runtime] gives a partition one mutex and one task, appends its
// records and fires its timers. [Shadow] builds its checkpoints, and [Memory] is the heap that all coordinators share.
package coordinator
