package mutant

// The mutants in which a caller ignores that an internal call has failed, or may have.
const (
	MQTTOutboxFailureIgnored ID = "mqtt-outbox-failure-ignored"
	QueueMoveFailureIgnored  ID = "queue-move-failure-ignored"
	AMQPUnknownCopyConfirmed ID = "amqp-unknown-copy-confirmed"
)

func internalCalls() []Bug {
	return []Bug{
		{MQTTOutboxFailureIgnored, inMQTT, "rule 74", "a will or QoS 2 message leaves the outbox although its append failed"},
		{QueueMoveFailureIgnored, inLeader, "rule 79", "a dead or delayed message is finished although its copy failed"},
		{AMQPUnknownCopyConfirmed, inExchange, "rule 82", "a message is confirmed although a copy's outcome is unknown"},
	}
}
