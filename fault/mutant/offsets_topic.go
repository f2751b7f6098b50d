package mutant

// The mutants of consuming __consumer_offsets.
const (
	OffsetsLogStartsEmpty   ID = "offsets-log-starts-empty"
	OffsetsLogReusesOffsets ID = "offsets-log-reuses-offsets"
	OffsetsLogKeepsDeleted  ID = "offsets-log-keeps-deleted"
)

func offsetsTopic() []Bug {
	const pkg, rule = "broker/internal/groupcoord/offsetlog", "ADR 0007"
	return []Bug{
		{OffsetsLogStartsEmpty, pkg, rule, "consumers of __consumer_offsets miss the commits of earlier leader epochs"},
		{OffsetsLogReusesOffsets, pkg, rule, "__consumer_offsets restarts at offset 0 in each leader epoch"},
		{OffsetsLogKeepsDeleted, pkg, rule, "the offsets of a deleted group get no tombstones"},
	}
}
