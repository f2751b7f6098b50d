package main

import (
	"testing"
	"testing/fstest"

	"github.com/stretchr/testify/require"
)

func TestDefaultMemoryFollowsTheCgroupLimit(t *testing.T) {
	const (
		v2       = "1 0 0:1 / /cg rw shared:4 - cgroup2 cgroup2 rw\n"
		v1       = "1 0 0:1 / /cg rw - cgroup cgroup rw,memory\n"
		v1Docker = "1 0 0:1 /docker/x /cg rw - cgroup cgroup rw,memory\n"
		gib      = "1073741824\n"
	)
	for name, tc := range map[string]struct{ mounts, groups, file, limit, want string }{
		"no cgroup":       {"", "", "none", "", "4GiB"},
		"v2 container":    {v2, "0::/\n", "memory.max", gib, "768MiB"},
		"v2 unlimited":    {v2, "0::/\n", "memory.max", "max\n", "4GiB"},
		"v2 parent":       {v2, "0::/a/b\n", "a/memory.max", gib, "768MiB"},
		"v2 sibling":      {v2, "0::/a/b\n", "a/c/memory.max", gib, "4GiB"},
		"v2 high":         {v2, "0::/a\n", "a/memory.high", gib, "768MiB"},
		"v1":              {v1, "4:memory:/a\n3:cpu:/b\n0::/\n", "a/memory.limit_in_bytes", gib, "768MiB"},
		"v1 subtree":      {v1Docker, "4:memory:/docker/x/a\n", "a/memory.limit_in_bytes", gib, "768MiB"},
		"v1 unlimited":    {v1, "4:memory:/\n", "memory.limit_in_bytes", "9223372036854771712\n", "4GiB"},
		"below the least": {v2, "0::/\n", "memory.max", "1000000\n", "256MiB"},
		"malformed":       {"x - cgroup2 \n\n", "0::/\nx\n", "memory.max", gib, "4GiB"},
	} {
		root := fstest.MapFS{
			"proc/meminfo":        {Data: []byte("MemTotal: 16777216 kB\n")},
			"proc/self/mountinfo": {Data: []byte(tc.mounts)},
			"proc/self/cgroup":    {Data: []byte(tc.groups)},
			"cg/" + tc.file:       {Data: []byte(tc.limit)},
		}
		require.Equal(t, tc.want, defaultMemory(root).String(), name)
	}
	require.EqualValues(t, memoryMin, defaultMemory(fstest.MapFS{}))
}

func TestGoMemoryLimitYieldsToLiveData(t *testing.T) {
	for _, tc := range []struct {
		live, want byteSize
		fits       bool
	}{{40, 124, true}, {120, 150, true}, {200, 250, false}} {
		limit, fits := goMemoryLimit(256, 100, tc.live)
		require.Equal(t, tc.want, limit)
		require.Equal(t, tc.fits, fits)
	}
}
