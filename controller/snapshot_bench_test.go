package controller_test

import (
	"log/slog"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/controller"
	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/internal/host/oshost"
)

// BenchmarkSnapshotPause reports the longest wait for a command and the quorum round behind a lease, over b.N
// snapshots of 32 MiB of metadata with 10,000 partitions.
func BenchmarkSnapshotPause(b *testing.B) {
	for name, level := range map[string]metadata.Level{"level2": metadata.LevelBase, "level3": metadata.LevelStorage} {
		b.Run(name, func(b *testing.B) {
			h, err := oshost.New(oshost.Config{Data: b.TempDir(), Log: slog.DiscardHandler})
			require.NoError(b, err)
			defer h.Close(nil)
			sc := h.Root()
			u := uploadingTopic(b, sc, h, controller.Config{}, metadata.MaxPartitions)
			require.NoError(b, u.c.Upgrade(sc, level))
			for u.next%10 != 0 || u.c.Stats().Metadata < 32<<20 || u.snapshotBytes() < 32<<20 {
				u.mustCommit(b, sc)
			}
			var longest time.Duration
			for n := 0; b.Loop(); {
				for before := u.c.Stats().Snapshots; u.c.Stats().Snapshots == before; n++ {
					began := time.Now()
					_, err := block(sc, u.c, u.epoch, n)
					require.NoError(b, err)
					_, err = u.c.ReadIndex(sc)
					require.NoError(b, err)
					longest = max(longest, time.Since(began))
				}
			}
			b.ReportMetric(longest.Seconds()*1000, "max-pause-ms")
			b.ReportMetric(float64(u.snapshotBytes())/(1<<20), "MiB")
			require.NoError(b, u.c.Close(sc))
		})
	}
}
