package mutant

// The mutants of the confirmation of objects.
const (
	UploadUnconfirmed  ID = "upload-unconfirmed"
	RewriteUnconfirmed ID = "rewrite-unconfirmed"
	ConfirmSizeOnly    ID = "confirm-size-only"
)

func confirmations() []Bug {
	return []Bug{
		{UploadUnconfirmed, "stream", "rule 119", "an upload is committed although the store has altered it"},
		{ConfirmSizeOnly, "internal/store/confirm", "rule 119", "an object of the right size counts as confirmed"},
	}
}

// coveredConfirmations returns the mutant that few seeds detect: they rewrite far fewer objects than they upload.
func coveredConfirmations() []Guarded {
	return []Guarded{
		{Bug{RewriteUnconfirmed, "stream", "rule 119", "a merge or a compaction commits an altered object"},
			"node", "TestNoSourceIsFreedWhileTheStoreAltersItsCopy"},
	}
}
