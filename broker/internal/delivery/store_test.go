package delivery

import (
	"encoding/hex"
	"flag"
	"math"
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/weirmq/weir/broker/internal/delivery/queue"
)

var rewrite = flag.Bool("rewrite", false, "rewrite the golden files")

func key(topic byte, partition int32) Key { return Key{Topic: [16]byte{topic}, Partition: partition} }

func load(k Key, leaderEpoch int32, initial int64) Entry {
	e := StartingAt(k, initial)
	e.LeaderEpoch = leaderEpoch
	return e
}

// write continues from the result of a load.
func write(loaded Result, sequence uint64, floor int64, runs ...queue.Run) Entry {
	e := loaded.Entry
	e.Sequence, e.Progress = sequence, queue.Progress{Floor: floor, Runs: runs}
	return e
}

func (s *store) run(k Kind, e Entry) Result {
	return s.execute(&Command{Kind: k, Group: "g", limit: 1000, Entries: []Entry{e}})[0]
}

func TestOnlyTheLatestLoadMayWrite(t *testing.T) {
	k := key(1, 0)
	for name, intervene := range map[string]func(*store){
		"a new leader":          func(s *store) { s.run(KindUpdate, load(k, 4, 0)) },
		"the same leader again": func(s *store) { s.run(KindUpdate, load(k, 3, 0)) },
		"a reset":               func(s *store) { s.run(KindReset, StartingAt(k, 2)) },
		"a deletion":            func(s *store) { s.run(KindDeleteTopics, Entry{Key: k}) },
		"a group of the same name": func(s *store) {
			s.run(KindDeleteGroup, Entry{})
			s.run(KindUpdate, load(k, 3, 0))
		},
	} {
		t.Run(name, func(t *testing.T) {
			s := newStore()
			loaded := s.run(KindUpdate, load(k, 3, 5))
			intervene(s)
			before := s.Snapshot()
			require.Equal(t, Fenced, s.run(KindUpdate, write(loaded, 1, 9)).Verdict)
			require.Equal(t, before, s.Snapshot())
		})
	}
}

func TestALoadReturnsTheNewestWrite(t *testing.T) {
	s, k := newStore(), key(1, 0)
	loaded := s.run(KindUpdate, load(k, 3, 5))
	require.EqualValues(t, 5, loaded.Floor)
	require.Equal(t, Applied, s.run(KindUpdate, write(loaded, 2, 9)).Verdict)
	require.Equal(t, Applied, s.run(KindUpdate, write(loaded, 1, 7)).Verdict)
	require.EqualValues(t, 9, s.run(KindUpdate, load(k, 4, 100)).Floor)
	s.run(KindReset, StartingAt(k, 2))
	require.Equal(t, Fenced, s.run(KindUpdate, load(k, 3, 0)).Verdict, "a reset keeps the leader epoch")
}

func TestAFullStoreStillRecordsProgress(t *testing.T) {
	s := newStore()
	loaded := s.run(KindUpdate, load(key(1, 0), 1, 0))
	for p := int32(1); s.run(KindUpdate, load(key(1, p), 1, 0)).Verdict != Full; p++ {
	}
	runs := make([]queue.Run, 1000)
	for i := range runs {
		runs[i] = queue.Run{Length: 1, Deliveries: int16(i%2) + 1}
	}
	require.Equal(t, Full, s.run(KindUpdate, write(loaded, 1, 0, runs...)).Verdict)
	require.Equal(t, Applied, s.run(KindUpdate, write(loaded, 2, queue.MaxOffset-100, runs[:100]...)).Verdict)
	require.Equal(t, Applied, s.run(KindUpdate, load(key(1, 1), 2, 0)).Verdict)
}

func TestASnapshotContinuesLikeItsLog(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		s := newStore()
		for range rapid.IntRange(1, 60).Draw(t, "commands") {
			e := load(key(rapid.ByteMax(2).Draw(t, "topic"), rapid.Int32Range(0, 2).Draw(t, "partition")),
				rapid.Int32Range(0, 2).Draw(t, "leader epoch"), rapid.Int64Range(0, 1<<62).Draw(t, "floor"))
			e.StateEpoch, e.Sequence = rapid.Uint64Max(s.lastEpoch).Draw(t, "epoch"), rapid.Uint64().Draw(t, "sequence")
			for _, n := range rapid.SliceOf(rapid.Int16Range(queue.Done, math.MaxInt16)).Draw(t, "runs") {
				e.Runs = append(e.Runs, queue.Run{Length: 1 << 40, Deliveries: n})
			}
			c := Command{
				Kind:  rapid.SampledFrom([]Kind{1, 1, 1, 1, 1, 2, 3, 4, 5}).Draw(t, "kind"),
				Group: rapid.SampledFrom([]string{"a", "bb"}).Draw(t, "group"), limit: 800, Entries: []Entry{e},
			}
			restored, err := restoreStore(s.Snapshot())
			require.NoError(t, err)
			replayed, err := restored.replay(c.Encode())
			require.NoError(t, err)
			sent, err := decodeResults(EncodeResults(s.execute(&c)))
			require.NoError(t, err)
			require.Equal(t, sent, replayed)
			require.Equal(t, s, restored)
			require.LessOrEqual(t, uint64(len(s.Snapshot())), s.size)
			require.LessOrEqual(t, s.size, c.limit)
		}
	})
}

func sampleLog() (frames [][]byte) {
	written := write(Result{Entry: load(key(1, 2), 7, 0)}, 300, 1<<33,
		queue.Run{Length: 2, Deliveries: 1}, queue.Run{Length: 1}, queue.Run{Length: 500, Deliveries: queue.Done})
	written.StateEpoch = 1
	s := newStore()
	for _, c := range []Command{
		{Kind: KindUpdate, Group: "jobs", Entries: []Entry{load(key(1, 2), 7, 10), load(key(2, 0), 1, 0)}},
		{Kind: KindUpdate, Group: "jobs", Entries: []Entry{written}},
		{Kind: KindReset, Group: "mail", Entries: []Entry{StartingAt(key(1, 0), 4), StartingAt(key(3, 0), 0)}},
		{Kind: KindDeleteTopics, Group: "jobs", Entries: []Entry{{Key: key(2, 0)}}},
		{Kind: KindDeleteGroup, Group: "old"},
		{Kind: kindForgetTopics, Entries: []Entry{{Key: key(3, 0)}}},
	} {
		c.limit = 1 << 20
		s.execute(&c)
		frames = append(frames, c.Encode())
	}
	return append(frames, s.Snapshot())
}

// The golden file has one frame on each line: the commands, and the snapshot that they lead to.
func TestFramesAreGolden(t *testing.T) {
	const path = "testdata/frames-v1.hex"
	var got strings.Builder
	for _, frame := range sampleLog() {
		got.WriteString(hex.EncodeToString(frame) + "\n")
	}
	if *rewrite {
		require.NoError(t, os.WriteFile(path, []byte(got.String()), 0o644))
	}
	want, err := os.ReadFile(path)
	require.NoError(t, err)
	require.Equal(t, string(want), got.String())
}

// The golden file has a subscription, and the snapshot that it leads to.
func TestASubscriptionMarksTheLastPartitionOnce(t *testing.T) {
	const path = "testdata/subscription-v1.hex"
	s := newStore()
	run := func(k Kind, e Entry) Result {
		return s.execute(&Command{Kind: k, Group: "jobs", limit: 1 << 20, Entries: []Entry{e}})[0]
	}
	first := Command{Kind: KindSubscribe, Group: "jobs", limit: 1 << 20, Entries: []Entry{{Key: key(1, 2)}}}
	require.NoError(t, s.Apply(first.Encode()))
	got := hex.EncodeToString(first.Encode()) + "\n" + hex.EncodeToString(s.Snapshot()) + "\n"
	if *rewrite {
		require.NoError(t, os.WriteFile(path, []byte(got), 0o644))
	}
	want, err := os.ReadFile(path)
	require.NoError(t, err)
	require.Equal(t, string(want), got)

	s, err = restoreStore(s.Snapshot())
	require.NoError(t, err)
	run(KindSubscribe, Entry{Key: key(1, 5)})
	require.EqualValues(t, 2, s.highestPartition("jobs", key(1, 0).Topic))
	require.Empty(t, s.describe("jobs"))
	require.EqualValues(t, 40, run(KindUpdate, load(key(1, 2), 0, 40)).Floor, "the first load chooses the start")
	require.EqualValues(t, 40, run(KindUpdate, load(key(1, 2), 1, 50)).Floor)
}

func TestEveryFlippedBitIsDetected(t *testing.T) {
	for _, frame := range sampleLog() {
		for bit := range 8 * len(frame) {
			frame[bit/8] ^= 1 << (bit % 8)
			_, _, err := openFrame(frame)
			require.ErrorIs(t, err, errCorrupt)
			frame[bit/8] ^= 1 << (bit % 8)
		}
	}
}

// FuzzFrames adds the checksum itself, so that the fuzzer reaches the bodies.
func FuzzFrames(f *testing.F) {
	frames := sampleLog()
	for _, frame := range append(frames, EncodeResults([]Result{{Entry: load(key(1, 1), 1, 1)}})) {
		f.Add(frame[2], frame[frameHead:len(frame)-frameTail])
	}
	f.Fuzz(func(t *testing.T, k byte, body []byte) {
		frame := endFrame(append(beginFrame(Kind(k)), body...))
		results, _ := decodeResults(frame)
		s, err := restoreStore(frame)
		if err != nil {
			s, _ = restoreStore(frames[len(frames)-1])
			_, _ = s.replay(frame)
		}
		again, err := restoreStore(s.Snapshot())
		require.NoError(t, err)
		require.Equal(t, s, again)
		for _, r := range append(s.describe("jobs"), results...) {
			require.GreaterOrEqual(t, queue.Restore(r.Progress, queue.Limits{}).Floor(), r.Floor)
		}
	})
}
