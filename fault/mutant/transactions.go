package mutant

// The mutants of transactions.
const (
	DecisionForgotten   ID = "decision-forgotten"
	EarlierAbortOmitted ID = "earlier-abort-omitted"
	StableBeforeMarker  ID = "stable-before-marker"
	EnrollmentSkipped   ID = "enrollment-skipped"
)

func transactions() []Bug {
	return []Bug{
		{DecisionForgotten, "broker", "KIP-98", "a new coordinator aborts the rest of a committing transaction"},
		{EarlierAbortOmitted, "broker/partition", "KIP-98", "a fetch omits an aborted transaction that began before it"},
		{StableBeforeMarker, "broker/partition", "KIP-98", "the last stable offset advances before the marker is durable"},
		{EnrollmentSkipped, "broker", "KIP-890", "a batch opens a transaction that its coordinator has refused"},
	}
}
