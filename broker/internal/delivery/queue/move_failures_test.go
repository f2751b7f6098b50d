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
		pauses = append(pauses, failures.add(now))
		now += pauses[len(pauses)-1]
	}
	require.Equal(t, []int64{500, 500, 1000, 2000, 4000, 5000, 5000}, pauses)
	require.EqualValues(t, 500, failures.add(now+moveFailuresEndMs), "a later failure begins a new series")
}
