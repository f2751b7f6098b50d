package mutant

// The mutants of log compaction, retention and merging.
const (
	TombstoneUnmapped        ID = "tombstone-unmapped"
	TombstoneEarly           ID = "tombstone-early"
	TombstonesExpireTogether ID = "tombstones-expire-together"
	AbortedSupersedes        ID = "aborted-supersedes"
	CompactionNeverDue       ID = "compaction-never-due"
	StepDropsSegmentStart    ID = "step-drops-segment-start"
	ReplacedRecordsServed    ID = "replaced-records-served"
	RetentionTooEager        ID = "retention-too-eager"
	RetentionNeverDue        ID = "retention-never-due"
	RetentionTearsTxn        ID = "retention-tears-txn"
	TrimUnderOldLimit        ID = "trim-under-old-limit"
	RetentionStartsOver      ID = "retention-starts-over"
	CompactionStartsOver     ID = "compaction-starts-over"
	LifetimeIgnored          ID = "lifetime-ignored"
	LifetimeCutShort         ID = "lifetime-cut-short"
	MergeTrimsLive           ID = "merge-trims-live"
)

func compaction() []Bug {
	const cleaner, retention = "broker/internal/replica/compaction", "broker/internal/replica/retention"
	return []Bug{
		{TombstoneUnmapped, cleaner, "rule 53", "a tombstone expires without having removed the older values of its key"},
		{TombstoneEarly, cleaner, "rule 53", "a tombstone is removed before delete.retention.ms has passed"},
		{TombstonesExpireTogether, cleaner, "rule 53", "young tombstones expire with the oldest"},
		{AbortedSupersedes, cleaner, "rule 53", "an aborted record removes the committed value of its key"},
		{CompactionNeverDue, cleaner, "progress", "segment.ms never starts a compaction"},
		{StepDropsSegmentStart, cleaner, "rule 52", "a step replaces a whole segment by the part after its first change"},
		{ReplacedRecordsServed, "wal/stream", "rule 52", "a read goes on in a block after the end of its reference"},
		{RetentionTooEager, retention, "rule 36", "scheduled expiries ignore retention.ms"},
		{RetentionNeverDue, retention, "progress", "retention.bytes is never checked"},
		{RetentionTearsTxn, retention, "rule 36", "retention.ms deletes a transaction before consumers can read it"},
		{TrimUnderOldLimit, "controller/metadata", "rule 36", "a trim that was decided under replaced limits is applied"},
		{RetentionStartsOver, retention, "progress", "a new limit makes retention forget how long records have waited"},
		{CompactionStartsOver, cleaner, "progress", "any new setting of compaction ends the cleaning in progress"},
		{LifetimeCutShort, cleaner, "rule 53", "a retained message that has not expired loses its payload"},
		{LifetimeIgnored, cleaner, "progress", "an expired retained message starts no compaction"},
		{MergeTrimsLive, "broker/objects/merge", "rule 43", "a merge drops the batch at the log start offset"},
	}
}
