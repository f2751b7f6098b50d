package mutant

// The mutants of fetch sessions, short-lived producers and added partitions.
const (
	SessionOmitsWatermark ID = "session-omits-watermark"
	SessionOmitsRecords   ID = "session-omits-records"
	SessionKeepsForgotten ID = "session-keeps-forgotten"
	SessionEpochReused    ID = "session-epoch-reused"
	SessionNotRotated     ID = "session-not-rotated"
	IdleProducersDropped  ID = "idle-producers-dropped"
	SequenceGapAccepted   ID = "sequence-gap-accepted"
	AddedPartitionsClosed ID = "added-partitions-closed"
	ProducerBlockRepeated ID = "producer-block-repeated"
	GrowthAddsUp          ID = "growth-adds-up"
)

func clients() []Bug {
	return []Bug{
		{SessionOmitsWatermark, "broker", "KIP-227", "a session omits a partition with a new high watermark and no records"},
		{SessionOmitsRecords, "broker", "KIP-227", "a session omits the records of a partition with unchanged watermarks"},
		{SessionKeepsForgotten, "broker", "KIP-227", "a session goes on serving a forgotten partition"},
		{SessionEpochReused, "broker", "KIP-227", "a session accepts an epoch that was already used"},
		{SessionNotRotated, "broker", "KIP-227", "a session always serves its partitions in the same order"},
		{IdleProducersDropped, "broker/partition", "#16", "a partition opens with only its 32 newest producers"},
		{SequenceGapAccepted, "broker/partition", "KIP-98", "a batch that skips a sequence number is appended"},
		{AddedPartitionsClosed, "broker", "KIP-195", "partitions added to a topic are not opened until a restart"},
		{ProducerBlockRepeated, "controller/metadata", "KIP-98",
			"a broker is granted its previous block of producer ids again"},
		{GrowthAddsUp, "controller/metadata", "KIP-195", "two overlapping requests each add all of their partitions"},
	}
}
