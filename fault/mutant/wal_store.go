package mutant

// RecoveryReadsDataStore is the mutant of the separate WAL store.
const RecoveryReadsDataStore ID = "recovery-reads-data-store"

func walStore() []Bug {
	return []Bug{
		{RecoveryReadsDataStore, "broker", "rule 48", "a WAL in a separate store is recovered from the data store"},
	}
}

// OldWALExcusesStore needs a store that cannot fence, which no seed has.
const OldWALExcusesStore ID = "old-wal-excuses-store"

func coveredWALStore() []Guarded {
	return []Guarded{{
		Bug{OldWALExcusesStore, "broker/node", "rule 106", "a released WAL lets a new one into a store that cannot fence"},
		"broker/node", "TestTheWALCannotReturnToAStoreThatCannotFence",
	}}
}
