package run

import (
	"path/filepath"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/fault"
	"github.com/weirmq/weir/sim/check"
	"github.com/weirmq/weir/sim/workload"
)

func TestTheSpotLossIsCleanAndItsPlanReplays(t *testing.T) {
	loss, err := FindSpotLoss()
	require.NoError(t, err)
	require.Nil(t, loss.Failed)

	file := filepath.Join(t.TempDir(), SpotLossPlanJSON)
	require.NoError(t, SavePlan(file, SpotLossPlan()))
	plan, err := LoadPlan(file)
	require.NoError(t, err)
	r := Seed(Replay(plan), SeedOptions{Seed: plan.Seed})
	require.Equal(t, loss.Hash, r.Hash, "recording must not change the run")
	for _, f := range r.Fired {
		if f.Fault != fault.SameSequence.String() { // a producer's retry at the new leader counts as one
			require.Zero(t, f.Count, f.Fault)
		}
	}
}

func TestAnUncleanSpotLossIsRefused(t *testing.T) {
	for _, c := range []struct {
		name   string
		change func(*SpotLoss)
		says   string
	}{
		{"clean", func(*SpotLoss) {}, ""},
		{"no drain", func(l *SpotLoss) { l.Events = slices.Delete(l.Events, 1, 2) }, "expected the events"},
		{"late leader", func(l *SpotLoss) { l.Partitions[0].Leaders[0].From = -0.5 }, "orders/0 had no serving leader"},
		{"no write", func(l *SpotLoss) { l.Partitions[0].Acks = []float64{1} }, "orders/0 had no serving leader"},
	} {
		t.Run(c.name, func(t *testing.T) {
			loss := &SpotLoss{From: -1, Partitions: []SpotPartition{
				{Name: "orders/0", Leaders: []LeaderSpan{{"n3", -1, 0.1}}, Acks: []float64{-0.5, 1}},
			}}
			for _, kind := range []string{
				spotNotice, spotDrain, spotLeader, spotResumed, spotDown, spotFenced, spotTakeover, spotWALReleased,
			} {
				loss.event(0, kind, "")
			}
			c.change(loss)
			if c.says == "" {
				require.NoError(t, loss.checkClean())
				return
			}
			require.ErrorContains(t, loss.checkClean(), c.says)
		})
	}
}

func TestSpotLossEvents(t *testing.T) {
	live := metadata.Broker{Live: true}
	views := []clusterView{
		{at: at(1), leaders: []string{"n2", "n1"}, broker: live, wals: 1},
		{at: at(10.25), leaders: []string{"n2", "n1"}, broker: metadata.Broker{Live: true, Draining: true}, wals: 1},
		{at: at(13), leaders: []string{"", "n1"}, wals: 1, takeover: "n1"},
		{at: at(14), leaders: []string{"n1", "n1"}, wals: 1, takeover: "n1"},
		{at: at(15), leaders: []string{"n1", "n1"}},
		{at: at(60), leaders: []string{"n1", "n1"}},
	}
	produce := func(s float64, outcome check.Outcome) check.Op {
		return check.Op{Kind: check.Produce, Outcome: outcome, Return: int64(at(s)),
			Partition: check.Partition{Topic: workload.Topic}}
	}
	ops := []check.Op{produce(14.5, check.OK), produce(2, check.OK), produce(9.5, check.OK), produce(12, check.Failed)}
	lives := []Life{{at(0), "n2", true}, {at(10.5), "n2", false}}

	loss := &SpotLoss{Node: "n2"}
	loss.describe(at(10), views, lives, ops)
	require.Equal(t, []Mark{
		{0, spotNotice, "n2 receives a termination notice"},
		{0.25, spotDrain, "n2 starts to drain"},
		{0.5, spotDown, "n2 terminates"},
		{3, spotFenced, "the controller fences n2"},
		{3, spotTakeover, "n1 takes over the WAL of n2"},
		{4, spotLeader, "n1 leads orders/0"},
		{4.5, spotResumed, "every partition of n2 has acknowledged a write again"},
		{5, spotWALReleased, "the WAL of n2 is fully uploaded and released"},
	}, loss.Events)
	require.Equal(t, []SpotPartition{
		{Name: "orders/0", Affected: true, Gap: 5, Acks: []float64{-0.5, 4.5},
			Leaders: []LeaderSpan{{"n2", -1, 0.5}, {"n1", 4, 6}}},
		{Name: "orders/1", Leaders: []LeaderSpan{{"n1", -1, 6}}},
	}, loss.Partitions)

	returned := &SpotLoss{Node: "n2"}
	returned.describe(at(10), views, append(lives, Life{at(20), "n2", true}), ops)
	require.Empty(t, returned.Events, "a broker that restarts was not lost")

	silent := &SpotLoss{Node: "n2"}
	silent.describe(at(10), views, lives, ops[1:])
	require.False(t, silent.hasInOrder(spotResumed))
}

func TestARestartedLeaderLeadsAgainFromItsNewEpoch(t *testing.T) {
	view := func(s float64, epoch int64) clusterView {
		return clusterView{at: at(s), leaders: []string{"n1"}, epochs: map[string]int64{"n1": epoch}}
	}
	views := []clusterView{view(1, 1), view(4.5, 1), view(5, 2), view(9, 2)}
	lives := []Life{{at(0), "n1", true}, {at(3), "n1", false}, {at(4), "n1", true}}
	require.Equal(t, []LeaderSpan{{"n1", 1, 3}, {"n1", 5, 9}}, leaderSpans(0, views, lives, seconds))
}
