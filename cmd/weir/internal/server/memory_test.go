package server

import (
	"os"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/spf13/pflag"
	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/cmd/weir/internal/cli"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/sim"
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
		live, want cli.ByteSize
		fits       bool
	}{{40, 124, true}, {120, 150, true}, {200, 250, false}} {
		limit, fits := goMemoryLimit(256, 100, tc.live)
		require.Equal(t, tc.want, limit)
		require.Equal(t, tc.fits, fits)
	}
}

func TestAControllerOnlyNodeTakesMoreOfItsMachine(t *testing.T) {
	small := fstest.MapFS{"proc/meminfo": {Data: []byte("MemTotal: 983040 kB\n")}}
	require.Equal(t, "640MiB", defaultControllerMemory(small).String())

	load := func(args ...string) cli.ByteSize {
		var c serverConfig
		f := pflag.NewFlagSet("server", pflag.ContinueOnError)
		c.flags(f)
		require.NoError(t, f.Parse(append(args, "--cluster-listen=127.0.0.1:1", "--objstore-config=store.yaml")))
		require.NoError(t, c.load(f))
		return c.Memory
	}
	usual := defaultMemory(os.DirFS("/"))
	require.Equal(t, usual, load())
	require.Equal(t, defaultControllerMemory(os.DirFS("/")), load("--roles=controller"))
	require.Equal(t, usual, load("--roles=controller", "--memory="+usual.String()))
	t.Setenv("WEIR_MEMORY", "300MiB")
	require.Equal(t, "300MiB", load("--roles=controller").String())
}

func TestAControllerWarnsOfMetadataThatOutgrowsItsMemory(t *testing.T) {
	var log strings.Builder
	world := sim.New(sim.Config{Seed: 1, Log: &log})
	require.NoError(t, world.Do(world.Machine("c0"), func(h host.Host, sc *host.Scope) error {
		w := controllerMemoryWatch{h: h, memory: 640 << 20}
		for _, mib := range []int64{1, 16, 1, 10, 10} { // one high estimate proves nothing
			w.check(mib << 20)
		}
		require.Empty(t, log.String())
		for range 5 {
			w.check(16 << 20)
		}
		require.Contains(t, log.String(), "with --memory 1280MiB, on machines or containers with at least 1920MiB")

		w = controllerMemoryWatch{h: h, memory: 1280 << 20, last: 16 << 20}
		w.check(16 << 20)
		require.Equal(t, 1, strings.Count(log.String(), "outgrowing"), "following the advice ends the warning")
		return sc.Err()
	}))
	require.NoError(t, world.Close())
}
