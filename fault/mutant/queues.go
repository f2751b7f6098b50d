package mutant

// The mutants of queues, and of forwarding to a partition's leader.
const (
	ForwardRetryResequenced ID = "forward-retry-resequenced"
	ForwardEpochKept        ID = "forward-epoch-kept"
	ForwardBatchRefused     ID = "forward-batch-refused"
	ForwardUnknownIsFailure ID = "forward-unknown-is-failure"
	ForwardPollsShareCalls  ID = "forward-polls-share-calls"

	QueueFanOutEarly        ID = "queue-fan-out-early"
	QueueLeaseUnstored      ID = "queue-lease-unstored"
	QueueReplyBeforeDurable ID = "queue-reply-before-durable"
	QueueStaleReceipt       ID = "queue-stale-receipt"
	QueueDiscardsAtCount    ID = "queue-discards-at-count"
	QueueAcceptsBeforeMove  ID = "queue-accepts-before-move"
	QueueStartsAtLatest     ID = "queue-starts-at-latest"
	QueueInheritsRetention  ID = "queue-inherits-retention"
	QueueTrimsKafkaTopic    ID = "queue-trims-kafka-topic"
	QueueTrimsLeased        ID = "queue-trims-leased"
	QueueBindingsStale      ID = "queue-bindings-stale"
	QueueReceiptOfAnyTopic  ID = "queue-receipt-of-any-topic"
	QueueKeyUnblocked       ID = "queue-key-unblocked"
	QueueDedupForgotten     ID = "queue-dedup-forgotten"
	QueueDelayShort         ID = "queue-delay-short"
	QueueAlteredByKafka     ID = "queue-altered-by-kafka"
	QueueTargetUnchecked    ID = "queue-target-unchecked"
	QueueKeepsLostTail      ID = "queue-keeps-lost-tail"
	QueueMovesTwice         ID = "queue-moves-twice"
	RedriveAcceptsUncopied  ID = "redrive-accepts-uncopied"
	MoveTaskSkipsHidden     ID = "move-task-skips-hidden"
	MoveTaskCopiesTwice     ID = "move-task-copies-twice"
	RedriveTakesLastLease   ID = "redrive-takes-last-lease"
	ForwardReadsAborted     ID = "forward-reads-aborted"
)

const (
	inForward  = "broker/internal/forward"
	inQueue    = "broker/internal/delivery/queue"
	inQueueing = "broker/messaging/queueing"
	inConsumer = inQueueing + "/consumer"
	inExchange = inQueueing + "/exchange"
	inLeader   = inQueueing + "/leader"
	inQueueDef = inQueueing + "/queuedef"
)

func queues() []Bug {
	return []Bug{
		{ForwardBatchRefused, inForward, "rule 70", "an oversized record fails the others of its batch"},
		{QueueFanOutEarly, inExchange, "rule 82", "a publication is confirmed when its first copy is durable"},
		{QueueLeaseUnstored, inQueue, "rule 77", "a new leader finds every lease ended"},
		{QueueReplyBeforeDurable, inLeader, "rule 77", "a lease or a deletion is confirmed before it is durable"},
		{QueueStaleReceipt, inQueue, "rule 78", "the receipt of an earlier delivery changes a lease"},
		{QueueDiscardsAtCount, inQueue, "rule 78", "a message is dropped after five deliveries"},
		{QueueAcceptsBeforeMove, inQueue, "rule 79", "a dead letter is finished in its queue before its copy is stored"},
		{QueueStartsAtLatest, inLeader, "rule 81", "a queue without state starts at the end of its log"},
		{QueueTrimsKafkaTopic, inLeader, "rule 81", "the consumed records of a Kafka topic are deleted"},
		{QueueTrimsLeased, inLeader, "rule 81", "a queue deletes records that are delivered and not accepted"},
		{QueueBindingsStale, inExchange, "rule 82", "a broker routes by the bindings of its previous publication"},
		{QueueReceiptOfAnyTopic, inQueueDef, "rule 79", "a receipt works in another queue, or a recreated one"},
		{QueueKeyUnblocked, inQueue, "rule 77", "a FIFO message is delivered while its predecessor is leased"},
		{QueueDedupForgotten, inLeader, "rule 80", "a new leader does not read the deduplication ids"},
		{QueueDelayShort, inQueue, "rule 79", "a delayed message is delivered a second early"},
		{QueueMovesTwice, inLeader, "rule 79", "every dead letter and delayed message is stored twice"},
		{MoveTaskSkipsHidden, inLeader, "rule 79", "a move task completes while a message is hidden"},
		{MoveTaskCopiesTwice, inLeader, "rule 79", "a move task stores every message twice"},
		{RedriveAcceptsUncopied, inLeader, "rule 79", "a redrive finishes a message whose copy was not stored"},
		{ForwardReadsAborted, inForward, "rule 67", "the other protocols deliver aborted records"},
	}
}

// coveredQueues need a lost response between brokers, thousands of clients, a lost tail, or settings that seeds lack.
func coveredQueues() []Guarded {
	return []Guarded{
		{Bug{RedriveTakesLastLease, inLeader, "rule 79", "a redrive uses up the delivery limit of an uncopied message"},
			"broker/messaging/queueing", "TestAnInterruptedRedriveLosesNothing"},
		{Bug{ForwardRetryResequenced, inForward, "rule 70", "a forwarded batch is retried under a new producer epoch"},
			"broker", "TestForwardedRecordsAreStoredOnceAndInOrder"},
		{Bug{ForwardEpochKept, inForward, "rule 70", "the batch after an abandoned one reuses its sequence"},
			"broker", "TestAnAbandonedBatchHidesNoOther"},
		{Bug{ForwardUnknownIsFailure, inForward, "rule 71", "a request that may have run is reported as failed"},
			"broker", "TestAnAbandonedBatchHidesNoOther"},
		{Bug{ForwardPollsShareCalls, inForward, "rule 71", "long polls count against the limit of other calls"},
			"broker", "TestIdleReadersKeepNoAppendWaiting"},
		{Bug{QueueKeepsLostTail, inQueue, "rule 77", "a queue keeps its state of offsets that the log has lost"},
			"broker/messaging/queueing", "TestMessagesAtReusedOffsetsAreDelivered"},
		{Bug{QueueInheritsRetention, "broker/internal/config/topicconfig", "rule 81",
			"the default retention applies to queues"},
			"broker/messaging/queueing", "TestTheDefaultRetentionSparesQueues"},
		{Bug{QueueAlteredByKafka, "broker/internal/config/topicconfig", "rule 81",
			"AlterConfigs replaces a queue's settings"},
			"broker/messaging/queueing", "TestKafkaCannotChangeAQueue"},
		{Bug{QueueTargetUnchecked, "broker/messaging/queueing/bus", "rule 81",
			"a dead-letter queue needs no Write permission"},
			"broker/messaging/queueing", "TestQueueCallsNeedTheirACLs"},
	}
}
