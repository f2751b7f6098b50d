package mutant

// The planted bugs of the object WAL.
const (
	AckBeforeGap        ID = "ack-before-gap"
	ConflictIsStored    ID = "conflict-is-stored"
	RetryOtherBytes     ID = "retry-other-bytes"
	TombstoneAtEnd      ID = "tombstone-at-end"
	WalkFromList        ID = "walk-from-list"
	DeleteBeforeCarried ID = "delete-before-carried"
	TombstoneSwept      ID = "tombstone-swept"
)

// ObjectWAL returns the planted bugs of the object WAL. They are not among All, which are those that worlds of whole
// nodes find: the worlds that find these are in that package's tests.
func ObjectWAL() []Bug {
	const in = "wal/objectwal"
	return []Bug{
		{AckBeforeGap, in, "rule 19", "a sequence is acknowledged before earlier ones are stored"},
		{ConflictIsStored, in, "rule 19", "an existing key counts as stored regardless of its content"},
		{RetryOtherBytes, in, "rule 19", "a sequence is retried with different bytes"},
		{TombstoneAtEnd, in, "rule 20", "the tombstone is written after the last key instead of at the first gap"},
		{WalkFromList, in, "rule 20", "the scan starts at the first listed key instead of the trim position"},
		{DeleteBeforeCarried, in, "rule 20", "keys are deleted before metadata carries the trim"},
		{TombstoneSwept, in, "rule 20", "a tombstone is deleted as garbage"},
	}
}
