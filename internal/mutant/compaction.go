package mutant

// The mutants of log compaction.
const (
	TombstoneUnmapped ID = "tombstone-unmapped"
	TombstoneEarly    ID = "tombstone-early"
)

func compaction() []Bug {
	const dir = "broker/internal/compaction"
	return []Bug{
		{TombstoneUnmapped, dir, "rule 53", "a tombstone expires without having removed the older values of its key"},
		{TombstoneEarly, dir, "rule 53", "a tombstone is removed before delete.retention.ms has passed"},
	}
}
