package probe

// Probes of background merging.
var (
	MetadataFolded      = define("metadata.old ranges were folded")
	MergeCopy           = define("merge.objects were copied")
	MergeIndex          = define("merge.roots were put under a manifest")
	MergeOverflow       = define("merge.a tier overflowed")
	MergePrune          = define("merge.a manifest was pruned")
	MergeNestedPrune    = define("merge.a nested manifest was pruned")
	CompactionContinued = define("merge.a compaction took another step")
	CompactionMiddle    = define("merge.a compaction replaced records and left earlier ones in their object")
	CompactionPaced     = define("merge.a compaction waited for the deletion of what it had replaced")
	MergeChildEvacuated = define("merge.a child of a manifest was evacuated")
	CollectorTree       = define("collector.a manifest was deleted with its descendants")
)
