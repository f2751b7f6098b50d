package metadata

import (
	"hash/crc32"
	"slices"

	"github.com/weirmq/weir/controller/metadata/metadatapb"
)

// MaxBindingBytes takes the place of MaxEntityKindBytes for bindings, the entities that connect an exchange to a queue.
// It is below the default capacity of the metadata.
const MaxBindingBytes = 32 << 20

const (
	bindingKind = metadatapb.EntityKind_ENTITY_KIND_BINDING
	// removalBuckets is part of the snapshot format.
	removalBuckets = 1024
	// recentBindingsMax bounds the changes by which a reader can lag without reading all bindings again.
	recentBindingsMax = 16 << 10
)

// bindingHistory is the entity table's extra record of changes to bindings. Bindings need it because there are many,
// and they come and go with clients.
type bindingHistory struct {
	// removals has, for each hash bucket of names, the version of the last removal. It is empty before the first one.
	// Entities.alter refuses to create an entity that may have been removed since the proposer read the table, so with one
	// version for all names, every removal would refuse every concurrent creation.
	removals []uint64
	recent   []bindingChange // derived: every change after the version since, in order
	since    uint64
}

type bindingChange struct {
	name    string
	version uint64
}

func removalBucket(name string) uint32 { return crc32.ChecksumIEEE([]byte(name)) % removalBuckets }

func (k entityKey) kindBytesMax() int {
	if k.kind == bindingKind {
		return MaxBindingBytes
	}
	return MaxEntityKindBytes
}

// lastRemovalOf returns an upper bound on the version at which the entity was last removed.
func (t *Entities) lastRemovalOf(key entityKey) uint64 {
	switch {
	case key.kind != bindingKind:
		return t.lastRemoval
	case len(t.bindings.removals) == 0:
		return 0
	}
	return t.bindings.removals[removalBucket(key.name)]
}

func (t *Entities) noteRemoval(key entityKey, version uint64) {
	if key.kind != bindingKind {
		t.lastRemoval = version
		return
	}
	if len(t.bindings.removals) == 0 {
		t.bindings.removals = make([]uint64, removalBuckets)
	}
	t.bindings.removals[removalBucket(key.name)] = version
}

// BindingsChangedSince returns the names of the bindings that were added or removed after a Version. If the table does
// not remember that far back, it returns the names of all bindings and sets all. The caller must not change the names.
func (t *Entities) BindingsChangedSince(version uint64) (names []string, all bool) {
	if version < max(t.loaded, t.bindings.since) {
		return t.Names(bindingKind), true
	}
	for _, change := range slices.Backward(t.bindings.recent) {
		if change.version <= version {
			break
		}
		names = append(names, change.name)
	}
	return names, false
}

func (h *bindingHistory) noteChange(name string, version uint64) {
	if len(h.recent) == recentBindingsMax {
		h.since = h.recent[0].version
		h.recent = h.recent[1:]
	}
	h.recent = append(h.recent, bindingChange{name, version})
}

func (h *bindingHistory) clone() bindingHistory {
	return bindingHistory{slices.Clone(h.removals), slices.Clip(h.recent), h.since}
}

// load reports whether the snapshot's removals are valid.
func (h *bindingHistory) load(snapshot *metadatapb.Snapshot) bool {
	table := snapshot.GetEntities()
	h.removals = slices.Clone(table.GetBindingRemovals())
	return len(h.removals) == 0 || len(h.removals) == removalBuckets &&
		Level(snapshot.GetLevel()) >= LevelDelivery && slices.Max(h.removals) <= table.GetVersion()
}
