package mutant

// The mutants that leave a client waiting, or act on a request that has gone stale.
const (
	MQTTShedNotWoken      ID = "mqtt-shed-not-woken"
	MQTTWillOvertaken     ID = "mqtt-will-overtaken"
	GroupStaysAssigning   ID = "group-stays-assigning"
	QueueMoveForgotten    ID = "queue-move-forgotten"
	QueueLeaseRevived     ID = "queue-lease-revived"
	SQSAttemptChecksLast  ID = "sqs-attempt-checks-last"
	QueueWaiterNotWoken   ID = "queue-waiter-not-woken"
	QueueIdleLeaseStays   ID = "queue-idle-lease-stays"
	QueueKeysPartlyLoaded ID = "queue-keys-partly-loaded"
	PipelineNotResumed    ID = "pipeline-not-resumed"
)

// The mutants that do without a cause what a fault would excuse.
const (
	LeaderDisowns       ID = "leader-disowns"
	ProducerFencedEarly ID = "producer-fenced-early"
	MemberEvictedEarly  ID = "member-evicted-early"
	MQTTDeliversTwice   ID = "mqtt-delivers-twice"
)

func stalls() []Bug {
	return []Bug{
		{MQTTShedNotWoken, "broker/messaging/mqtt",
			"rule 73", "an acknowledgement does not resume a slow subscriber"},
		{MQTTWillOvertaken, "broker/messaging/mqtt", "rule 74", "CONNACK does not wait for the previous will"},
		{GroupStaysAssigning, "broker/internal/groupcoord/group", "Kafka groups",
			"a rebalance during a stored assignment blocks all later ones"},
		{QueueLeaseRevived, inQueue, "rule 78", "a lease that has ended can be extended"},
		{SQSAttemptChecksLast, "broker/messaging/sqs", "rule 78", "a repeated receive returns a deleted message"},
		{QueueWaiterNotWoken, inQueueing, "rule 77", "a long poll ends only at its timeout"},
		{QueueIdleLeaseStays, inLeader, "rule 77", "a lease ends only with the queue's next write"},
		{QueueKeysPartlyLoaded, inQueue, "rule 77", "a new leader blocks only the first FIFO group of a leased batch"},
		{LeaderDisowns, "broker/internal/kafka", "Kafka errors", "a leader refuses some produces with NOT_LEADER"},
		{ProducerFencedEarly, "broker/internal/txncoord/txn", "Kafka errors", "some commits are refused before any timeout"},
		{MemberEvictedEarly, "broker/internal/groupcoord/group", "Kafka groups",
			"a member that keeps its heartbeats is told that it is unknown"},
		{MQTTDeliversTwice, "broker/messaging/mqtt", "rule 73", "a connection gets every message of QoS 0 twice"},
	}
}
