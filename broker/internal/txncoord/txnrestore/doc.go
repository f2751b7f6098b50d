// Package txnrestore ends the transactions of a cluster that is being restored (rule 61).
//
// [End] reads the transaction log and the state of every partition, decides each open transaction, and stores the
// markers and the coordinators' records in new objects. The decisions, in plan.go, do no I/O.
//
// Brokers upload at different times, so each log may end at another moment. An open transaction is committed only if
// it is certain which of its producer's transactions it is, and that this one had committed.
package txnrestore
