package fsck

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestGoldenSplitEntry(t *testing.T) {
	b := dump(t, "../../wal/testdata/frame-split.hex")
	f, err := decodeFrame(b)
	require.NoError(t, err)
	entries, err := f.table(b)
	require.NoError(t, err)
	fragment, head := entries[0], entries[1]
	c, s, r := &checker{report: &Report{}}, &streamCheck{}, &rangeCheck{}

	require.False(t, c.join(s, r, &fragment))
	whole := head
	require.True(t, c.join(s, r, &whole))
	require.Equal(t, "headtail", string(whole.data))

	fragment.split++ // of an append that gave up
	require.False(t, c.join(s, r, &fragment))
	require.False(t, c.join(s, r, &head))
	require.Len(t, c.report.Findings, 1)
	require.Equal(t, Lost, c.report.Findings[0].Kind)
}
