package metadata

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/controller/metadata/metadatapb"
)

// The two topics of newImportWorld, and their first offset.
const (
	importA, importB = 31, 32
	importedFrom     = 1 << 33
)

func newImportWorld(t *testing.T) *world {
	w := newEntityWorld(t)
	w.broker(1, 1)
	create := func(name string, n byte) *metadatapb.CreateTopic {
		imported := &metadatapb.Import{
			Version: 1, Phase: ImportCopying, Starts: []int64{importedFrom}, SourceCluster: "kafka", SourceTopic: name,
		}
		return &metadatapb.CreateTopic{Name: name, Id: uid(n), Nonce: uid(n + 50), Owners: []int32{1}, Imported: imported}
	}
	w.ok(&metadatapb.RaiseLevel{Level: uint32(LevelDelivery)})
	w.no(metadatapb.Refusal_REFUSAL_LEVEL, create("copy-a", importA))
	w.ok(&metadatapb.RaiseLevel{Level: uint32(LevelSafeguards)})
	w.ok(create("copy-a", importA))
	w.ok(create("copy-b", importB))
	return w
}

func (w *world) toPhase(phase metadatapb.ImportPhase, topics ...byte) *metadatapb.AlterImports {
	c := &metadatapb.AlterImports{}
	for _, n := range topics {
		next := NextImport(w.s.ImportOf(id(n)))
		next.Phase = phase
		next.Ends = nil
		if phase == ImportPromoted {
			next.Ends = next.Starts
		}
		c.Topics = append(c.Topics, &metadatapb.TopicImport{Id: uid(n), Next: next})
	}
	return c
}

func TestImportsChangeTogetherAndOnlyForward(t *testing.T) {
	w := newImportWorld(t)
	w.no(metadatapb.Refusal_REFUSAL_INVALID, w.toPhase(ImportPromoted, importA))
	w.ok(w.toPhase(ImportSealed, importA, importB))
	delayed := w.toPhase(ImportPromoted, importA, importB)
	w.ok(w.toPhase(ImportCopying, importB))
	w.ok(w.toPhase(ImportSealed, importB))
	w.no(metadatapb.Refusal_REFUSAL_CONFIG_VERSION, delayed)
	require.True(t, Importing(w.s.ImportOf(id(importA))))

	promotion := w.toPhase(ImportPromoted, importA, importB)
	w.ok(promotion)
	w.ok(promotion)
	w.no(metadatapb.Refusal_REFUSAL_INVALID, w.toPhase(ImportCopying, importA))
}

func TestOnlyALowerHoldVoidsEarlierTrims(t *testing.T) {
	w := newImportWorld(t)
	w.ok(w.toPhase(ImportSealed, importA))
	for _, step := range []struct {
		holds         []int64
		configVersion uint64
	}{{[]int64{5}, 0}, {[]int64{9}, 0}, {[]int64{8}, 1}, {nil, 1}, {[]int64{20}, 2}} {
		c := w.toPhase(ImportPromoted, importA)
		c.Topics[0].Next.Holds = step.holds
		w.ok(c)
		topic, _ := w.s.Topic(id(importA))
		require.Equal(t, step.configVersion, topic.ConfigVersion, "after the holds %v", step.holds)
	}
}

func TestASnapshotWithImportsAndAPolicyKeepsItsFormat(t *testing.T) {
	const policyKind = metadatapb.EntityKind_ENTITY_KIND_POLICY
	w := newImportWorld(t)
	grow := &metadatapb.CreatePartitions{Id: uid(importB), Nonce: uid(99), Total: 2, Owners: []int32{1}}
	w.no(metadatapb.Refusal_REFUSAL_PARTITIONS, grow)
	grow.Starts = []int64{7}
	w.ok(grow)
	w.ok(w.toPhase(ImportSealed, importA))
	w.ok(w.toPhase(ImportPromoted, importA))
	policy := NewEntity(policyKind, "p", []Config{{Key: "policy", Value: "{}"}})
	require.Equal(t, LevelSafeguards, levelOfEntities([]*metadatapb.Entity{{Kind: bindingKind}, policy}))
	w.ok(&metadatapb.AlterEntities{Entities: []*metadatapb.Entity{policy}})

	s, err := Restore(golden(t, "testdata/snapshot-import.v8", w.s.Snapshot()))
	require.NoError(t, err)
	require.Equal(t, []int64{importedFrom}, s.ImportOf(id(importA)).GetEnds())
	added, _ := s.Partition(id(importB), 1)
	require.Equal(t, []int64{7, 7, 7}, []int64{added.Start, added.LogStart, s.FirstOffset(added.Stream)})
	require.Equal(t, []string{"p"}, s.Entities().Names(policyKind))
}
