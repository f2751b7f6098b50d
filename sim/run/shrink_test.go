package run

import (
	"context"
	"os"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/sim/workload"
)

func TestFailuresOfOneSortDifferInNumbersAlone(t *testing.T) {
	class := func(oracle, failure string) string { return (&Result{Oracle: oracle, Failure: failure}).class() }
	a := class("online:Answer", "seed 2, event 9, 2.1s: online:Answer: fetch of client 11 from orders/0: error code 1")
	b := class("online:Answer", "seed 3, event 812, 9s: online:Answer: fetch of client 3 from orders/2: error code 6")
	c := class("online:Answer", "seed 2, event 9, 2.1s: online:Answer: client 5 sent sequences up to 128")
	require.Equal(t, "online:Answer: fetch of client #", a)
	require.Equal(t, a, b)
	require.NotEqual(t, a, c)
	require.Equal(t, "history:Lost", class("history:Lost", "Lost: c1#3 of orders/0\nseed 3"))
	require.NotEqual(t, class("history:Lost", "x"), class("history:Vacuous", "x"), "what judged nothing found nothing")
	require.Empty(t, class("", ""))
}

func TestTheSizeOfAPlanCountsStrikesWhereThereAreAny(t *testing.T) {
	p := workload.Plan{}
	require.Zero(t, strikesIn(&p))
	p.Settings.Cluster = &workload.ClusterSettings{Strikes: make([]workload.Strike, 3)}
	require.Equal(t, 3, strikesIn(&p))
	size := PlanSize{Ops: 1, Faults: 2, OpsWas: 90, FaultsWas: 40}
	require.Equal(t, "from 90 operations and 40 faults to 1 and 2", size.String())
	size.Strikes, size.StrikesWas = 1, 17
	require.Equal(t, "from 90 operations, 40 faults and 17 strikes to 1, 2 and 1", size.String())
}

// shrinkAnything makes a plan small under a program in which every plan fails.
func shrinkAnything(ctx context.Context, t *testing.T, keep func(workload.Plan) error) error {
	s := Shrinker{Program: testProgram(t, "odd seeds fail"), Keep: keep}
	s.Program.ReplayArgs = []string{"--seed", "1"}
	_, err := s.Plan(ctx, *workload.NewPlan(1, workload.Plain()))
	return err
}

func TestAnInterruptedSearchHasKeptItsSmallestPlan(t *testing.T) {
	ctx, interrupt := context.WithCancel(t.Context())
	defer interrupt()
	var ops []int
	err := shrinkAnything(ctx, t, func(p workload.Plan) error {
		if ops = append(ops, len(p.Ops)); len(p.Ops) < ops[0] {
			interrupt()
		}
		return nil
	})
	require.ErrorIs(t, err, context.Canceled)
	require.Less(t, ops[len(ops)-1], ops[0])
}

func TestASearchEndsWhenItsPlanCannotBeKept(t *testing.T) {
	calls := 0
	err := shrinkAnything(t.Context(), t, func(workload.Plan) error { calls++; return os.ErrPermission })
	require.ErrorIs(t, err, os.ErrPermission)
	require.Equal(t, 1, calls)
}
