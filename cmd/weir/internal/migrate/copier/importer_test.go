package copier

import (
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/broker/batch"
	"github.com/weirmq/weir/broker/importwire"
	"github.com/weirmq/weir/cmd/weir/internal/migrate/copier/kafkaio"
	"github.com/weirmq/weir/cmd/weir/internal/migrate/copier/rules"
)

// goldenNotes are stored formats, which every later release must read.
var goldenNotes = map[string]note{
	`{"tombstoneMs":0}`: {TombstoneMillis: new(int64(0))},
	`{"producer":{"id":7,"epoch":0},"anchors":[[120,118],[40,40]]}`: {
		Producer: &rules.Producer{ID: 7}, Anchors: [][2]int64{{120, 118}, {40, 40}},
	},
}

func TestNoteFormat(t *testing.T) {
	for text, want := range goldenNotes {
		got, err := decodeNote(text)
		require.NoError(t, err)
		require.Equal(t, want, got)
		require.Equal(t, text, *want.encode())
	}
}

func TestWatchFollowsACopyThatIsAlwaysBehind(t *testing.T) {
	p := &partition{known: true}
	compacted := &topic{partitions: []*partition{p}, note: note{TombstoneMillis: new(int64(1000))}}
	compacted.settings = rules.Settings{"cleanup.policy": {Value: "compact"}, "delete.retention.ms": {Value: "5000"}}
	w := newTombstoneWatch(compacted)
	for _, step := range []struct {
		now, source, copied, caughtUp int64
		kept                          time.Duration
	}{
		{1, 100, 0, 0, time.Second}, // the raised setting does not count yet
		{2, 200, 99, 0, time.Second},
		{3, 300, 100, 1, 5 * time.Second},
		{4, 400, 350, 3, 5 * time.Second},
		{5, 400, 400, 5, 5 * time.Second},
	} {
		p.source.Stable = step.source
		p.weir.End = step.copied
		w.observe(compacted, time.UnixMilli(step.now))
		require.Equal(t, rules.Tombstones{CaughtUp: time.UnixMilli(step.caughtUp), Kept: step.kept}, w.current, step)
	}
}

func TestFetchesTakeTurns(t *testing.T) {
	now := time.Unix(1000, 0)
	idle, polled := &feed{served: now.Add(-idlePoll)}, &feed{served: now}
	feeds := []*feed{idle, polled}
	for i := range 1000 {
		feeds = append(feeds, &feed{behind: true, served: now.Add(-time.Duration(i) * time.Second)})
	}
	longest := feeds[len(feeds)-1]
	chosen := due(feeds, true, now)
	require.Len(t, chosen, behindPerFetch+1)
	require.Same(t, longest, chosen[0])
	require.Same(t, idle, chosen[behindPerFetch])
}

func TestHugeGapsAreSplit(t *testing.T) {
	const base = importwire.SpanMax + 5
	b, err := batch.Build(batch.Plain(), batch.Record{})
	require.NoError(t, err)
	b.SetBaseOffset(base)
	chunk := rules.Chunk{To: 3 * base, Data: b}
	require.Equal(t, rules.Chunk{To: importwire.SpanMax, Epoch: -1}, firstPart(chunk, 0))
	require.Equal(t, rules.Chunk{To: base, Epoch: -1}, firstPart(chunk, importwire.SpanMax))
	require.Equal(t, rules.Chunk{To: base + 1, Data: b, Epoch: -1}, firstPart(chunk, base))
}

func TestAnOutageTakesOneLine(t *testing.T) {
	found := problems{}
	for _, subject := range []string{"b/0", "a/1", "a/0"} {
		found.add(subject, errors.New("no leader"))
	}
	found.add("c/0", nil)
	require.Equal(t, []string{"a/0 and 2 more: no leader"}, found.lines())
}

func TestAFailedListingDoesNotMakeAGroupLookEmpty(t *testing.T) {
	source := listing{groups: map[string]*kafkaio.Group{"listed": {}}}
	weir := listing{groups: map[string]*kafkaio.Group{"listed": {}, "unlisted": {}}}
	found := problems{}
	require.Len(t, pair(source, weir, found), 2)

	source.err = errors.New("a coordinator is loading")
	groups := pair(source, weir, found)
	require.Len(t, groups, 1)
	require.Equal(t, "listed", groups[0].name)
	require.EqualError(t, found.err(), "a coordinator is loading")
}
