package mutant

// The mutants of hedged PUTs and of the evidence for a WAL's end.
const (
	HedgeFailureIsStored ID = "hedge-failure-is-stored"
	HintBeforeSync       ID = "hint-before-sync"
	RingHintSkipped      ID = "ring-hint-skipped"
	ObjectHintSkipped    ID = "object-hint-skipped"
)

func walTail() []Bug {
	return []Bug{
		{HedgeFailureIsStored, "objectstore/hedge", "rule 19", "a hedge that the store rejected counts as stored"},
		{HintBeforeSync, "wal", "rule 56", "the hint covers a frame before that is synced"},
		{RingHintSkipped, "wal", "rule 56", "a frame is acknowledged without a hint"},
		{ObjectHintSkipped, "wal/objectwal", "rule 56", "a WAL object is acknowledged without a hint or a report"},
	}
}
