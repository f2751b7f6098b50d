package probe

// Probes of background merging.
var (
	MetadataFolded = define("metadata.old ranges were folded")
)
