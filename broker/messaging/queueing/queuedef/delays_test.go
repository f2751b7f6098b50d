package queuedef

import (
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/weirmq/weir/broker/batch"
)

func TestADelayedRecordComesHomeOnTimeInFewMoves(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		now := int64(1)
		due := now + rapid.Int64Range(1, DelayMax.Milliseconds()+1).Draw(t, "delay")
		for moves := 0; now < due; moves++ {
			require.Less(t, moves, DelayLevels)
			r := &batch.Record{Timestamp: now, Headers: []batch.Header{NewNumberHeader(HeaderDue, due)}}
			now = ReleaseTime(r, DelayLevel(due-now), now)
		}
		require.Equal(t, due, now)
	})
}
