package mutant

// The mutants of streams groups.
const (
	TaskRevocationUnconfirmed ID = "task-revocation-unconfirmed"
	TaskEpochIgnored          ID = "task-epoch-ignored"
)

func streamsGroups() []Bug {
	const where = "broker/internal/streamsgroup"
	return []Bug{
		{TaskRevocationUnconfirmed, where, "rule 68", "a task is reassigned before its owner has released it"},
		{TaskEpochIgnored, where, "rule 68", "a streams member commits with an epoch from before it had the task"},
	}
}
