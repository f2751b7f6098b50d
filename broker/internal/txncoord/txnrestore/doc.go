// Package txnrestore ends the transactions of a cluster that is being restored (rule 61).
//
// [End] reads the transaction log and the state of every partition, decides each open transaction, and stores the
// markers and the coordinators' records in new objects. The decisions, in plan.go, do no I/O.
//
// Brokers upload at different times, so each log may end at another moment. An open transaction is committed only if
// it is certain which of its producer's transactions it is, and that this one had committed.
//
// # Outcomes
//
// A transaction is committed if its commit is in the transaction log, or in a marker on any partition. The exception
// is one that is visible nowhere yet and has lost all that it wrote to one partition: it is aborted, which keeps it
// atomic. Every other transaction is aborted too.
//
// If lost uploads may have held a transaction's abort, and an object WAL has a later commit of the same producer, that
// marker would commit both transactions. The restore then ends the partition before the marker, or before the
// producer's first batch of a later epoch, and warns.
//
// A standalone server uploads all partitions together, and whole object WALs lose nothing, so their transactions stay
// atomic. The restore logs a list of the transactions that may be partial. It does so before it stores its result,
// because a repeated restore cannot compute the list again. If a partition has a gap before its checkpoint or its
// last record, the list has every producer that has ended a transaction in that partition. If the transaction log has
// such a gap, and the logs did not all end at one moment, the list has every producer that has ended any transaction.
// A gap from an earlier restore or accepted loss counts too, until retention passes it.
package txnrestore
