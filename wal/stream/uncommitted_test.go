package stream_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/sim"
	"github.com/weirmq/weir/wal/stream"
)

// storedEnd returns the offset up to which the bucket's objects hold the only stream, without a gap.
func (r *rig) storedEnd() (end int64) {
	ends := map[int64]int64{}
	for _, key := range r.w.Objects() {
		raw, _ := r.w.Object(key)
		runs, err := stream.DescribeObject("", raw)
		require.NoError(r, err)
		for _, run := range runs {
			ends[run.Start] = max(ends[run.Start], run.End)
		}
	}
	for ends[end] > end {
		end = ends[end]
	}
	return end
}

func TestRecordsBehindAnUnansweredCommitReachTheBucket(t *testing.T) {
	for name, tc := range map[string]struct {
		appends int
		faults  sim.Faults
	}{
		"one append":                  {appends: 1},
		"more than the pipeline fits": {appends: 40},
		"failing PUTs":                {appends: 40, faults: sim.Faults{StoreError: sim.Always / 3}},
	} {
		t.Run(name, func(t *testing.T) {
			r := newRig(t, sim.Config{Seed: 1}, 1)
			r.cfg.UploadBytes, r.cfg.ObjectBytes, r.cat.noQuorum = 16<<10, 16<<10, true
			r.do(func(h host.Host, sc *host.Scope) error {
				require.NoError(r, r.boot(h, sc))
				x := r.streams[0]
				require.NoError(r, r.append(sc, x, 3000, true))
				require.NoError(r, h.Sleep(sc, 2*r.cfg.UploadAge))
				for range tc.appends {
					require.NoError(r, r.append(sc, x, 3000, true))
				}
				brief, cancel := sc.Child(h.Now().Add(3 * time.Second))
				defer cancel()
				require.ErrorIs(r, r.e.Flush(brief), host.ErrTimeout)
				require.Less(r, r.storedEnd(), x.acked)

				r.w.SetFaults(tc.faults)
				trimmed := r.log.Trimmed()
				require.NoError(r, r.e.UploadUncommitted(sc))
				require.Equal(r, x.acked, r.storedEnd())
				require.Equal(r, trimmed, r.log.Trimmed())
				return r.stop(sc)
			})
		})
	}
}
