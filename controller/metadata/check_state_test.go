package metadata

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/controller/metadata/metadatapb"
)

// Check guards Restore and judges every other test's state, so each of its rules must be seen to reject something.
func TestCheckRejectsEachInconsistencyOfAState(t *testing.T) {
	first := func(s *State) *rng { return s.streams.get(1).ranges[0] }
	for _, c := range []struct {
		want    string
		corrupt func(*State)
	}{
		{"which is not live", func(s *State) { s.wals[id(1)].holderEpoch++ }},
		{"other than its creator", func(s *State) { s.wals[id(1)].resumed = false }},
		{"is released and has", func(s *State) { s.wals[id(1)].state = metadatapb.WalState_WAL_STATE_RELEASED }},
		{"has no state", func(s *State) { s.wals[id(1)].state = 99 }},
		{"open and 0 old ranges", func(s *State) { s.wals[id(1)].open++ }},
		{"which is lost", func(s *State) { s.wals[id(1)].lost = true }},
		{"the next one to issue", func(s *State) { s.nextStream-- }},
		{"no range of its epoch", func(s *State) { s.streams.get(1).epoch++ }},
		{"its first range at", func(s *State) { first(s).start++ }},
		{"on unknown WAL", func(s *State) { first(s).wal = id(9) }},
		{"then epoch", func(s *State) { s.streams.get(1).ranges = append(s.streams.get(1).ranges, first(s)) }},
		{"holes out of order", func(s *State) { s.streams.get(1).holes = []*hole{{from: 40, to: 40}} }},
		{"and in a hole", func(s *State) { s.streams.get(1).holes = []*hole{{from: 5, to: 6}} }},
		{"committed 30, end 29", func(s *State) { first(s).end = 29 }},
		{"has a checkpoint at", func(s *State) { first(s).checkpointAt++ }},
		{"twice", func(s *State) { moveSecondStart(first(s), -1) }},
		{"wanted 10", func(s *State) { moveSecondStart(first(s), 1) }},
		{"objects end at", func(s *State) { first(s).committed++ }},
		{"wrong reference count", func(s *State) { s.objects[objectAt(0)].addReference(1) }},
		{"wrong reference count", func(s *State) { s.objects[objectAt(0)].destroyedIndex = 1 }},
		{"1 referenced objects are unknown", func(s *State) { delete(s.objects, objectAt(0)) }},
		{"0 destroyed, not 1", func(s *State) { s.dead++ }},
		{"is not stream", func(s *State) { s.streams.get(1).partition++ }},
		{"0 names for 1 topics", func(s *State) { clear(s.names) }},
		{"the next one is", func(s *State) { s.nextBrokerEpoch-- }},
	} {
		s := worldToMerge(t).s
		c.corrupt(s)
		require.ErrorContains(t, s.Check(), c.want)
	}
}

func moveSecondStart(r *rng, by int64) {
	x := r.refs.at(1)
	x.start += by
	r.refs.set(1, x)
}
