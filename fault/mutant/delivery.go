package mutant

// The mutants of held messages, of the choice of the next message, and of pipelining.
const (
	HoldsForgotten        ID = "holds-forgotten"
	HoldsReturnLast       ID = "holds-return-last"
	HoldsCrashUnflagged   ID = "holds-crash-unflagged"
	HoldsOutliveBroker    ID = "holds-outlive-broker"
	HoldsAcksNotRepeated  ID = "holds-acks-not-repeated"
	HoldersNotCalled      ID = "holders-not-called"
	FirstConsumerTakesAll ID = "first-consumer-takes-all"
	QueueRetriesStarve    ID = "queue-retries-starve"
	ForwardFirstOvertaken ID = "forward-first-overtaken"
	PrioritiesIgnored     ID = "priorities-ignored"
	LengthDropsTooMany    ID = "length-drops-too-many"
	AdmissionsForgotten   ID = "admissions-forgotten"
	ArrivalsUnreserved    ID = "arrivals-unreserved"
	SettlementsUnordered  ID = "settlements-unordered"
	StandbyServed         ID = "standby-served"
)

func delivery() []Bug {
	return []Bug{
		{HoldsForgotten, inQueue, "rule 92", "a new leader forgets which messages channels hold"},
		{HoldsReturnLast, inQueue, "rule 92", "after a crash, the first message comes back behind the others"},
		{HoldsCrashUnflagged, inQueue, "rule 92", "the messages of a crashed broker come back as new"},
		{HoldsOutliveBroker, inLeader, "rule 92", "a leader waits for the report of a broker epoch that has ended"},
		{HoldersNotCalled, inQueue, "rule 93", "idle consumers do not learn of new messages"},
		{FirstConsumerTakesAll, inConsumer, "rule 93", "one consumer of a broker gets a whole burst"},
		{QueueRetriesStarve, inQueue, "rule 94", "an SQS message that keeps failing always comes first"},
		{PrioritiesIgnored, inQueue, "rule 104", "a priority queue delivers in log order"},
		{LengthDropsTooMany, inQueue, "rule 104", "a full queue drops a message that fits"},
		{AdmissionsForgotten, inQueue, "rule 104", "messages on their way do not count toward a length limit"},
		{ArrivalsUnreserved, inQueue, "rule 104", "a message with a TTL of 0 misses a waiting consumer"},
		{SettlementsUnordered, inQueue, "rule 104", "requeued messages and dead letters go in log order"},
		{StandbyServed, inConsumer, "rule 105", "a queue with a single active consumer serves all"},
	}
}

func coveredDelivery() []Guarded {
	return []Guarded{
		{Bug{HoldsAcksNotRepeated, inQueue, "rule 91", "a report leaves out the acknowledgements that are not stored"},
			"broker/messaging/queueing", "TestHoldsAndAcknowledgementsOutliveTheirLeader"},
		{Bug{QueueMoveForgotten, inQueue, "rule 79", "a new leader accepts the receipts of a message whose move had begun"},
			"broker/messaging/queueing", "TestANewLeaderRefusesTheReceiptOfAMessageWhoseMoveHadBegun"},
		{Bug{ForwardFirstOvertaken, inForward, "rule 70", "a producer's second batch may overtake its first"},
			"broker", "TestAProducersFirstBatchIsNotOvertaken"},
	}
}
