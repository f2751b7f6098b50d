package delivery

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestEmptyValuesDecode(t *testing.T) {
	results, err := decodeResults(EncodeResults(nil))
	require.NoError(t, err)
	require.Empty(t, results)

	s := newStore()
	for _, group := range []string{"", "g"} {
		s.execute(&Command{Kind: KindReset, Group: group, limit: 1000, Entries: []Entry{StartingAt(key(1, 0), 0)}})
	}
	require.Len(t, s.groups, 2)
	restored, err := restoreStore(s.Snapshot())
	require.NoError(t, err)
	require.Equal(t, s, restored)
}

func TestATruncatedBodyIsCorruptEvenWithAValidChecksum(t *testing.T) {
	for _, frame := range sampleLog() {
		for end := frameHead; end < len(frame)-frameTail; end++ {
			truncated := endFrame(frame[:end:end])
			_, err := DecodeCommand(truncated)
			require.ErrorIs(t, err, errCorrupt)
			_, err = restoreStore(truncated)
			require.ErrorIs(t, err, errCorrupt)
		}
	}
}
