package lag

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestOf(t *testing.T) {
	lost := func(from, to int64) int64 { return max(0, min(to, 30)-max(from, 20)) }
	for _, c := range []struct {
		name                        string
		start, end, committed, want int64
	}{
		{"behind", 0, 10, 4, 6},
		{"no commit", 3, 10, NoCommit, 7},
		{"a commit below the log start", 900, 1000, 10, 100},
		{"an emptied log", 1000, 1000, 100, 0},
		{"a commit past the end", 0, 10, 15, 0},
		{"a log start that is newer than the end", 12, 10, 0, 0},
		{"lost offsets", 0, 40, 10, 20},
		{"lost offsets that are partly deleted", 25, 40, 10, 10},
	} {
		require.Equal(t, c.want, Of(c.start, c.end, c.committed, lost), c.name)
	}
}
