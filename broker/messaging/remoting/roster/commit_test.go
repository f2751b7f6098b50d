package roster

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/broker/internal/forward"
)

func TestOnlyAFirstAttemptMovesAnOffsetBack(t *testing.T) {
	for name, test := range map[string]struct {
		interruptions int
		isLower       bool
		want          []operation
		err           error
	}{
		"forward":            {0, false, []operation{opAdvance}, nil},
		"back":               {0, true, []operation{opAdvance, opCommit}, nil},
		"repeated":           {1, false, []operation{opAdvance, opAdvance}, nil},
		"overtaken":          {1, true, []operation{opAdvance, opAdvance}, nil},
		"always interrupted": {9, false, []operation{opAdvance, opAdvance, opAdvance, opAdvance}, errInterrupted},
	} {
		var sent []operation
		unstored, err := commitInOrder(func(op operation, positions []Position) (response, error) {
			sent = append(sent, op)
			switch {
			case len(sent) <= test.interruptions:
				return response{}, errInterrupted
			case op == opAdvance && test.isLower:
				return response{}, nil
			}
			return response{positions: positions}, nil
		}, sample.positions, func(forward.Partition) bool { return true })
		require.Equal(t, name == "overtaken", unstored.Has(sample.positions[0].Queue), name)
		require.ErrorIs(t, err, test.err, name)
		require.Equal(t, test.want, sent, name)
	}
}
