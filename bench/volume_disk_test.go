package main

import (
	"fmt"
	"path/filepath"
	"runtime"
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/internal/launch"
)

// BenchmarkAdaptiveCommitsOnDisk prints the real-time table of docs/wal-commit.md. Two servers take turns on the disk
// of the temporary directory, and each is stopped while the other runs.
func BenchmarkAdaptiveCommitsOnDisk(b *testing.B) {
	const rounds, window = 41, 100 * time.Millisecond
	runtime.LockOSThread() // the children's death signal belongs to the thread that started them
	dir := b.TempDir()
	weir, err := build(dir, "github.com/weirmq/weir/cmd/weir")
	require.NoError(b, err)
	var servers []*server
	for _, policy := range []string{"immediate", "adaptive"} {
		addr, err := launch.FreeAddr()
		require.NoError(b, err)
		s, err := start(policy, launch.WeirReady, weir, "server", "--listen", addr, "--http", "",
			"--data", filepath.Join(dir, policy), "--memory", "512MiB", "--wal-size", "256MiB", "--wal-commit", policy,
			"--upload-age", "1m")
		require.NoError(b, err)
		defer s.Kill()
		servers = append(servers, s)
	}
	turn := func(c kase, s *server, d time.Duration) sample {
		require.NoError(b, s.resume())
		got, err := c.run(s, d)
		require.NoError(b, err)
		require.NoError(b, s.pause())
		return got
	}
	cases := []kase{
		{name: "32 producers", record: 1 << 10, parts: 32, inFlight: 1},
		{name: "4 producers", record: 1 << 10, parts: 4, inFlight: 1},
		{name: "1 producer", record: 1 << 10, parts: 1, inFlight: 1},
		{name: "256 KiB batches", record: 1 << 10, full: true, parts: 4, inFlight: 4},
	}
	for _, s := range servers {
		for _, c := range cases {
			require.NoError(b, createTopic(s.addr, c.topic(), c.parts))
		}
		turn(cases[len(cases)-1], s, time.Second) // past the WAL's first lap
		turn(cases[0], s, time.Second)            // until those batches are uploaded
	}
	syscall.Sync()
	fmt.Println("\n| Load | `immediate`, requests/s | `adaptive`, requests/s | Ratio (quartiles) | CPU per request, ratio |")
	fmt.Println("| --- | ---: | ---: | ---: | ---: |")
	for _, c := range cases {
		var sums [2]sample
		var ratios []float64
		for round := range rounds {
			var pair [2]sample
			for _, i := range []int{round % 2, 1 - round%2} {
				pair[i] = turn(c, servers[i], window)
				sums[i].add(pair[i])
			}
			ratios = append(ratios, pair[1].perSecond()/pair[0].perSecond())
		}
		slices.Sort(ratios)
		fmt.Printf("| %s | %.0f | %.0f | %.2f (%.2f-%.2f) | %.2f |\n", c.name, sums[0].perSecond(), sums[1].perSecond(),
			ratios[rounds/2], ratios[rounds/4], ratios[rounds*3/4], sums[1].cpuPerRequest()/sums[0].cpuPerRequest())
	}
}
