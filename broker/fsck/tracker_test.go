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

func TestAStateMayLackOnlyWhatHasExpired(t *testing.T) {
	first, second := batchInfo{producer: 1, count: 1}, batchInfo{producer: 1, count: 1, base: 5, sequence: 1}
	log := newTracker(true)
	require.Empty(t, log.add(&first, 1))
	require.Empty(t, log.add(&second, 1))
	returned := []producerState{{id: 1, last: 5, batches: []batchInfo{second}, ordinal: -1, coordinator: -1, open: -1}}
	for name, c := range map[string]struct {
		expired   int64
		producers []producerState
		ok        bool
	}{
		"expired":                 {5, nil, true},
		"missing":                 {4, nil, false},
		"expired and returned":    {0, returned, true},
		"a batch without expiry":  {-1, returned, false},
		"missing, nothing before": {-1, nil, false},
	} {
		s := &partState{expired: c.expired, producers: c.producers, epochs: []epochStart{{1, 0}}}
		require.Equal(t, c.ok, log.differs(s) == "", "%s: %s", name, log.differs(s))
	}
}

func TestTheGoldenStateAfterExpiryDecodes(t *testing.T) {
	s, err := decodeState(dump(t, "../partition/testdata/state-v3.hex"))
	require.NoError(t, err)
	require.Equal(t, int64(10), s.expired)
	require.Len(t, s.producers, 1)
}
