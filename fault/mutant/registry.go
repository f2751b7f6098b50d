package mutant

import "slices"

// ID names a planted bug.
type ID string

// The planted bugs.
const (
	AckBeforeSync          ID = "ack-before-sync"
	SyncErrorIgnored       ID = "sync-error-ignored"
	TrimBeforeCommit       ID = "trim-before-commit"
	TrimFromTwoViews       ID = "trim-from-two-views"
	EpochBeforeDurable     ID = "epoch-before-durable"
	SealInFlight           ID = "seal-in-flight"
	SealNotFinal           ID = "seal-not-final"
	ProducersStay          ID = "producers-stay"
	StateBeforeEnd         ID = "state-before-end"
	OwedSkipped            ID = "owed-skipped"
	OpenBeforeReplay       ID = "open-before-replay"
	RecoveryStopsEarly     ID = "recovery-stops-early"
	RecoveryAcceptsTorn    ID = "recovery-accepts-torn"
	RecoveryNextOffset     ID = "recovery-next-offset"
	CleanMarkKept          ID = "clean-mark-kept"
	PutTimeoutIsFailure    ID = "put-timeout-is-failure"
	OwnRetryIsFenced       ID = "own-retry-is-fenced"
	DeleteBeforeCommit     ID = "delete-before-commit"
	CommitOutOfOrder       ID = "commit-out-of-order"
	DedupLostAtRestart     ID = "dedup-lost-at-restart"
	DedupEvictsEarly       ID = "dedup-evicts-early"
	FetchPastHighWatermark ID = "fetch-past-high-watermark"
	StaleGeneration        ID = "stale-generation"
	CheckThenAct           ID = "check-then-act"
	StoreErrorFatal        ID = "store-error-fatal"
	RetryWithoutBackoff    ID = "retry-without-backoff"
	CacheKeyCollision      ID = "cache-key-collision"
	ReadSkipsCRC           ID = "read-skips-crc"
	MapRange               ID = "map-range"
	VacuousChecker         ID = "vacuous-checker"
	FenceSkipped           ID = "fence-skipped"
	BirthOutOfOrder        ID = "birth-out-of-order"
	FrameUnchecked         ID = "frame-unchecked"
	ChainIgnored           ID = "chain-ignored"
	AckOutOfOrder          ID = "ack-out-of-order"
	ReuseOnOneSlot         ID = "reuse-on-one-slot"
	WriteAfterError        ID = "write-after-error"
	EvidenceIgnored        ID = "evidence-ignored"
	DamageIsTear           ID = "damage-is-tear"
	UseBeforeSync          ID = "use-before-sync"
	DuplicateEarly         ID = "duplicate-early"
	FailedAppendStaysOpen  ID = "failed-append-stays-open"
	EntryDecidesAnother    ID = "entry-decides-another"
	UploadUndurable        ID = "upload-undurable"
	TrimPastUndischarged   ID = "trim-past-undischarged"
	UnreadStateIsEmpty     ID = "unread-state-is-empty"
	OffsetsOutliveTopic    ID = "offsets-outlive-topic"
	LeaseSkipped           ID = "lease-skipped"
	ParkedUnfenced         ID = "parked-unfenced"
	RecovererWrites        ID = "recoverer-writes"
	ScanBeforeFence        ID = "scan-before-fence"
	RecoveryStale          ID = "recovery-stale"
	SealsOnlyFound         ID = "seals-only-found"
	ReleaseWrongWAL        ID = "release-wrong-wal"
	EndBelowCommitted      ID = "end-below-committed"
	RefusedByZombie        ID = "refused-by-zombie"
	RecoveryNotRenewed     ID = "recovery-not-renewed"
	NoticeIgnored          ID = "notice-ignored"
)

// Bug is one planted bug.
type Bug struct {
	ID      ID
	Package string // where its switch is
	Rule    string // what it breaks: a number of the catalogue of planted bugs ("#1") or a rule of the protocol ("rule 6")
	What    string // one sentence
}

// Known returns the mutants of All, ObjectWAL and Covered.
func Known() []Bug {
	known := append(All(), ObjectWAL()...)
	for _, c := range Covered() {
		known = append(known, c.Bug)
	}
	return known
}

// All returns every planted bug, in the order of the report.
func All() []Bug {
	return append([]Bug{
		{AckBeforeSync, "wal", "#1", "appends are acknowledged before the sync"},
		{SyncErrorIgnored, "wal", "#2", "a sync error is ignored and the data is acknowledged"},
		{TrimBeforeCommit, "wal/stream", "#3", "the WAL is trimmed before the objects are committed"},
		{TrimFromTwoViews, "wal/stream", "#5", "the trim position is computed from two different views of pending uploads"},
		{EpochBeforeDurable, "controller", "#7", "a new broker epoch is used before it is durable"},
		{OpenBeforeReplay, "broker", "#8", "a partition opens before its WAL is replayed"},
		{RecoveryStopsEarly, "wal", "#9", "the scan stops before the last whole frame"},
		{RecoveryAcceptsTorn, "wal", "#9", "the scan accepts a torn frame"},
		{RecoveryNextOffset, "wal/stream", "#10", "recovery returns a next offset that is off by one"},
		{CleanMarkKept, "wal", "#11", "the clean shutdown marker is trusted despite later frames"},
		{OwnRetryIsFenced, "objectstore", "#13", "a conflict with the broker's own retry is attributed to another writer"},
		{DeleteBeforeCommit, "broker/objects/collector", "#14",
			"an object that is stored and not yet committed is deleted as garbage"},
		{CommitOutOfOrder, "wal/stream", "#15", "after a failed put later records are committed before earlier ones"},
		{DedupLostAtRestart, "broker/partition", "#16", "the producers' sequences are forgotten at a restart"},
		{DedupEvictsEarly, "broker/partition", "#16", "only the last batch of a producer is remembered"},
		{FetchPastHighWatermark, "broker", "#17", "records are served before they are durable"},
		{StaleGeneration, "broker/internal/groupcoord/group", "#19", "an offset commit of a stale generation is accepted"},
		{CheckThenAct, "wal", "#20", "the fence is read before the sync and not after it"},
		{StoreErrorFatal, "objectstore", "#21", "a transient store error stops the process"},
		{RetryWithoutBackoff, "objectstore", "#21", "a failed request is retried forever without backoff"},
		{CacheKeyCollision, "wal/stream", "#23", "the cache returns another stream's bytes"},
		{NoticeIgnored, "broker/node", "#25", "a broker ignores its termination notice"},
		{ReadSkipsCRC, "wal/stream", "#24", "checksums are not compared"},
		{MapRange, "broker", "#26", "behavior depends on map iteration order"},
		{VacuousChecker, "sim/workload", "#26", "clients never record responses"},
		{FenceSkipped, "wal", "rule 6", "the fence word is not reread before an acknowledgement"},
		{RecovererWrites, "wal", "rule 8", "a recovering broker appends to the failed broker's WAL"},
		{ScanBeforeFence, "broker", "rule 7", "another broker's WAL is scanned before the fence word is written"},
		{SealsOnlyFound, "broker", "A26", "only the ranges with records in another broker's WAL are closed"},
		{ReleaseWrongWAL, "broker", "rule 9", "the files of this broker's own WAL are removed in place of those released"},
		{EndBelowCommitted, "wal/stream", "rule 32", "a recovered range ends where its log does, although more is committed"},
		{BirthOutOfOrder, "wal", "rule 10", "a WAL is open in metadata before its superblock and its name are synced"},
		{FrameUnchecked, "wal", "rule 11", "a frame is accepted without verifying its block checksums"},
		{ChainIgnored, "wal", "rule 12", "a frame's chain, position and epoch are not checked"},
		{AckOutOfOrder, "wal", "rule 13", "a frame is acknowledged before its predecessor"},
		{ReuseOnOneSlot, "wal", "rule 14", "space is reused when one superblock slot frees it"},
		{ReuseBeforeSync, "wal", "rule 14", "space is reused before a superblock that frees it is synced"},
		{WriteAfterError, "wal", "rule 15", "the WAL continues after a failed write"},
		{EvidenceIgnored, "wal", "rule 16", "a scan that ends below the known durable position counts as complete"},
		{DamageIsTear, "wal", "rule 17", "a corrupt frame is dropped as if it had been torn"},
		{UseBeforeSync, "wal", "rule 18", "what a scan read is used before it is synced"},
		{SealInFlight, "wal/stream", "rule 24", "a seal completes with appends in flight"},
		{SealNotFinal, "wal/stream", "rule 24", "a sealed range accepts appends"},
		{ProducersStay, "broker", "rule 26", "a move replaces the producer state with an empty one"},
		{StateBeforeEnd, "broker", "rule 24", "a move hands over the state from before the appends in flight"},
		{DuplicateEarly, "broker", "rule 29", "a duplicate is acknowledged before its original is durable"},
		{FailedAppendStaysOpen, "broker", "rule 30", "a failed append is reported as rejected and the partition stays open"},
		{EntryDecidesAnother, "controller/metadata", "rule 31", "one entry of a deleted stream discards the whole commit"},
		{UploadUndurable, "wal/stream", "rule 32", "records are uploaded before they are durable"},
		{TrimPastUndischarged, "wal/stream", "rule 33", "the trim position passes the first frame that still needs the WAL"},
		{UnreadStateIsEmpty, "wal/stream", "rule 26", "an unreadable checkpoint is treated as empty"},
		{OffsetsOutliveTopic, "broker", "rule 29", "committed offsets survive deleting and recreating a topic"},
	}, slices.Concat(protocol(), autoscaler(), transactions(), promises(), fileStore(), compaction(), shareGroups(),
		objectCommits(), confirmations(),
		fetchResponses(), identity(), walTail(), outages(), consumerGroups(), clients(), access(), recovery(), failover(),
		tenants(), metering(), imports(),
		walStore(), zonalStores(), relayObjects(),
		queues(), queueGroups(), mqtt(), amqp(), delivery(),
		clusterSettings(), diskless(), lostObjects(), offsetsTopic(), sharedQuotas(), streamsGroups(),
		producerState(), blockBuffers(), readBack(), agendas(), stalls(), remoting(), service(), internalCalls(),
		failoverHints(),
		dormant(), core())...)
}
