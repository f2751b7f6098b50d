package metadata

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/controller/metadata/metadatapb"
)

func setBindings(version uint64, pairs ...string) *metadatapb.AlterEntities {
	c := setGroups(version, pairs...)
	for _, e := range c.Entities {
		e.Kind = bindingKind
	}
	return c
}

func TestARemovedBindingRefusesOnlyItsOwnLateCreation(t *testing.T) {
	w := newEntityWorld(t)
	create := setBindings(0, "a", "1")
	w.no(metadatapb.Refusal_REFUSAL_LEVEL, create)
	w.ok(&metadatapb.RaiseLevel{Level: uint32(LevelDelivery)})
	first := w.ok(create).GetIndex()
	w.ok(setBindings(first, "a", ""))
	w.reload()
	w.no(metadatapb.Refusal_REFUSAL_CONFIG_VERSION, create)
	w.ok(setBindings(0, "b", "1"))
	w.ok(setGroups(0, "a", "1"))
}

func TestReadersOfBindingsGetTheChangesOrAll(t *testing.T) {
	var table Entities
	const n = recentBindingsMax + 2
	for i := range uint64(n) {
		table.alter(setBindings(i, fmt.Sprint(i), "1"), i+1)
	}
	table.alter(setBindings(n, "0", ""), n+1)
	for version, want := range map[uint64]int{2: n - 1, 3: recentBindingsMax, n: 1, n + 1: 0} {
		names, all := table.BindingsChangedSince(version)
		require.Len(t, names, want)
		require.Equal(t, version == 2, all)
	}
}

func TestASnapshotWithBindingsAndVirtualHostsKeepsItsFormat(t *testing.T) {
	const hostKind = metadatapb.EntityKind_ENTITY_KIND_VHOST
	w := newEntityWorld(t)
	w.ok(&metadatapb.RaiseLevel{Level: uint32(LevelDelivery)})
	create := setBindings(0, "removed", "1", "kept", "2", "vhost-shop--", "3")
	create.Entities[2].Kind = hostKind
	w.ok(setBindings(w.ok(create).GetIndex(), "removed", ""))
	var err error
	w.s, err = Restore(golden(t, "testdata/snapshot-bindings.v7", w.s.Snapshot()))
	require.NoError(t, err)
	require.Equal(t, []string{"kept"}, w.s.Entities().Names(bindingKind))
	require.Equal(t, []string{"vhost-shop--"}, w.s.Entities().Names(hostKind))
	w.no(metadatapb.Refusal_REFUSAL_CONFIG_VERSION, create)
}
