package metadata

import (
	"runtime"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/weirmq/weir/controller/metadata/metadatapb"
)

func anyRef(t *rapid.T) ref {
	return ref{
		start: rapid.Int64().Draw(t, "start"), end: rapid.Int64().Draw(t, "end"),
		maxTimestamp: rapid.Int64().Draw(t, "timestamp"), bytes: rapid.Uint64().Draw(t, "bytes"),
		epoch: rapid.Int32().Draw(t, "epoch"), object: rapid.Make[ObjectID]().Draw(t, "object"),
	}
}

func TestANarrowListBehavesLikeASlice(t *testing.T) {
	refs := rapid.OneOf(rapid.Just(ref{}), rapid.Custom(anyRef))
	rapid.Check(t, func(t *rapid.T) {
		want := rapid.SliceOfN(refs, 0, 3).Draw(t, "first")
		list := listOf(want...)
		span := func(t *rapid.T) (from, to int) {
			from = rapid.IntRange(0, len(want)).Draw(t, "from")
			return from, rapid.IntRange(from, len(want)).Draw(t, "to")
		}
		t.Repeat(map[string]func(*rapid.T){
			"add": func(t *rapid.T) {
				x := refs.Draw(t, "ref")
				list.add(x)
				want = append(want, x)
			},
			"replace": func(t *rapid.T) {
				from, to := span(t)
				others := rapid.SliceOfN(refs, 0, 4).Draw(t, "others")
				list.replace(from, to, others...)
				want = slices.Replace(want, from, to, others...)
			},
			"set": func(t *rapid.T) {
				if len(want) == 0 {
					return
				}
				i := rapid.IntRange(0, len(want)-1).Draw(t, "index")
				want[i] = refs.Draw(t, "ref")
				list.set(i, want[i])
			},
			"remove": func(t *rapid.T) {
				from, to := span(t)
				list.remove(from, to)
				want = slices.Delete(want, from, to)
			},
			"change a copy": func(t *rapid.T) {
				shared := list
				shared.clip()
				shared.remove(0, min(1, len(want)))
				shared.add(refs.Draw(t, "ref"))
				own := list
				own.unshare()
				own.remove(span(t))
			},
			"": func(t *rapid.T) { require.True(t, slices.Equal(want, list.slice()), "%v, not %v", list.slice(), want) },
		})
	})
}

// worldOfReferences has objects that each hold records of every partition.
func worldOfReferences(t *testing.T, partitions, objects int) *world {
	w := newEntityWorld(t)
	epoch := w.broker(1, 1)
	streams := w.topic("t", 1, slices.Repeat([]int32{1}, partitions)...)
	for seq := range int64(objects) {
		var entries []*metadatapb.CommitEntry
		for _, stream := range streams {
			entries = append(entries, &metadatapb.CommitEntry{
				Stream: stream, Start: seq * 1000, End: seq*1000 + 1000, MaxTimestamp: 1.8e12 + seq*10_000, Bytes: 200_000,
			})
		}
		w.mustApply(cmdOf(commit(1, epoch, 1, 1, uint64(seq), entries...)))
	}
	return w
}

func liveHeap() int64 {
	runtime.GC()
	var stats runtime.MemStats
	runtime.ReadMemStats(&stats)
	return int64(stats.HeapAlloc)
}

// A controller holds two states and a few snapshots at its peak, so these ratios decide how much memory it needs.
func TestReferencesTakeASmallMultipleOfTheirSnapshot(t *testing.T) {
	const partitions, objects = 300, 200
	empty := liveHeap()
	w := worldOfReferences(t, partitions, objects)
	held := liveHeap() - empty
	snapshot := w.s.Snapshot()
	require.Equal(t, objects, w.s.streams.get(1).last().refs.len())
	size := float64(len(snapshot))
	require.Less(t, float64(held)/size, 3.5)
	for name, tc := range map[string]struct {
		step func()
		most float64
	}{
		"clone":  {func() { w.s.Clone() }, 0.75},
		"encode": {func() { w.s.Snapshot() }, 1.75},
		"restore": {func() {
			_, err := Restore(snapshot)
			require.NoError(t, err)
		}, 6},
	} {
		require.Less(t, float64(allocatedBy(tc.step))/size, tc.most, name)
	}
}
