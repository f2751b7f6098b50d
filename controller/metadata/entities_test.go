package metadata

import (
	"maps"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/controller/metadata/metadatapb"
)

const groupKind = metadatapb.EntityKind_ENTITY_KIND_GROUP

// setGroups takes pairs of a name and the value of its only setting. An empty value removes the entity.
func setGroups(version uint64, pairs ...string) *metadatapb.AlterEntities {
	c := &metadatapb.AlterEntities{Version: version}
	for i := 0; i < len(pairs); i += 2 {
		var configs []Config
		if pairs[i+1] != "" {
			configs = []Config{{"k", pairs[i+1]}}
		}
		c.Entities = append(c.Entities, NewEntity(groupKind, pairs[i], configs))
	}
	return c
}

func newEntityWorld(t *testing.T) *world {
	w := newElasticWorld(t)
	w.no(metadatapb.Refusal_REFUSAL_LEVEL, setGroups(0, "a", "1"))
	w.ok(&metadatapb.RaiseLevel{Level: uint32(LevelTransactions)})
	return w
}

func TestEntitiesChangeAtomicallyAndRetriesUndoNothing(t *testing.T) {
	const stale = metadatapb.Refusal_REFUSAL_CONFIG_VERSION
	w := newEntityWorld(t)
	create := setGroups(0, "a", "1", "b", "1")
	first := w.ok(create).GetIndex()
	w.ok(create)
	require.Equal(t, first, w.s.Entities().Version(), "a retry changes nothing")
	w.ok(setGroups(0, "c", "1"))
	w.no(stale, setGroups(0, "d", "1", "a", "2"))
	before := w.s.Clone()
	w.ok(setGroups(first, "a", ""))
	w.reload()
	w.no(stale, create)
	w.no(stale, setGroups(first, "c", ""))
	w.ok(setGroups(first, "b", "2"))
	require.Equal(t, []string{"b", "c"}, w.s.Entities().Names(groupKind))
	require.Equal(t, []Config{{"k", "2"}}, w.s.Entities().Get(groupKind, "b"))
	require.Equal(t, []Config{{"k", "1"}}, before.Entities().Get(groupKind, "a"))

	w.ok(&metadatapb.RaiseLevel{Level: uint32(LevelNewest)}) // below it, a later kind is refused for its level
	for _, c := range []*metadatapb.AlterEntities{
		setGroups(0, "", "1"), setGroups(w.index, "x", "1", "x", "2"),
		{Entities: []*metadatapb.Entity{NewEntity(99, "x", nil)}},
		{Entities: []*metadatapb.Entity{NewEntity(groupKind, "x", []Config{{"k", "1"}, {"k", "2"}})}},
	} {
		w.no(metadatapb.Refusal_REFUSAL_INVALID, c)
	}
}

func TestEntityLimits(t *testing.T) {
	w := newEntityWorld(t)
	value := strings.Repeat("v", MaxEntityBytes-2*entryOverhead-len("1000k"))
	w.no(metadatapb.Refusal_REFUSAL_FULL, setGroups(0, "1000", value+"v"))
	var pairs []string
	for i := range MaxEntityKindBytes / MaxEntityBytes {
		pairs = append(pairs, strconv.Itoa(1000+i), value)
	}
	first := w.ok(setGroups(0, pairs...)).GetIndex()
	w.reload()
	w.no(metadatapb.Refusal_REFUSAL_FULL, setGroups(first, "x", "1"))
	w.ok(setGroups(first, "x", "1", "1000", ""))
}

func TestEntitiesSurviveSnapshotsAndRebuilds(t *testing.T) {
	w := newEntityWorld(t)
	first := w.ok(setGroups(0, "\xff", "1", "a", "2", "gone", "3")).GetIndex()
	w.ok(setGroups(first, "gone", ""))
	s, err := Restore(golden(t, "testdata/snapshot-entities.v5", w.s.Snapshot()))
	require.NoError(t, err)
	s, err = s.Rebuild(Salvage{Epoch: 9, Nonce: id(7), Disk: id(8)})
	require.NoError(t, err)
	require.Equal(t, marshal(w.s.entities.export()), marshal(s.entities.export()))

	for name, spoil := range map[string]func(*metadatapb.Snapshot, *metadatapb.EntityTable){
		"low level":      func(p *metadatapb.Snapshot, _ *metadatapb.EntityTable) { p.Level-- },
		"future removal": func(_ *metadatapb.Snapshot, e *metadatapb.EntityTable) { e.LastRemoval++ },
		"future entity":  func(_ *metadatapb.Snapshot, e *metadatapb.EntityTable) { e.Entities[0].Version = 99 },
		"no settings":    func(_ *metadatapb.Snapshot, e *metadatapb.EntityTable) { e.Entities[0].Configs = nil },
		"duplicate":      func(_ *metadatapb.Snapshot, e *metadatapb.EntityTable) { e.Entities[0] = e.Entities[1] },
	} {
		p := w.exported()
		spoil(p, p.Entities)
		_, err := imported(p)
		require.Error(t, err, name)
	}
}

func TestNamesFollowChangesAndCostNothing(t *testing.T) {
	const aclKind = metadatapb.EntityKind_ENTITY_KIND_ACL
	w := newEntityWorld(t)
	mixed := setGroups(0, "d", "1", "b", "1", "f", "1")
	mixed.Entities = append(mixed.Entities, NewEntity(aclKind, "c", []Config{{"v", "1"}}))
	first := w.ok(mixed).GetIndex()
	kept := w.s.Entities().Names(groupKind)
	w.ok(setGroups(first, "g", "1", "b", "", "d", "2", "a", "1", "e", "1", "never", ""))
	require.Equal(t, []string{"b", "d", "f"}, kept)
	for range 2 {
		require.Equal(t, []string{"a", "d", "e", "f", "g"}, w.s.Entities().Names(groupKind))
		require.Equal(t, []string{"c"}, w.s.Entities().Names(aclKind))
		require.Zero(t, testing.AllocsPerRun(1, func() { kept = w.s.Entities().Names(groupKind) }))
		w.reload()
	}
}

func TestEntitiesOfEveryKindSurviveASnapshot(t *testing.T) {
	w := newEntityWorld(t)
	w.ok(&metadatapb.RaiseLevel{Level: uint32(LevelNewest)})
	want := []Config{{"k", "v"}}
	for _, number := range slices.Sorted(maps.Keys(metadatapb.EntityKind_name))[1:] { // 0 is no kind
		kind := metadatapb.EntityKind(number)
		w.ok(&metadatapb.AlterEntities{Entities: []*metadatapb.Entity{NewEntity(kind, "a", want)}})
		restored, err := Restore(w.s.Snapshot())
		require.NoError(t, err)
		require.Equal(t, want, restored.Entities().Get(kind, "a"), kind)
	}
}
