package mutant

// The mutants of dormant partitions.
const (
	DormantInTransaction ID = "dormant-in-transaction"
	DormantNeverDue      ID = "dormant-never-due"
	DormantWakesEmpty    ID = "dormant-wakes-empty"
)

func dormant() []Bug {
	const pkg = "broker/internal/replica"
	return []Bug{
		{DormantInTransaction, "broker/partition", "rule 117", "a partition with an open transaction is left dormant"},
		{DormantNeverDue, pkg, "rule 117", "neither retention nor compaction wakes a dormant partition"},
		{DormantWakesEmpty, pkg, "rule 117", "a dormant partition wakes without the state of its producers"},
	}
}
