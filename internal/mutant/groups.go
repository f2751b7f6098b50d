package mutant

// The mutants of consumer groups.
const (
	RevocationUnconfirmed ID = "revocation-unconfirmed"
	AssignmentNotDurable  ID = "assignment-not-durable"
)

func consumerGroups() []Bug {
	return []Bug{
		{RevocationUnconfirmed, "broker/group", "KIP-848", "a partition is reassigned before its owner has released it"},
		{AssignmentNotDurable, "broker/group", "rule 29", "a member is told its assignment before that is durable"},
	}
}
