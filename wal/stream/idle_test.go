package stream

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/wal"
)

func idleEngine(ranges int) (*Engine, []*rangeLog) {
	e, list := &Engine{ringBytes: 1 << 20}, make([]*rangeLog, ranges)
	for i := range list {
		list[i] = &rangeLog{stated: true, stateDue: true, state: wal.Extent{Frame: wal.Position(i + 1)}}
		e.ring.add(list[i].state.Frame, 0, 0)
		e.idle.add(list[i])
	}
	return e, list
}

func TestUploadsDoNotVisitIdleRanges(t *testing.T) {
	e, ranges := idleEngine(4)
	require.Empty(t, e.owing)
	e.owe(ranges[1]) // as by an append
	e.dischargeState(ranges[3])
	require.Equal(t, ranges[1:2], e.owing)
	require.Equal(t, idleRanges{ranges[0], ranges[2], 2}, e.idle)
	require.False(t, ranges[3].owing)

	e.newest = 1 + e.ringBytes/2
	require.False(t, e.pinned())
	e.newest++
	require.True(t, e.pinned(), "the oldest state lies half a ring back")
}

func TestIdleStatesAreOfferedAnObjectAtATime(t *testing.T) {
	e, ranges := idleEngine(2 * partsMax)
	e.idle.offer(e)
	require.Len(t, e.owing, partsMax)
	require.Same(t, ranges[partsMax], e.idle.oldest)
	e.idle.offer(e)
	require.Len(t, e.owing, partsMax+partsMax/10, "busy ranges do not keep them waiting")
}
