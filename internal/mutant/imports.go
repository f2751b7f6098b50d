package mutant

// The mutants of imported topics and groups.
const (
	ImportTakesWrites     ID = "import-takes-writes"
	ImportTakesMarkers    ID = "import-takes-markers"
	ImportEndUnchecked    ID = "import-end-unchecked"
	ImportEndEarly        ID = "import-end-early"
	ImportKeepsProducer   ID = "import-keeps-producer"
	ImportForgetsEpoch    ID = "import-forgets-epoch"
	ImportRestamps        ID = "import-restamps"
	ImportGapServed       ID = "import-gap-served"
	ImportGapUnmarked     ID = "import-gap-unmarked"
	ImportSealIgnored     ID = "import-seal-ignored"
	ImportSealHasty       ID = "import-seal-hasty"
	ImportEndsUncompared  ID = "import-ends-uncompared"
	ImportExpires         ID = "import-expires"
	ImportHoldIgnored     ID = "import-hold-ignored"
	ImportHoldCompacted   ID = "import-hold-compacted"
	ImportOverwritesGroup ID = "import-overwrites-group"
	ImportOvertakesCommit ID = "import-overtakes-commit"
	ImportKeepsGroupEpoch ID = "import-keeps-group-epoch"
)

func imports() []Bug {
	const replica = "broker/internal/replica"
	return []Bug{
		{ImportTakesWrites, replica, "rule 112", "an importing topic takes ordinary writes"},
		{ImportTakesMarkers, replica, "rule 112", "a transaction marker takes an offset of an importing topic"},
		{ImportEndUnchecked, replica, "rule 113", "an imported batch is appended wherever the log ends"},
		{ImportEndEarly, replica, "rule 113", "a copier is told an end that is not durable"},
		{ImportKeepsProducer, "broker/batch", "rule 113", "an imported batch keeps its source's producer id"},
		{ImportForgetsEpoch, "broker/batch", "rule 113", "an imported batch loses its source's leader epoch"},
		{ImportRestamps, replica, "rule 113", "an imported batch gets a new append time"},
		{ImportGapServed, replica, "rule 67", "the tail cache serves the empty batch of a gap"},
		{ImportGapUnmarked, replica, "rule 67", "a gap at the end of the log is served as an empty batch"},
		{ImportSealIgnored, replica, "rule 114", "a sealed topic takes imported batches"},
		{ImportSealHasty, replica, "rule 114", "a leader confirms an end without its appends in flight"},
		{ImportEndsUncompared, "broker/internal/importer", "rule 114", "a promotion ignores the ends that it expects"},
		{ImportExpires, "metadata", "rule 115", "retention removes records of an importing topic"},
		{ImportHoldIgnored, replica, "rule 115", "retention passes the hold of a promoted topic"},
		{ImportHoldCompacted, "metadata", "rule 115", "compaction passes the hold of a promoted topic"},
		{ImportOverwritesGroup, "broker/group", "rule 116", "a copied offset replaces a group's own"},
		{ImportOvertakesCommit, "broker/group", "rule 116", "a copied offset replaces a commit in flight"},
		{ImportKeepsGroupEpoch, "broker/internal/kafka", "rule 116", "a copied offset keeps its source's leader epoch"},
	}
}
