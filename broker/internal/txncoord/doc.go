// Package txncoord runs the transaction coordinator of package txn on the partitions of the transaction log, enrolls
// partitions with coordinators on any broker, and delivers markers to participants on any broker.
//
// Any task may call [Coordinator]. Each partition of the log has one mutex and one task; one more task routes markers,
// and short-lived tasks send them. Lock order: a partition's mutex, then the marker sender's.
package txncoord
