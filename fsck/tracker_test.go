package fsck

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestACheckpointMayKnowALeaderEpochThatLiesInAGap(t *testing.T) {
	checkpoint := &partState{epochs: []epochStart{{1, 0}, {2, 230}}}
	log := newTracker(true)
	require.Empty(t, log.add(&batchInfo{producer: noProducer}, 1))
	require.NotEmpty(t, log.epochsDiffer(checkpoint), "without a gap")
	log.skip()
	require.Empty(t, log.epochsDiffer(checkpoint))
	require.Empty(t, log.add(&batchInfo{producer: noProducer, base: 237}, 3))
	require.NotEmpty(t, log.epochsDiffer(checkpoint), "epochs after the gap are checked")
}
