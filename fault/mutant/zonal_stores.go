package mutant

// The mutants of the zonal stores of object WALs.
const (
	ZonalOneCopy            ID = "zonal-one-copy"
	ZonalTombstoneConfirms  ID = "zonal-tombstone-confirms"
	ZonalRecoverySkipped    ID = "zonal-recovery-skipped"
	ZonalNotFoundVotes      ID = "zonal-not-found-votes"
	ZonalSilenceVotes       ID = "zonal-silence-votes"
	ZonalTooFewVotes        ID = "zonal-too-few-votes"
	ZonalCorruptBelieved    ID = "zonal-corrupt-believed"
	ZonalCorruptVotes       ID = "zonal-corrupt-votes"
	ZonalEndWithoutBucket   ID = "zonal-end-without-bucket"
	ZonalRestoreSkipped     ID = "zonal-restore-skipped"
	ZonalMarkerUnchecked    ID = "zonal-marker-unchecked"
	ZonalNotEvacuated       ID = "zonal-not-evacuated"
	ZonalNotRevoked         ID = "zonal-not-revoked"
	ZonalListBeforeSnapshot ID = "zonal-list-before-snapshot"
	ZonalSweptBeforeUpload  ID = "zonal-swept-before-upload"
	ZonalSweptBeforeCarried ID = "zonal-swept-before-carried"
	ZonalNeverCollected     ID = "zonal-never-collected"
	ZonalCommitsFree        ID = "zonal-commits-free"
)

const inZonal = "wal/zonal"

func zonalStores() []Bug {
	const log = "wal/objectwal"
	return []Bug{
		{ZonalOneCopy, inZonal, "rule 107", "an object is acknowledged when one zonal store has it"},
		{ZonalRecoverySkipped, "broker", "rule 108", "a WAL with zonal stores is recovered from the bucket alone"},
		{ZonalEndWithoutBucket, log, "rule 108", "the zonal stores' tombstones end a WAL without one in the bucket"},
		{ZonalRestoreSkipped, "broker/objects/restore", "rule 108", "a restore reads no zonal store"},
		{ZonalNotFoundVotes, inZonal, "rule 108", "a store that lacks the object votes without a tombstone"},
		{ZonalMarkerUnchecked, inZonal, "rule 109", "a store that was emptied votes"},
		{ZonalNotEvacuated, inZonal, "rule 110", "the list of stores changes while objects are only in zonal stores"},
		{ZonalSweptBeforeUpload, log, "rule 111", "zonal copies are deleted up to the durable end instead of the trim"},
		{ZonalNeverCollected, "broker/node", "rule 111", "nobody deletes the zonal copies of a recovered WAL"},
		{ZonalCommitsFree, log, "budget", "zonal commits cost nothing of the request budget"},
	}
}

// coveredZonalStores need two or three faults within one recovery, which few runs of whole nodes have.
func coveredZonalStores() (list []Guarded) {
	for _, b := range []Bug{
		{ZonalTombstoneConfirms, inZonal, "rule 107", "a tombstone in a zonal store counts as a copy of the object"},
		{ZonalSilenceVotes, inZonal, "rule 108", "stores that do not respond are taken to lack the object"},
		{ZonalTooFewVotes, inZonal, "rule 108", "an object is given up although two stores have not voted"},
		{ZonalCorruptBelieved, inZonal, "rule 108", "a recoverer puts a corrupt zonal copy in the bucket"},
		{ZonalCorruptVotes, inZonal, "rule 108", "a corrupt copy counts as a tombstone"},
		{ZonalNotRevoked, inZonal, "rule 110", "zonal confirmations count after the writer was suspended"},
		{ZonalListBeforeSnapshot, inZonal, "rule 110", "a list of stores is used before a snapshot has it"},
		{ZonalSweptBeforeCarried, "wal/objectwal", "rule 111", "zonal copies are deleted before metadata has the trim"},
	} {
		list = append(list, Guarded{b, "wal/objectwal", "TestZonalStoresKeepWhatWasAcknowledged"})
	}
	return list
}
