package mutant

// The mutants of restore.
const (
	RestoreTrimsLog         ID = "restore-trims-log"
	RestoreLosesOffsets     ID = "restore-loses-offsets"
	RestoreReusesProducers  ID = "restore-reuses-producers"
	RestoreDropsTxnLog      ID = "restore-drops-txn-log"
	RestoreSkipsObjectWAL   ID = "restore-skips-object-wal"
	RestoreDropsChildren    ID = "restore-drops-children"
	RestoreIgnoresMergeCopy ID = "restore-ignores-merge-copy"
)

func recovery() []Bug {
	const rule = "restore.md"
	return []Bug{
		{RestoreTrimsLog, "metadata", rule, "a crash restore sets the log start offset past the records"},
		{RestoreLosesOffsets, "metadata", rule, "a restore ignores group offsets that were uploaded after the snapshot"},
		{RestoreReusesProducers, "metadata", rule, "a restore continues with the last producer id that it knows"},
		{RestoreDropsTxnLog, "metadata", rule, "a restore leaves out the transaction coordinator's topic"},
		{RestoreSkipsObjectWAL, "internal/restore", rule, "a restore ignores the records of an object WAL"},
		{RestoreDropsChildren, "internal/restore", rule, "a restore drops what is left below an incomplete manifest"},
		{RestoreIgnoresMergeCopy, "metadata", rule, "a restore does not replace a deleted object by its merged copy"},
	}
}
