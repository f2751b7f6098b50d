package stream_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/objectstore"
	"github.com/weirmq/weir/objectstore/bandwidth"
)

func TestPutsOverlapAsFarAsThatRaisesTheThroughput(t *testing.T) {
	for name, tc := range map[string]struct {
		walMiB, linkMB        int64 // 0 = no limit on all PUTs together
		concurrency           int
		offeredMB, wantMB     int
		mostPuts, leastMeanMB int
	}{
		"a moderate load keeps its object size": {1024, 0, 0, 250, 249, 5, 64},
		"a small WAL":                           {256, 0, 0, 1000, 700, 16, 10},
		"a saturated link":                      {1024, 150, 0, 1000, 135, 7, 50},
		"a fixed concurrency":                   {1024, 0, 4, 1000, 260, 4, 64},
	} {
		t.Run(name, func(t *testing.T) {
			r := modelRig(t, 3, 80+100*tc.linkMB) // the simulated store's time would add to that on the link
			r.wcfg.Capacity, r.cfg.UploadConcurrency = tc.walMiB<<20/modelScale, tc.concurrency
			r.cfg.UploadBytes = min(r.cfg.UploadBytes, r.wcfg.Capacity/8)
			r.wrap = func(h host.Host, store objectstore.Store) objectstore.Store {
				return bandwidth.New(h, tc.linkMB*1e6/modelScale).Store(store, bandwidth.Upload)
			}
			r.do(func(h host.Host, sc *host.Scope) error {
				require.NoError(r, r.boot(h, sc))
				r.offerLoad(sc, tc.offeredMB, 1500*time.Second/time.Duration(tc.wantMB))
				const samples = 16
				before, mb, puts := r.e.Stats(), 0.0, 0
				for range samples {
					got, _ := r.offerLoad(sc, tc.offeredMB, 150*time.Second/time.Duration(tc.wantMB))
					mb += got / samples
					puts = max(puts, r.e.Stats().PutsInFlight)
				}
				after := r.e.Stats()
				meanMB := int((after.PutBytes - before.PutBytes) / (after.Puts - before.Puts) * modelScale / 1e6)
				t.Logf("%.0f MB/s, up to %d PUTs of %d MB", mb, puts, meanMB)
				require.GreaterOrEqual(r, mb, float64(tc.wantMB))
				require.LessOrEqual(r, puts, tc.mostPuts)
				require.GreaterOrEqual(r, meanMB, tc.leastMeanMB)
				return r.stop(sc)
			})
		})
	}
}
