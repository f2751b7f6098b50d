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
	ImportChainIgnored    ID = "import-chain-ignored"
	ImportSharesIDs       ID = "import-shares-ids"
	ImportMixesProducers  ID = "import-mixes-producers"
	ImportExpiresUnread   ID = "import-expires-unread"
	ImportTrustsEnds      ID = "import-trusts-ends"
	ImportTrustsNames     ID = "import-trusts-names"
	ImportForgetsNative   ID = "import-forgets-native"
	ImportRecompresses    ID = "import-recompresses"
	ImportKeepsRehearsal  ID = "import-keeps-rehearsal"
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
		{ImportExpires, "controller/metadata", "rule 115", "retention removes records of an importing topic"},
		{ImportHoldIgnored, replica, "rule 115", "retention passes the hold of a promoted topic"},
		{ImportHoldCompacted, "controller/metadata", "rule 115", "compaction passes the hold of a promoted topic"},
		{ImportOverwritesGroup, "broker/internal/groupcoord/group", "rule 116", "a copied offset replaces a group's own"},
		{ImportOvertakesCommit, "broker/internal/groupcoord/group", "rule 116",
			"a copied offset replaces a commit in flight"},
		{ImportKeepsGroupEpoch, "broker/internal/kafka", "rule 116", "a copied offset keeps its source's leader epoch"},
		{ImportChainIgnored, replica, "rule 113", "a pipelined append follows another copier's batch"},
		{ImportSharesIDs, "broker/internal/session", "rule 113", "idempotent producers get the ids that Kafka gives"},
	}
}

// coveredImports are mostly bugs of the copier, which does not run in the simulator and has small worlds of its own.
func coveredImports() []Guarded {
	const commands, copier = "cmd/weir/internal/migrate", "cmd/weir/internal/migrate/copier"
	return []Guarded{
		{Bug{ImportMixesProducers, "broker/internal/replica", "rule 113", "a producer of Kafka uses a transaction's id"},
			"broker", "TestAProducerOfKafkaIsNotTakenForATransactionalOne"},
		{Bug{ImportExpiresUnread, copier, "weir import", "a promotion lets unread records expire"},
			commands, "TestCutoverWorlds/unread-old-record"},
		{Bug{ImportTrustsEnds, copier, "weir import", "only the ends of a promoted topic are compared"},
			commands, "TestCutoverWorlds/forgotten-producer"},
		{Bug{ImportTrustsNames, copier, "weir import", "a topic without an id is recognized by its name"},
			commands, "TestCutoverWorlds/topic-recreated-without-ids"},
		{Bug{ImportForgetsNative, copier, "weir import", "the way back overlooks a topic that was created on weir"},
			commands, "TestCutoverWorlds/new-topic"},
		{Bug{ImportRecompresses, copier + "/rules", "weir import", "a batch grows past Kafka's limit on the way back"},
			commands, "TestCutoverWorlds/largest-record"},
		{Bug{ImportKeepsRehearsal, copier, "weir import", "a promotion accepts the records of a rehearsal"},
			commands, "TestCutoverWorlds/rehearsal"},
	}
}
