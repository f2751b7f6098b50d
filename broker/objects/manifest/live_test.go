package manifest

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/controller/metadata"
)

func TestSubtract(t *testing.T) {
	run := func(stream uint64, start, end int64) metadata.Extent {
		return metadata.Extent{Stream: stream, Start: start, End: end, Bytes: uint64(end - start)}
	}
	type list = []metadata.Extent
	for name, c := range map[string]struct{ from, others, want list }{
		"the middle": {
			list{run(1, 0, 8)}, list{run(1, 4, 6), run(1, 1, 2)}, list{run(1, 0, 1), run(1, 2, 4), run(1, 6, 8)},
		},
		"all, in pieces":      {list{run(1, 2, 8)}, list{run(1, 0, 4), run(1, 4, 9)}, nil},
		"another stream":      {list{run(1, 0, 8)}, list{run(2, 0, 8)}, list{run(1, 0, 8)}},
		"records by a state":  {list{run(1, 0, 8)}, list{run(1, 4, 4)}, list{run(1, 0, 8)}},
		"a state by records":  {list{run(1, 4, 4)}, list{run(1, 0, 8)}, list{run(1, 4, 4)}},
		"a state by the same": {list{run(1, 4, 4)}, list{run(1, 4, 4)}, nil},
	} {
		require.Equal(t, c.want, Subtract(c.from, c.others), name)
	}
}
