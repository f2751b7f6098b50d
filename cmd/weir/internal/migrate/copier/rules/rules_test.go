package rules

import (
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/broker/batch"
	"github.com/weirmq/weir/broker/importwire"
)

func verdict(err error) string {
	divergence, stops := errors.AsType[Divergence](err)
	switch {
	case err == nil:
		return "go on"
	case divergence.Overtaken():
		return "overtaken"
	case stops:
		return "stop"
	}
	return "wait"
}

func TestResume(t *testing.T) {
	base := Standing{
		Source: Bounds{10, 200, 200}, LeaderEpoch: 5, First: 10,
		Copy: importwire.Position{End: 100, SourceEpoch: 3}, EpochEnd: EpochEnd{3, 100},
	}
	for name, c := range map[string]struct {
		change func(*Standing)
		want   string
		next   int64
	}{
		"an election at the copy's end": {func(*Standing) {}, "go on", 100},
		"the stable offset fell":        {func(s *Standing) { s.Source = Bounds{10, 50, 90} }, "go on", 100},
		"retention reached the copy":    {func(s *Standing) { s.Source.Start = 100 }, "go on", 100},
		"retention passed the copy":     {func(s *Standing) { s.Source.Start = 101 }, "overtaken", 0},
		"truncated and grown again":     {func(s *Standing) { s.EpochEnd.End = 99 }, "stop", 0},
		"the copied epoch is gone":      {func(s *Standing) { s.EpochEnd = EpochEnd{2, 150} }, "stop", 0},
		"the source tracks no epochs":   {func(s *Standing) { s.EpochEnd = EpochEnd{-1, -1} }, "go on", 100},
		"retention passed an empty copy": {func(s *Standing) {
			s.First = 100
			s.Source.Start = 150
		}, "go on", 150},
		"truncated without an election": {func(s *Standing) {
			s.Source = Bounds{10, 90, 90}
			s.Refused = 100
		}, "stop", 0},
		"a stale leader": {func(s *Standing) {
			s.LeaderEpoch = 2
			s.EpochEnd = EpochEnd{-1, -1}
		}, "wait", 0},
	} {
		s := base
		c.change(&s)
		next, err := s.Resume(false)
		require.Equal(t, c.want, verdict(err), name)
		require.Equal(t, c.next, next, name)
		_, err = s.Resume(true)
		require.Equal(t, c.want == "go on" || c.want == "overtaken", err == nil, "%s, skipping what has expired", name)
	}
}

func TestSameSource(t *testing.T) {
	copied := importwire.Source{ClusterID: "a", TopicID: "x"}
	require.Equal(t, "go on", verdict(SameSource(copied, "a", &copied)))
	require.Equal(t, "go on", verdict(SameSource(importwire.Source{ClusterID: "a"}, "a", &copied)), "upgraded")
	require.Equal(t, "wait", verdict(SameSource(copied, "b", &copied)))
	require.Equal(t, "wait", verdict(SameSource(copied, "a", nil)))
	require.Equal(t, "stop", verdict(SameSource(copied, "a", &importwire.Source{ClusterID: "a", TopicID: "y"})))
}

func TestTombstones(t *testing.T) {
	rule := Tombstones{CaughtUp: time.UnixMilli(0), Kept: time.Second}
	compacted := Chunk{From: 5, To: 9, Compacted: true}
	require.Equal(t, "go on", verdict(rule.Check(0, 0, compacted, time.UnixMilli(1000))))
	require.Equal(t, "stop", verdict(rule.Check(0, 0, compacted, time.UnixMilli(1001))))
	require.Equal(t, "go on", verdict(rule.Check(0, 5, compacted, time.UnixMilli(1001))), "no key to revive")
	require.Equal(t, "go on", verdict(rule.Check(0, 0, Chunk{From: 5, To: 9}, time.UnixMilli(1001))), "nothing missed")
}

func TestCutover(t *testing.T) {
	require.Empty(t, Cutover{9, Bounds{0, 9, 9}, 9}.Obstacle())
	for want, c := range map[string]Cutover{
		"moved from 8 to 9":     {8, Bounds{0, 9, 9}, 9},
		"a transaction is open": {9, Bounds{0, 7, 9}, 7},
		"catch up":              {9, Bounds{0, 9, 9}, 8},
		"past the source's end": {9, Bounds{0, 9, 9}, 10},
	} {
		require.Contains(t, c.Obstacle(), want)
	}
}

func TestGateFollowsAGroupThatIsAlwaysAhead(t *testing.T) {
	var gate CommitGate
	for _, step := range []struct{ source, copyEnd, want int64 }{
		{10, 5, 0}, {20, 9, 0}, {30, 15, 10}, {40, 35, 30}, {40, 39, 0}, {40, 40, 40}, {3, 40, 3},
	} {
		commit, passed := gate.Pass(Commit{Offset: step.source}, step.copyEnd)
		require.Equal(t, step.want != 0, passed, "%+v", step)
		require.Equal(t, step.want, commit.Offset, "%+v", step)
	}
}

func TestCompare(t *testing.T) {
	for what, change := range map[string]func(*batch.Record){
		"the keys differ":       func(r *batch.Record) { r.Key = []byte{} },
		"the values differ":     func(r *batch.Record) { r.Value = nil },
		"the headers differ":    func(r *batch.Record) { r.Headers = []batch.Header{{Key: "h"}} },
		"the timestamps differ": func(r *batch.Record) { r.Timestamp++ },
	} {
		copied := logOf(1, 2)
		change(&copied.records[1])
		want := Comparison{Equal: 1, Differences: []Difference{{2, what}}}
		require.Equal(t, want, Compare(logOf(1, 2), copied, Compaction{true, true}))
	}
	require.Equal(t, []Difference{{1, "the source lacks the record"}, {3, "weir lacks the record"}},
		Compare(logOf(2, 3), logOf(1, 2), Compaction{}).Differences)
	require.Equal(t, Comparison{Equal: 1, CompactedAway: 1, Differences: []Difference{{3, "weir lacks the record"}}},
		Compare(logOf(2, 3), logOf(1, 2), Compaction{Source: true}))
	require.Equal(t, Comparison{}, Compare(&sliceLog{start: 3}, logOf(1, 2), Compaction{}))
}

func TestEstimates(t *testing.T) {
	seconds, known := SecondsLeft(1000, 900, 2*time.Second)
	require.True(t, known)
	require.InDelta(t, 18, seconds, 1e-9)
	_, known = SecondsLeft(900, 900, time.Second)
	require.False(t, known)

	next := Sample{Timestamp: 40_000, BytesPerOffset: 100}
	for retention, want := range map[Retention]float64{
		{90_000, -1}: 30, {-1, 70_000}: 20, {90_000, 70_000}: 20, {70_000, 70_000}: 10, {1000, -1}: 0, {-1, -1}: -1,
	} {
		seconds, known := retention.SecondsUntilOvertaken(next, 500, 10, time.UnixMilli(100_000))
		require.Equal(t, want >= 0, known, retention)
		require.InDelta(t, max(want, 0), seconds, 1e-9, retention)
	}
}

func TestSettingChanges(t *testing.T) {
	source := Settings{
		"retention.ms": {"604800000", false}, "flush.ms": {"9", false}, "compression.type": {"lz4", true},
		"leader.replication.throttled.replicas": {"0:1", true}, "message.timestamp.difference.max.ms": {"5", true},
		"message.timestamp.before.max.ms": {"7", false}, "message.timestamp.after.max.ms": {"6", true},
	}
	want := map[string]string{
		"retention.ms": "604800000", "compression.type": "lz4",
		"message.timestamp.before.max.ms": "5", "message.timestamp.after.max.ms": "6",
	}
	require.Equal(t, want, source.Changes(nil))
	copied := Settings{"flush.ms": {"1", true}} // since reset on the source
	for name, value := range want {
		copied[name] = Setting{value, true}
	}
	require.Equal(t, map[string]string{"flush.ms": "9"}, source.Changes(copied))
}

func TestBrokerDifferences(t *testing.T) {
	kafka := Settings{
		"log.retention.hours": {Value: "1"}, "log.roll.hours": {Value: "1"}, "min.insync.replicas": {Value: "2"},
	}
	weir := Settings{
		"log.retention.ms": {Value: "-1"}, "log.roll.ms": {Value: "3600000"}, "min.insync.replicas": {Value: "1"},
		"group.share.max.size": {Value: "9"},
	}
	require.Equal(t, []string{"the broker setting log.retention.ms is 3600000 on Kafka and -1 on weir"},
		BrokerDifferences(kafka, weir))
}
