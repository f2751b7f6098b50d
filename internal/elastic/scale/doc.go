// Package scale is the autoscaler: it sizes a fleet of broker instances to the cluster's traffic.
//
// It does not move partitions or delete volumes. The balancer fills new brokers, and a drain empties old ones. It
// persists nothing: a new leader continues from the provider's pools and the cluster's metadata.
//
//	Planner  one leadership's decisions, without I/O: load, pools and node ids in, a Plan out
//	Scaler   the tasks that feed a Planner and carry out its plans while this controller leads
//
// # Invariants
//
//	S1 Bounded      no plan asks for more than Config.Max instances, except for one that replaces an on-demand instance
//	                or one in another zone, or recovers the WALs of a cluster or zone without a live broker
//	S2 DrainFirst   an instance is terminated only if its broker has drained and is empty, or is not live and has no
//	                WAL to recover
//	S3 KnownLoad    no broker is drained while the load is unknown, a failover is in progress or uploads are stalled
//	S4 KeepsBroker  no drain takes the last available broker, a broker with pins or offline partitions, or the fleet
//	                below Config.Min
//	S5 OneTerm      a plan is carried out only by the leader of the term in which it was made
//
// Concurrency: a Planner belongs to one task. A Scaler is safe for concurrent use.
package scale
