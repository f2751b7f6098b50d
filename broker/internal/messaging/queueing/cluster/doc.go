// Package cluster is how the queueing packages of one broker reach the rest of the cluster. A [Client] finds the topics
// of queues in the metadata, changes their settings, and appends records. [Call] runs an operation at the leader of a
// partition, and [Wakeups] carries a leader's call back. It knows nothing of leases, consumers or exchanges.
//
// Only this package tests the cluster's feature level. level.go has the table of every [Feature] that is refused below
// its level, and behavior.go has the [Behavior] of each level where an older one does without.
//
// Everything here is safe for concurrent use.
package cluster
