package sim_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/fault"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/sim"
)

func TestNoFaultBeginsInACalmPeriodOrLastsIntoIt(t *testing.T) {
	const second = host.Time(time.Second)
	outage := func(at host.Time) fault.Step {
		return fault.Step{At: at, Nth: 1, Kind: fault.StoreOutage, Target: sim.StoreNode, For: time.Minute}
	}
	var fired []fault.Step
	cfg := sim.Config{Seed: 1, Plan: fault.Plan{outage(8 * second), outage(15 * second)}}
	*cfg.Faults.Of(fault.StoreNotApplied) = sim.Always
	cfg.OnFault = func(s fault.Step) { fired = append(fired, s) }
	w := sim.New(cfg)
	t.Cleanup(func() { require.NoError(t, w.Close()) })
	sim.AddCalmPeriod(w, 10*second, 20*second)

	served := map[host.Time]bool{}
	require.NoError(t, w.Do(w.Machine("client"), func(h host.Host, sc *host.Scope) error {
		for _, at := range []host.Time{5 * second, 11 * second, 16 * second, 21 * second} {
			if err := h.Sleep(sc, at.Sub(w.Now())); err != nil {
				return err
			}
			served[at] = w.Store(h).Delete(sc, "key") == nil
		}
		return nil
	}))
	want := map[host.Time]bool{5 * second: false, 11 * second: true, 16 * second: true, 21 * second: false}
	require.Equal(t, want, served)
	for _, s := range fired {
		require.True(t, s.Ends() <= 10*second || s.At >= 20*second, "%v", s)
	}
}
