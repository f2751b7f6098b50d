package queue

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestProgressIsValidOnlyWithinTheOffsetRange(t *testing.T) {
	for _, c := range []struct {
		progress Progress
		valid    bool
	}{
		{Progress{}, true},
		{Progress{Floor: -1}, false},
		{Progress{Floor: -1, Runs: []Run{{Length: 5}}}, false},
		{Progress{Floor: MaxOffset}, true},
		{Progress{Floor: MaxOffset + 1}, false},
		{Progress{Floor: MaxOffset - 1, Runs: []Run{{Length: 1}}}, true},
		{Progress{Floor: MaxOffset - 1, Runs: []Run{{Length: 2}}}, false},
		{Progress{Runs: []Run{{Length: MaxOffset}, {Length: MaxOffset}}}, false},
		{Progress{Runs: []Run{{Length: 0}}}, false},
		{Progress{Runs: []Run{{Length: 1, Deliveries: Done}}}, true},
		{Progress{Runs: []Run{{Length: 1, Deliveries: Done - 1}}}, false},
	} {
		require.Equal(t, c.valid, c.progress.Valid(), "%+v", c.progress)
	}
}
