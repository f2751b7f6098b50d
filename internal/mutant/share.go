package mutant

// The mutants of share group delivery.
const (
	ShareAckBeforeDurable ID = "share-ack-before-durable"
	ShareRunsForgotten    ID = "share-runs-forgotten"
)

func shareGroups() []Bug {
	return []Bug{
		{ShareAckBeforeDurable, "broker/internal/share", "rule 29", "an acknowledgement succeeds before it is durable"},
		{ShareRunsForgotten, "broker/internal/share", "KIP-932", "a new leader loads only a share-partition's start offset"},
	}
}
