package benchtable

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestOnlyALossOfOverATenthWithoutOverlapIsClear(t *testing.T) {
	before := cell(99, 100, 101)
	for _, test := range []struct {
		name         string
		lessIsBetter bool
		now          Cell
		cells        string
		clear        bool
	}{
		{"a lower rate", false, cell(80, 85, 98), "0.85×, worse | **Yes** |", true},
		{"a lower rate with one good run", false, cell(80, 85, 99), "0.85×, worse | Yes, but the ranges overlap |", false},
		{"a slightly lower rate", false, cell(90, 91, 92), "0.91×, worse |  |", false},
		{"a higher rate", false, cell(120, 130, 140), "1.3×, better |  |", false},
		{"a longer time", true, cell(102, 115, 120), "1.15×, worse | **Yes** |", true},
		{"a longer time with one good run", true, cell(101, 115, 120), "1.15×, worse | Yes, but the ranges overlap |", false},
		{"a slightly longer time", true, cell(108, 109, 110), "1.09×, worse |  |", false},
		{"a shorter time", true, cell(50, 60, 70), "0.6×, better |  |", false},
		{"failed runs", false, Cell{Planned: 3}, "**failed** | 100 (99–101) |  |  |", false},
	} {
		change := Change{LessIsBetter: test.lessIsBetter, Now: test.now, Before: before}
		require.Contains(t, change.Line(), test.cells+"\n", test.name)
		require.Equal(t, test.clear, change.IsClearLoss(), test.name)
	}
}
