package mutant

// The mutants of log compaction.
const (
	TombstoneUnmapped ID = "tombstone-unmapped"
	TombstoneEarly    ID = "tombstone-early"
)

// InCompaction returns the mutants that TestCompactionKeepsTheLatestValueOfEveryKey detects.
func InCompaction() []Bug {
	const dir = "broker/internal/compaction"
	return []Bug{
		{TombstoneUnmapped, dir, "rule 53", "a tombstone expires without having removed the older values of its key"},
		{TombstoneEarly, dir, "rule 53", "a tombstone is removed before delete.retention.ms has passed"},
	}
}
