package mutant

// The mutants of the expiry and the checkpoints of producer state.
const (
	ProducerExpiresEarly    ID = "producer-expires-early"
	IdleProducersStay       ID = "idle-producers-stay"
	SharedProducerUncopied  ID = "shared-producer-uncopied"
	PackedProducerForgotten ID = "packed-producer-forgotten"
	OwnerTakesPool          ID = "owner-takes-pool"
)

func producerState() []Bug {
	return []Bug{
		{ProducerExpiresEarly, "broker/partition", "rule 64", "a sweep drops producers whatever their age"},
		{IdleProducersStay, "broker", "rule 64", "a partition whose producers are too young is not swept again"},
		{SharedProducerUncopied, "broker/partition", "rule 65", "a checkpoint loses what a producer wrote before it"},
		{PackedProducerForgotten, "broker/partition", "rule 64", "the retry of a packed producer is appended again"},
		{OwnerTakesPool, "broker/internal/clientmem", "rule 85", "one client or topic may fill the memory of all"},
	}
}
