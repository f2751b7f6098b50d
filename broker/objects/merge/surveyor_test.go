package merge

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/controller/metadata/metadatapb"
	"github.com/weirmq/weir/internal/host"
)

func TestAWideRootIsSurveyedAgainOnlyEveryFewRounds(t *testing.T) {
	runSynthetic(t, 2*streamsPerRound+1, Config{}, func(_ *host.Scope, s *synthetic) {
		var v surveyor
		root := s.upload(time.Second)
		round := func() uint64 {
			v.update(s, candidates{roots: s.state.Roots(), streams: s.partitions, index: s.index}, 0)
			return v.usages[root.ID].recordBytes
		}
		whole := round()
		require.EqualValues(t, s.partitions*20<<10, whole, "a new root is surveyed at once")

		s.apply(metadata.NewCommand(&metadatapb.TrimStream{Stream: 1, Offset: 10}))
		require.Equal(t, whole, round())
		require.True(t, v.stale, "rounds go on without a further change")
		require.Equal(t, whole-10<<10, round())
		require.False(t, v.stale)
	})
}

func TestAJobVisitsOnlyTheStreamsOfItsInputs(t *testing.T) {
	runSynthetic(t, 1000, Config{}, func(_ *host.Scope, s *synthetic) {
		s.upload(time.Second)
		s.partitions = 3
		require.Len(t, viewOf(s, []metadata.Root{s.upload(time.Second)}).logStart, 3)
	})
}
