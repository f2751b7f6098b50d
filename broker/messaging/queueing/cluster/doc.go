// Package cluster is how the queueing packages of one broker reach the rest of the cluster. A [Client] finds the topics
// of queues in the metadata, changes their settings, and appends records. [Call] runs an operation at the leader of a
// partition, and [Wakeups] carries a leader's call back. It knows nothing of leases, consumers or exchanges.
//
// Everything here is safe for concurrent use.
package cluster
