package mutant

// The mutants that leave a client waiting, or act on a request that has gone stale.
const (
	MQTTShedNotWoken     ID = "mqtt-shed-not-woken"
	MQTTWillOvertaken    ID = "mqtt-will-overtaken"
	GroupStaysAssigning  ID = "group-stays-assigning"
	QueueLeaseRevived    ID = "queue-lease-revived"
	SQSAttemptChecksLast ID = "sqs-attempt-checks-last"
	QueueWaiterNotWoken  ID = "queue-waiter-not-woken"
)

func stalls() []Bug {
	return []Bug{
		{MQTTShedNotWoken, "broker/internal/mqtt", "rule 73", "an acknowledgement does not resume a slow subscriber"},
		{MQTTWillOvertaken, "broker/internal/mqtt", "rule 74", "CONNACK does not wait for the previous will"},
		{GroupStaysAssigning, "broker/group", "Kafka groups", "a rebalance during a stored assignment blocks all later ones"},
		{QueueLeaseRevived, inQueue, "rule 78", "a lease that has ended can be extended"},
		{SQSAttemptChecksLast, "broker/internal/sqs", "rule 78", "a repeated receive returns a deleted message"},
		{QueueWaiterNotWoken, inQueueing, "rule 77", "a long poll ends only at its timeout"},
	}
}
