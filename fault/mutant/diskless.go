package mutant

// The mutants of the diskless server.
const (
	JournalAfterApply     ID = "journal-after-apply"
	JournalIgnoresRival   ID = "journal-ignores-rival"
	JournalIgnoresPruning ID = "journal-ignores-pruning"
	JournalPrunesAhead    ID = "journal-prunes-ahead"
)

func diskless() []Bug {
	const dir, rule = "controller/journal", "rule 63"
	return []Bug{
		{JournalAfterApply, "controller", rule, "metadata is applied before it is in the journal"},
		{JournalIgnoresRival, dir, rule, "a record counts as stored although another server has its key"},
		{JournalIgnoresPruning, dir, rule, "a record counts as stored although its key was used and pruned before"},
		{JournalPrunesAhead, dir, rule, "records after the newest snapshot are deleted"},
	}
}
