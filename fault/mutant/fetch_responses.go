package mutant

// The mutants of what fetches show of compacted logs and aborted transactions.
const (
	EmptyBatchServed ID = "empty-batch-served"
	AbortUnlisted    ID = "abort-unlisted"
)

func fetchResponses() []Bug {
	const replica = "broker/internal/replica"
	return []Bug{
		{EmptyBatchServed, replica, "rule 67", "consumers get the empty batch that ends a compacted range"},
		{AbortUnlisted, replica, "rule 67", "a fetch lists an aborted transaction only if it returns records of it"},
	}
}
