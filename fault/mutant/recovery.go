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

	RestoreAlwaysJumps       ID = "restore-always-jumps"
	RestoreNeverJumps        ID = "restore-never-jumps"
	RestoreMissesUploads     ID = "restore-misses-uploads"
	RestoreTrustsMoved       ID = "restore-trusts-moved"
	RestoreStopsAtGap        ID = "restore-stops-at-gap"
	RestoreTrustsSilence     ID = "restore-trusts-silence"
	RestoreCommitsOpen       ID = "restore-commits-open"
	RestoreHidesPartial      ID = "restore-hides-partial"
	RestoreLeavesRecordsOpen ID = "restore-leaves-records-open"
	RestoreLeavesOffsetsOpen ID = "restore-leaves-offsets-open"
	GapNotBridged            ID = "gap-not-bridged"
)

func recovery() []Bug {
	const rule, txnRestore = "recovery.md", "broker/internal/txncoord/txnrestore"
	return []Bug{
		{RestoreTrimsLog, "controller/metadata", rule, "a crash restore sets the log start offset past the records"},
		{RestoreLosesOffsets, "controller/metadata", rule,
			"a restore ignores group offsets that were uploaded after the snapshot"},
		{RestoreReusesProducers, "controller/metadata", rule, "a restore continues with the last producer id that it knows"},
		{RestoreDropsTxnLog, "controller/metadata", rule, "a restore leaves out the transaction coordinator's topic"},
		{RestoreSkipsObjectWAL, "broker/objects/restore", rule, "a restore ignores the records of an object WAL"},
		{RestoreDropsChildren, "broker/objects/restore", rule, "a restore drops what is left below an incomplete manifest"},
		{RestoreIgnoresMergeCopy, "controller/metadata", rule,
			"a restore does not replace a deleted object by its merged copy"},
		{RestoreAlwaysJumps, "broker/objects/restore", rule, "a restore skips offsets although the object WAL is whole"},
		{RestoreNeverJumps, "broker/objects/restore", rule, "a restore takes every WAL for whole"},
		{RestoreMissesUploads, "broker/objects/restore", rule, "a restore overlooks lost uploads, overtaken or last"},
		{RestoreStopsAtGap, "controller/metadata", rule,
			"a restore gives up the records of an object WAL after lost uploads"},
		{RestoreTrustsSilence, "broker/node", rule, "a restore takes a cluster that answers no ping for stopped"},
		{RestoreCommitsOpen, txnRestore, rule, "a restore commits a transaction without a decision"},
		{RestoreHidesPartial, txnRestore, rule, "a restore does not list partial transactions"},
		{RestoreLeavesRecordsOpen, txnRestore, rule, "a restore writes no markers to record partitions"},
		{RestoreLeavesOffsetsOpen, txnRestore, rule, "a restore writes no markers to the offsets topic"},
		{GapNotBridged, "broker/internal/replica", rule, "a fetch returns nothing if only a gap follows"},
	}
}

func coveredRestores() []Guarded {
	return []Guarded{{
		Bug{RestoreTrustsMoved, "broker/objects/restore", "rule 51", "a moved partition's upload vouches for older records"},
		"broker/node", "TestRestoreReusesNoOffsetIfOnlyAMovedPartitionsUploadIsLeft",
	}}
}
