package stream_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/internal/host"
)

// A deletion of records waits for this checkpoint. The append puts the range back among those that owe an upload
// before the request arrives, and is not yet durable, so the flush has no record to upload.
func TestFlushWritesARequestedCheckpointWhileAnAppendIsInFlight(t *testing.T) {
	r := largeRig(t, 1, 100<<10)
	x := r.streams[0]
	r.do(func(h host.Host, sc *host.Scope) error {
		require.NoError(r, r.boot(h, sc))
		for range 2 {
			require.NoError(r, r.append(sc, x, 100, true))
			require.NoError(r, r.e.Flush(sc))
		}
		uploaded, lags := x.s.CheckpointLag()
		require.True(r, lags)

		require.NoError(r, r.append(sc, x, 100, false))
		x.s.RequestCheckpoint(uploaded)
		require.NoError(r, r.e.Flush(sc))
		_, lags = x.s.CheckpointLag()
		require.False(r, lags)
		return r.stop(sc)
	})
}
