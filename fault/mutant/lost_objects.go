package mutant

// The mutants of the detection, repair and acceptance of lost objects.
const (
	LossUnchecked      ID = "loss-unchecked"
	ScrubSkipsChildren ID = "scrub-skips-children"
	AcceptUnchecked    ID = "accept-unchecked"
	GapTooWide         ID = "gap-too-wide"
	RepairNotReopened  ID = "repair-not-reopened"
	LostStateBlocks    ID = "lost-state-blocks"
	OtherObjectTaken   ID = "other-object-taken"
)

func lostObjects() []Bug {
	return []Bug{
		{ScrubSkipsChildren, "broker/objects/scrub", "rule 59", "the scrub does not look below manifests"},
		{OtherObjectTaken, "wal/stream", "rule 59", "an object is not compared with its key"},
		{AcceptUnchecked, "broker/objects/scrub", "rule 60", "a loss is accepted although its object is back"},
		{GapTooWide, "controller/metadata", "rule 60", "an accepted loss takes the intact offsets of its reference along"},
		{RepairNotReopened, "broker", "rule 59", "a partition stays offline after the object with its state is back"},
		{LostStateBlocks, "controller/metadata", "rule 60",
			"a trimmed partition never loads once its checkpoint is given up"},
	}
}
