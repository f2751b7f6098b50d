package queue

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestAFailedMoveIsRetriedSoonAndThenLessOften(t *testing.T) {
	var failures moveFailures
	var pauses []int64
	now := int64(1_000_000)
	for range 7 {
		pauses = append(pauses, failures.add(7, now))
		now += pauses[len(pauses)-1]
	}
	require.Equal(t, []int64{500, 500, 1000, 2000, 4000, 5000, 5000}, pauses)
	failures.noteSuccess(8)
	require.EqualValues(t, 5000, failures.add(7, now), "another record may have another target")
	failures.noteSuccess(7)
	require.EqualValues(t, 500, failures.add(9, now), "the series has ended")
	require.EqualValues(t, 500, failures.add(10, now+2*moveFailuresEndMs), "a much later failure begins a new one")
}
