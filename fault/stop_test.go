package fault_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/fault"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/sim"
)

// TestTheWholeProcessStopsBeforeTheCallThatThePlanNames: somebody else's time stands still as well.
func TestTheWholeProcessStopsBeforeTheCallThatThePlanNames(t *testing.T) {
	const stop = 2 * time.Second
	onDisk(t, plan(t, "0s #2 n1:v/sync C2.stop for="+stop.String()), func(m *machine) {
		stopped, longest := make(chan struct{}), make(chan time.Duration)
		most, last := time.Duration(0), time.Now()
		go func() {
			for {
				select {
				case <-stopped:
					longest <- max(most, time.Since(last))
					return
				case <-time.After(time.Millisecond):
					now := time.Now()
					most, last = max(most, now.Sub(last)), now
				}
			}
		}()
		f := m.open(t, "f", host.Create)
		write(t, f, 0, "one")
		require.NoError(t, f.Sync())
		m.struck(t, fault.ProcessStop, 0)
		write(t, f, 0, "two")
		require.NoError(t, f.Sync())
		m.struck(t, fault.ProcessStop, 1)
		close(stopped)
		require.GreaterOrEqual(t, <-longest, stop/2) // on a busy machine the signal is late, and its end is not
		require.NoError(t, f.Close())
	})
}

func TestAStopNamesACallOfThisMachine(t *testing.T) {
	for _, good := range []string{"weir:wal/read", "weir:cluster/sync", "weir>clients", "*"} {
		require.NoError(t, fault.CheckReal(plan(t, "0s "+good+" C2.stop"), "weir"), good)
	}
	for _, bad := range []string{"weir", "weir:wal", "weir:wal/rename", "clients>weir", "other:wal/sync"} {
		require.ErrorContains(t, fault.CheckReal(plan(t, "0s "+bad+" C2.stop"), "weir"), "weir:wal/sync", bad)
	}
}

func TestAHostThatCannotBeStoppedRefusesToBe(t *testing.T) {
	w := sim.New(sim.Config{Seed: 1})
	defer w.Close()
	require.NoError(t, w.Do(w.Machine("m"), func(h host.Host, _ *host.Scope) error {
		_, err := fault.Wrap(h, plan(t, "0s m:v/sync C2.stop"), "m")
		require.ErrorContains(t, err, "remove C2.stop")
		return nil
	}))
}
