package mutant

// The mutants of the file store.
const (
	ObjectUnsynced     ID = "object-unsynced"
	ObjectNameUnsynced ID = "object-name-unsynced"
)

func fileStore() []Bug {
	const dir = "objectstore/filestore"
	return []Bug{
		{ObjectUnsynced, dir, "F1", "a put succeeds without syncing the object's content"},
		{ObjectNameUnsynced, dir, "F2", "a put succeeds without syncing the object's directory"},
	}
}
