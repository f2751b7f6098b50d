package stream_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/sim"
)

// TestRecordsThatWaitForOthersAreNoStall: whoever stalls is replaced by others, which must not happen to who has little
// to upload.
func TestRecordsThatWaitForOthersAreNoStall(t *testing.T) {
	r := newRig(t, sim.Config{Seed: 41}, 1)
	r.cfg.UploadAge = 10 * time.Minute
	r.do(func(h host.Host, sc *host.Scope) error {
		r.tasks = sc
		require.NoError(r, r.boot(h, sc))
		require.NoError(r, r.append(sc, r.streams[0], 500, true))
		require.NoError(r, h.Sleep(sc, 9*time.Minute))
		require.Positive(r, r.e.Stats().PendingBytes)
		require.Zero(r, r.e.Stats().UploadStall)
		r.w.SetFaults(sim.Faults{StoreError: sim.Always})
		require.NoError(r, h.Sleep(sc, 4*time.Minute))
		require.InDelta(r, 3*time.Minute, r.e.Stats().UploadStall, float64(10*time.Second))
		r.w.SetFaults(sim.Faults{})
		require.NoError(r, h.Sleep(sc, time.Minute))
		require.Zero(r, r.e.Stats().PendingBytes)
		require.Zero(r, r.e.Stats().UploadStall)
		return r.stop(sc)
	})
}

// TestAStallEndsWithWhatWasToBeUploaded: a topic is deleted whose records could not be uploaded. One that comes long
// after that has not waited since then.
func TestAStallEndsWithWhatWasToBeUploaded(t *testing.T) {
	r, _ := withheldCheckpoint(t, 43)
	bad, good := r.streams[0], r.streams[1]
	r.streams = r.streams[1:] // the other cannot be opened
	r.do(func(h host.Host, sc *host.Scope) error {
		require.NoError(r, r.boot(h, sc))
		require.NoError(r, h.Sleep(sc, 5*time.Minute))
		require.Positive(r, r.e.Stats().UploadStall)
		r.e.Drop(bad.id)
		require.NoError(r, h.Sleep(sc, 10*time.Minute))
		require.Zero(r, r.e.Stats().PendingBytes)
		require.NoError(r, r.append(sc, good, 500, true))
		require.Positive(r, r.e.Stats().PendingBytes)
		require.Zero(r, r.e.Stats().UploadStall)
		return nil
	})
}

// TestAKeyThatMayBeGivenUpIsNotUsedAgain: metadata gave it up, and nobody heard that. Commits under it are refused.
func TestAKeyThatMayBeGivenUpIsNotUsedAgain(t *testing.T) {
	r := newRig(t, sim.Config{Seed: 42}, 1)
	r.cfg.UploadAge, r.cfg.RetryMax = 1<<50, time.Second
	r.do(func(h host.Host, sc *host.Scope) error {
		require.NoError(r, r.boot(h, sc))
		require.NoError(r, r.e.Flush(sc))
		require.NoError(r, r.append(sc, r.streams[0], 6000, true))
		try := func(f sim.Faults, d time.Duration) {
			r.w.SetFaults(f)
			limit, cancel := sc.Child(h.Now().Add(d))
			defer cancel()
			require.Error(r, r.e.Flush(limit))
		}
		try(sim.Faults{StoreError: sim.Always}, 100*time.Millisecond) // the object has its key
		for r.e.Evict() {
		}
		r.cat.unheard = 1000
		try(sim.Faults{ReadError: sim.Always}, 2*time.Second)
		require.Less(r, r.cat.unheard, 1000)
		r.cat.unheard = 0
		r.w.SetFaults(sim.Faults{})
		limit, cancel := sc.Child(h.Now().Add(time.Minute))
		defer cancel()
		require.NoError(r, r.e.Flush(limit))
		return r.stop(sc)
	})
}
