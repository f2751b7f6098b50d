package main

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/wal"
)

var (
	usualVolume = cloudVolume{iops: 3000, bandwidth: 125 << 20, sync: time.Millisecond}
	// throttledVolume is usualVolume when other users take nine tenths of its IOPS.
	throttledVolume = cloudVolume{iops: 300, bandwidth: 125 << 20, sync: time.Millisecond}

	loneProducer = volumeLoad{name: "1 producer", producers: 1, inFlight: 1}
	closedLoop   = volumeLoad{name: "32 producers", producers: 32, inFlight: 1}
	fixedRate    = volumeLoad{name: "10,000/s, even", producers: 32, rate: 10_000}
	randomRate   = volumeLoad{name: "2,000/s, Poisson", producers: 32, rate: 2000, poisson: true}
	largeBatches = volumeLoad{name: "256 KiB batches", producers: 4, inFlight: 4, large: true}

	immediate = wal.CommitPolicy{}
	adaptive  = wal.CommitPolicy{Adaptive: true}
	byTime    = wal.CommitPolicy{Delay: 2 * time.Millisecond}
	bySize    = wal.CommitPolicy{Delay: 2 * time.Millisecond, Bytes: 32 << 10}
	byRate    = wal.CommitPolicy{Rate: 250}
)

// BenchmarkCommitPolicies prints the simulated tables of docs/evidence/performance.md. Every run prints the same
// figures.
func BenchmarkCommitPolicies(b *testing.B) {
	for _, table := range []struct {
		volume cloudVolume
		loads  []volumeLoad
	}{
		{usualVolume, []volumeLoad{loneProducer, closedLoop, fixedRate, randomRate, largeBatches}},
		{throttledVolume, []volumeLoad{closedLoop, fixedRate}},
	} {
		fmt.Printf("\n%d IOPS\n\n| Load | Policy | Records/s | p50 ms | p99 ms | Commits/s | IOPS |\n", table.volume.iops)
		fmt.Println("| --- | --- | ---: | ---: | ---: | ---: | ---: |")
		for _, load := range table.loads {
			name := load.name
			for _, policy := range []wal.CommitPolicy{immediate, adaptive, byTime, bySize, byRate} {
				r := runOnVolume(b, table.volume, load, policy, 2*time.Second)
				fmt.Printf("| %s | `%s` | %.0f | %.2f | %.2f | %.0f | %.0f |\n",
					name, policy, r.records, r.p50.Seconds()*1e3, r.p99.Seconds()*1e3, r.commits, r.iops)
				name = ""
			}
		}
	}
}

const volumeTestWindow = 200 * time.Millisecond // of virtual time

func TestAdaptiveCommitsMergeClosedLoopProducers(t *testing.T) {
	for _, volume := range []cloudVolume{usualVolume, throttledVolume} {
		before := runOnVolume(t, volume, closedLoop, immediate, volumeTestWindow)
		after := runOnVolume(t, volume, closedLoop, adaptive, volumeTestWindow)
		require.Greater(t, after.records, 1.25*before.records, "%d IOPS", volume.iops)
		require.Less(t, after.p50, before.p50, "%d IOPS", volume.iops)
		require.Less(t, after.commits/after.records, 0.6*before.commits/before.records, "%d IOPS", volume.iops)
	}
}

func TestAdaptiveCommitsDelayNeitherALoneProducerNorAnOpenLoop(t *testing.T) {
	for _, load := range []volumeLoad{loneProducer, fixedRate, randomRate} {
		r := runOnVolume(t, usualVolume, load, adaptive, volumeTestWindow)
		require.Zero(t, r.delayed, load.name)
		require.Greater(t, r.commits, 500.0, load.name)
	}
}

func TestCommitRateKeepsAVolumeBelowItsIOPS(t *testing.T) {
	unlimited := runOnVolume(t, throttledVolume, fixedRate, immediate, volumeTestWindow)
	limited := runOnVolume(t, throttledVolume, fixedRate, byRate, volumeTestWindow)
	require.InDelta(t, throttledVolume.iops, unlimited.iops, 5)
	require.InDelta(t, byRate.Rate, limited.commits, 5)
	require.InEpsilon(t, fixedRate.rate, limited.records, 0.03)
	require.Less(t, limited.p50, unlimited.p50)
}
