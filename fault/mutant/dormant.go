package mutant

// The mutants of dormant partitions.
const (
	DormantInTransaction ID = "dormant-in-transaction"
	DormantNeverDue      ID = "dormant-never-due"
	DormantWakesEmpty    ID = "dormant-wakes-empty"
	HeldBatchOvertaken   ID = "held-batch-overtaken"
)

func dormant() []Bug {
	const pkg = "broker/internal/replica"
	return []Bug{
		{DormantInTransaction, "broker/partition", "rule 117", "a partition with an open transaction is left dormant"},
		{DormantWakesEmpty, pkg, "rule 117", "a dormant partition wakes without the state of its producers"},
	}
}

// coveredDormant needs a partition that nobody uses until its records expire, and a seed's clients use all of theirs.
// The second needs a batch that arrives between a partition's opening and the append of its held batches.
func coveredDormant() []Guarded {
	return []Guarded{{
		Bug{DormantNeverDue, "broker/internal/replica", "rule 117", "retention never wakes a dormant partition"},
		"broker/node", "TestADormantPartitionWakesWhenItsOldestRecordExpires",
	}, {
		Bug{HeldBatchOvertaken, "broker/internal/kafka", "rule 117", "a batch overtakes those that waited for a wake"},
		"broker/node", "TestBatchesKeepTheirOrderWhileADormantPartitionWakes",
	}}
}
