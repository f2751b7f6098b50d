package mutant

// The mutants of share group delivery.
const (
	ShareAckBeforeDurable ID = "share-ack-before-durable"
	ShareRunsForgotten    ID = "share-runs-forgotten"
	ShareHolderUnchecked  ID = "share-holder-unchecked"
	ShareRenewalIgnored   ID = "share-renewal-ignored"
	ShareAddedAtLatest    ID = "share-added-at-latest"
	ShareResetUnnoticed   ID = "share-reset-unnoticed"
	ShareJoinUnmarked     ID = "share-join-unmarked"
)

func shareGroups() []Bug {
	return []Bug{
		{ShareAckBeforeDurable, "broker/internal/share", "rule 29", "an acknowledgement succeeds before it is durable"},
		{ShareRunsForgotten, "broker/internal/delivery", "KIP-932",
			"a new leader loads only a share-partition's start offset"},
		{ShareHolderUnchecked, "broker/internal/delivery/queue", "KIP-932",
			"a member can acknowledge a record that another holds"},
		{ShareRenewalIgnored, "broker/internal/delivery/queue", "KIP-1222",
			"a renewal succeeds and does not extend the lock"},
		{ShareAddedAtLatest, "broker/internal/delivery", "KIP-932",
			"a share group starts at the end of an added partition"},
		{ShareResetUnnoticed, "broker/internal/share", "KIP-932", "a leader delivers from memory after an offset reset"},
		{ShareJoinUnmarked, "broker/internal/share", "rule 66", "a partition added before any fetch starts at its end"},
	}
}
