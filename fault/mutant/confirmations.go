package mutant

// The mutants of the confirmation of objects.
const (
	UploadUnconfirmed  ID = "upload-unconfirmed"
	RewriteUnconfirmed ID = "rewrite-unconfirmed"
	ConfirmSizeOnly    ID = "confirm-size-only"
)

func confirmations() []Bug {
	return []Bug{
		{UploadUnconfirmed, "wal/stream", "rule 119", "an upload is committed although the store has altered it"},
		{RewriteUnconfirmed, "wal/stream", "rule 119", "a merge or a compaction commits an altered object"},
		{ConfirmSizeOnly, "objectstore/confirm", "rule 119", "an object of the right size counts as confirmed"},
	}
}
