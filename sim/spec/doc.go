// Package spec says what weir may answer, given what its clients were told. It is the specification that judges every
// seed of the simulator and every history of a real cluster. It imports nothing of weir, and has no exception for any
// fault that weir promises to survive.
//
// Read the files in this order:
//
//	log.go          a partition is one sequence of records, and every answer is a part of it
//	partition.go    the ends of that sequence only rise, and no answer is older than its request
//	offset.go       a committed offset is the latest commit
//	transaction.go  a transaction is visible whole, and only after its commit was requested
//	producer.go     a transaction coordinator knows every producer epoch that was granted
//	moment.go       a backup shows all partitions as of one instant
//	metadata.go     a linearizable read of the metadata has every command that any node had applied
//
// Each rule is a method that takes one answer, and returns the [Violation] of a promise or nil. Two callers feed the
// rules. Package check replays a finished history through them. The simulator also asks them at each acknowledgement
// about what every broker would answer at that instant, so a stale answer fails a seed even if no client asked for it.
// A broker that would have to confirm its ownership first, such as one that was fenced within its lease, is really
// asked.
//
// There is no rule here for compaction, for the order of a producer's sequences, or for which member of a group owns a
// partition. Package check has checkers of its own for those.
//
// There are two exceptions, and each names its extent. After a fault has destroyed the only copy of some records,
// [Log.Damaged] lists their offsets, and [Offset.Lose] names the commits. And a broker whose clock has prolonged its
// lease past its fencing serves fetches and descriptions that are as old as that fencing, so their caller passes that
// time as the time of the request.
//
// Nothing here reads a clock or is safe for concurrent use.
package spec
