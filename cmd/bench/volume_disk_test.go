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

	"github.com/weirmq/weir/internal/harness/launch"
)

// diskPolicies has immediate twice: the difference between those two servers is the noise.
var diskPolicies = [...]string{"immediate", "adaptive", "immediate"}

// BenchmarkAdaptiveCommitsOnDisk compares the commit policies on a real disk. The servers take turns on
// the disk of the temporary directory, and each is stopped while another runs.
func BenchmarkAdaptiveCommitsOnDisk(b *testing.B) {
	const rounds, window = 45, 100 * time.Millisecond
	runtime.LockOSThread() // the children's death signal belongs to the thread that started them
	dir := b.TempDir()
	weir, err := build(dir, "github.com/weirmq/weir/cmd/weir")
	require.NoError(b, err)
	var servers []*server
	for i, policy := range diskPolicies {
		addr, err := launch.FreeAddr()
		require.NoError(b, err)
		s, err := start(policy, launch.WeirReady, weir, "server", "--listen", addr, "--http", "",
			"--data", filepath.Join(dir, fmt.Sprint(i)), "--memory", "512MiB", "--wal-size", "256MiB", "--wal-commit", policy,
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
	fmt.Println("\n| Load | Policy | Requests/s | Ratio (quartiles) | Broker CPU per request, µs |")
	fmt.Println("| --- | --- | ---: | ---: | ---: |")
	for _, c := range cases {
		var sums [len(diskPolicies)]sample
		var ratios [len(diskPolicies)][]float64
		for round := range rounds {
			var got [len(diskPolicies)]sample
			for k := range servers {
				i := (round + k) % len(servers)
				got[i] = turn(c, servers[i], window)
			}
			for i := range servers {
				sums[i].add(got[i])
				ratios[i] = append(ratios[i], got[i].perSecond()/got[0].perSecond())
			}
		}
		for i, r := range ratios {
			slices.Sort(r)
			fmt.Printf("| %s | `%s` | %.0f | %.2f (%.2f-%.2f) | %.1f |\n", c.name, diskPolicies[i], sums[i].perSecond(),
				r[rounds/2], r[rounds/4], r[rounds*3/4], sums[i].cpuPerRequest()*1e6)
		}
	}
}
