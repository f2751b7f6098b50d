package run

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/sim/workload"
)

func TestAFailoverWithNothingElseIsTheClearestSpotLoss(t *testing.T) {
	for want, kinds := range map[spotClarity][]string{
		noRecovery:          {spotNotice, spotTakeover, spotLeader},
		completeDrain:       {spotNotice, spotLeader, spotResumed, spotTakeover},
		disturbedFailover:   {spotNotice, spotOther, spotTakeover, spotLeader, spotResumed},
		undisturbedFailover: {spotNotice, spotTakeover, spotLeader, spotResumed},
	} {
		var loss SpotLoss
		for _, kind := range kinds {
			loss.event(0, kind, "")
		}
		require.Equal(t, want, loss.clarity(), kinds)
	}
}

func TestAPauseThatBeganBeforeTheTimelineIsListed(t *testing.T) {
	pause := workload.Strike{Kind: workload.StrikeZombie, Grace: 2 * time.Second}
	loss := SpotLoss{From: -0.5, To: 3}
	loss.addOtherStrikes([]workload.Struck{
		{At: at(1), Node: "n1", Strike: pause}, {At: at(9), Node: "n2", Strike: pause}, {At: at(10), Node: "n2"},
		{At: at(14), Node: "n3", Strike: pause},
	}, 2)
	require.Len(t, loss.Events, 1)
	require.Equal(t, loss.From, loss.Events[0].At)
	require.Contains(t, loss.Events[0].Text, "on n2 since -1.000 s")
}

func TestAimedFaultsAreListedAndMakeATimelineLessClear(t *testing.T) {
	crash := workload.Aim{Window: "forward.appended", Fault: workload.AimCrash}
	hits := []workload.AimHit{
		{At: at(1), Machine: "n1", Aim: crash},
		{At: at(11), Machine: "n2", Aim: crash},
		{At: at(12), Machine: "n3", Aim: crash},
	}
	once, twice := &SpotLoss{From: -0.5, To: 3}, &SpotLoss{From: -0.5, To: 3}
	once.addAimedFaults(hits[:2], at(10))
	twice.addAimedFaults(hits, at(10))
	require.Equal(t, []Mark{{1, spotOther, "unrelated, on n2: crash inside the window forward.appended"}}, once.Events)
	require.True(t, once.clearerThan(twice))
	require.False(t, twice.clearerThan(once))
}
