package run

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/fault"
	"github.com/weirmq/weir/sim"
	"github.com/weirmq/weir/sim/workload"
)

func TestASummaryHasOneCountOfCrashes(t *testing.T) {
	r := &Result{}
	r.fill(&workload.Result{
		Crashes: []string{"wal.commit sync before", "node read before, and again"},
		Aimed: []workload.AimHit{
			{Aim: workload.Aim{Window: "forward.sequenced", Fault: workload.AimCrash}},
			{Aim: workload.Aim{Window: "forward.sequenced", Fault: workload.AimPause}},
		},
		Fired: []sim.FaultCount{
			{Fault: fault.Crash, Count: 2}, {Fault: fault.CrashLoop, Count: 2}, {Fault: fault.Pause, Count: 1},
		},
	})
	var summary strings.Builder
	require.NoError(t, r.Write(&summary))
	require.Contains(t, summary.String(), `
crashes: 4
  at wal.commit sync before
  at node read before, and again
  at the protocol window forward.sequenced
  at a later start of a crash loop
`)
	require.Contains(t, summary.String(), fmt.Sprintf("other faults: 1 fired: %s 1\n", fault.Pause))
}
