package mutant

// The mutants of the object WAL's pipelined commits.
const (
	PutCoversEarlier ID = "put-covers-earlier"
)

func objectCommits() []Bug {
	return []Bug{
		{PutCoversEarlier, "wal/objectwal", "rule 19", "a stored WAL object counts for the earlier ones still in flight"},
	}
}
