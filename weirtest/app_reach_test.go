package weirtest

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestTheLongestQuietStretchEndsAtTheShortestRun(t *testing.T) {
	for _, c := range []struct {
		triggers           []int
		requests, from, to int
	}{
		{nil, 10, 1, 10},
		{[]int{1}, 10, 2, 10},
		{[]int{10}, 10, 1, 9},
		{[]int{9, 2, 2, 3}, 10, 4, 8},
		{[]int{2, 4, 100, 500}, 10, 5, 10},
		{[]int{3, 2, 1, 50}, 3, 1, 0},
	} {
		from, to := (&faultReach{triggers: c.triggers, leastExposed: c.requests}).longestQuietStretch()
		require.Equal(t, [2]int{c.from, c.to}, [2]int{from, to}, "%v", c.triggers)
	}
}
