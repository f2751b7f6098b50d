package devdemo

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestTheLedgerNoticesEveryWrongRead(t *testing.T) {
	altered := valueOf(3, 1)
	altered[recordBytes-1]++
	for name, c := range map[string]struct {
		second []byte
		fails  bool
	}{
		"the next record":     {valueOf(3, 1), false},
		"a gap":               {valueOf(3, 2), true},
		"a duplicate":         {valueOf(3, 0), true},
		"another partition's": {valueOf(4, 1), true},
		"an altered byte":     {altered, true},
		"an empty record":     {nil, true},
	} {
		var l ledger
		l.verify(3, 0, valueOf(3, 0))
		l.verify(3, 1, c.second)
		require.Equal(t, c.fails, l.err() != nil, name)
	}
}

func TestTheLedgerFollowsAcknowledgements(t *testing.T) {
	var l ledger
	loss := time.Unix(100, 0)
	l.acknowledge(0, loss.Add(-time.Second), loss.Add(2*time.Second))
	for p := range int32(partitions) {
		require.False(t, l.flowsSince(loss))
		l.acknowledge(p, loss.Add(time.Second), loss.Add(2*time.Second))
	}
	require.True(t, l.flowsSince(loss))
	require.Equal(t, 3*time.Second, l.takeLongestWait())
	require.Zero(t, l.takeLongestWait())

	l.verify(0, 0, valueOf(0, 0))
	verified, unread := l.totals()
	require.EqualValues(t, 1, verified)
	require.EqualValues(t, partitions, unread)
}
