package mutant

// The mutants of AMQP.
const (
	AMQPConfirmsFirstCopy ID = "amqp-confirms-first-copy"
	AMQPCloseAccepts      ID = "amqp-close-accepts"
	AMQPMultipleTakesAll  ID = "amqp-multiple-takes-all"
	AMQPOrphanKept        ID = "amqp-orphan-kept"
	AMQPBindingsStale     ID = "amqp-bindings-stale"
)

func amqp() []Bug {
	const inAMQP = "broker/internal/amqp"
	return []Bug{
		{AMQPConfirmsFirstCopy, inQueueing, "rule 82", "a message is confirmed when its first copy is durable"},
		{AMQPCloseAccepts, inAMQP, "rule 87", "a channel that closes accepts its unacknowledged messages"},
		{AMQPMultipleTakesAll, inAMQP, "rule 87", "a multiple acknowledgement also takes the later deliveries"},
		{AMQPOrphanKept, inQueueing, "rule 88", "an exclusive queue outlives its owner's broker"},
		{AMQPBindingsStale, inQueueing, "rule 82", "a broker routes by the bindings that it saw first"},
	}
}
