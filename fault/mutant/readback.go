package mutant

// LoadNotAwaited is the mutant of reading an object WAL back.
const LoadNotAwaited ID = "load-not-awaited"

func readBack() []Bug {
	return []Bug{
		{LoadNotAwaited, "wal/objectwal", "rule 32", "an upload takes a cached WAL object that is still loading"},
	}
}
