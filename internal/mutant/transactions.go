package mutant

// The mutants of transactions.
const (
	DecisionForgotten  ID = "decision-forgotten"
	AbortsForgotten    ID = "aborts-forgotten"
	StableBeforeMarker ID = "stable-before-marker"
	EnrollmentSkipped  ID = "enrollment-skipped"
)

func transactions() []Bug {
	return []Bug{
		{DecisionForgotten, "broker/internal/txn", "KIP-98", "a new coordinator aborts the rest of a committing transaction"},
		{AbortsForgotten, "broker/partition", "KIP-98", "the aborted transactions are forgotten when a partition opens"},
		{StableBeforeMarker, "broker/partition", "KIP-98", "the last stable offset advances before the marker is durable"},
		{EnrollmentSkipped, "broker", "KIP-890", "a batch opens a transaction that its coordinator has refused"},
	}
}
