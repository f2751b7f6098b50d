package topicconfig

import (
	"math"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/broker/batch"
)

// TestSettingsMatchKafka compares the table with the output of testdata/KafkaSettings.java.
func TestSettingsMatchKafka(t *testing.T) {
	raw, err := os.ReadFile("testdata/kafka-4.4.tsv")
	require.NoError(t, err)
	lines := strings.Split(strings.TrimSpace(string(raw)), "\n")
	types := map[string]Type{"BOOLEAN": Boolean, "STRING": String, "INT": Int, "LONG": Long,
		"DOUBLE": Double, "LIST": List}
	ownDefaults := map[string]string{RetentionMs: "-1", "internal.segment.bytes": ""}
	common := slices.DeleteFunc(slices.Clone(Settings), func(s Setting) bool { return s.Name == MQTTPartitionBy })
	require.Len(t, common, len(lines)-1)
	for i, line := range lines[1:] {
		s, want := common[i], strings.Split(line, "\t")
		if v, ok := ownDefaults[s.Name]; ok {
			want[2] = v
		}
		require.Equal(t, []string{want[0], want[2], want[3]}, []string{s.Name, s.Default, s.Synonym})
		require.Equal(t, types[want[1]], s.Type, s.Name)
		for j, probe := range strings.Split(lines[0], "|") {
			_, err := Overrides{}.Apply([]Change{{Set, s.Name, probe}})
			require.Equal(t, want[4][j] == 'y', err == nil, "%s=%q: %v", s.Name, probe, err)
		}
	}
}

func TestEverySettingIsDocumented(t *testing.T) {
	guide, err := os.ReadFile("../../../../docs/use/topics.md")
	require.NoError(t, err)
	reference, err := os.ReadFile("../../../../docs/reference/kafka-options.md")
	require.NoError(t, err)
	page := string(guide) + string(reference)
	for _, s := range Settings {
		require.True(t, strings.Contains(page, "`"+s.Name+"`"), s.Name)
	}
}

func TestApply(t *testing.T) {
	for _, c := range []struct {
		change    Change
		want, err string
	}{
		{change: Change{Set, RetentionMs, " +07 "}, want: "7"},
		{change: Change{Delete, maxCompactLag, ""}, want: maxLong},
		{change: Change{Append, CleanupPolicy, "compact,delete"}, want: "delete,compact"},
		{change: Change{Subtract, CleanupPolicy, "delete"}, want: ""},
		{change: Change{Subtract, CleanupPolicy, "other"}, want: "delete"},
		{change: Change{Append, CleanupPolicy, "other"}, err: "expected a comma-separated list"},
		{change: Change{Append, RetentionMs, "1"}, err: "not a list"},
		{change: Change{Set, "retention", "1"}, err: "unknown topic setting"},
		{change: Change{Set, minCompactLag, "11"}, err: "must not exceed"},
		{change: Change{Append, CleanupPolicy, strings.Repeat(",", 1<<15)}, err: "the limit is 32767"},
	} {
		before := Overrides{{Key: maxCompactLag, Value: "10"}}
		after, err := before.Apply([]Change{c.change})
		require.Equal(t, "10", before.value(maxCompactLag))
		if c.err != "" {
			require.ErrorContains(t, err, c.err)
			continue
		}
		require.NoError(t, err)
		require.Equal(t, c.want, after.value(c.change.Name))
	}
}

func TestRetentionNeedsTheDeletePolicy(t *testing.T) {
	server := Overrides{{Key: RetentionMs, Value: "5"}, {Key: RetentionBytes, Value: "6"}}
	for policy, want := range map[string][2]int64{
		"delete": {5, 7}, "compact,delete": {5, 7}, "compact": {-1, -1}, "": {-1, -1},
	} {
		c := Resolve(Overrides{{Key: CleanupPolicy, Value: policy}, {Key: RetentionBytes, Value: "7"}}, server)
		require.Equal(t, want, [2]int64{c.RetentionMs, c.RetentionBytes}, policy)
	}
}

func TestTimestampBounds(t *testing.T) {
	bounds := Overrides{{Key: timestampBefore, Value: "10"}, {Key: timestampAfter, Value: "20"}}
	c, stamped := Resolve(bounds, nil), Resolve(bounds, Overrides{{Key: timestampType, Value: "LogAppendTime"}})
	for ts, ok := range map[int64]bool{
		math.MinInt64: false, -1: true, 989: false, 990: true, 1020: true, 1021: false, math.MaxInt64: false,
	} {
		require.Equal(t, ok, c.CheckRecord(&batch.Record{Timestamp: ts}, 0, 1000) == nil, "timestamp %d", ts)
	}
	require.NoError(t, stamped.CheckRecord(&batch.Record{Timestamp: math.MaxInt64}, 0, 1000))
}

// FuzzApply checks that a stored value is accepted again unchanged.
func FuzzApply(f *testing.F) {
	f.Add(uint8(0), uint8(Append), " compact ,delete")
	f.Add(uint8(10), uint8(Set), "0:1,,2:3")
	f.Fuzz(func(t *testing.T, setting, op uint8, value string) {
		name := Settings[int(setting)%len(Settings)].Name
		first, _ := Overrides{}.Apply([]Change{{Operation(op % 4), name, value}})
		if stored, ok := first.Get(name); ok {
			second, err := first.Apply([]Change{{Set, name, stored}})
			require.NoError(t, err)
			require.Equal(t, first, second)
		}
	})
}

func TestTimestampsMayBeOneHourAheadByDefault(t *testing.T) {
	const now, hour = 1_800_000_000_000, 3_600_000
	c := Resolve(nil, nil)
	require.NoError(t, c.CheckRecord(&batch.Record{Timestamp: now + hour}, 0, now))
	require.ErrorIs(t, c.CheckRecord(&batch.Record{Timestamp: now + hour + 1}, 0, now), ErrTimestamp)

	unlimited := Overrides{{Key: timestampAfter, Value: maxLong}}
	c = Resolve(unlimited, nil)
	require.NoError(t, c.CheckRecord(&batch.Record{Timestamp: now * 1000}, 0, now))
}
