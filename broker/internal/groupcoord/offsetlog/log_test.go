package offsetlog

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"maps"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"
	"pgregory.net/rapid"

	"github.com/weirmq/weir/broker/internal/groupcoord/group"
)

// fields encodes the body of a record, as docs/internals/format/group-log.md lays it out.
type fields []byte

func (f fields) count(n int) fields { return binary.AppendUvarint(f, uint64(n)) }

func (f fields) text(list ...string) fields {
	for _, s := range list {
		f = append(f.count(len(s)), s...)
	}
	return f
}

func (f fields) number(list ...int64) fields {
	for _, n := range list {
		f = binary.AppendVarint(f, n)
	}
	return f
}

func (f fields) part(topic string, id byte, partition int) fields {
	return append(f.text(topic), slices.Repeat([]byte{id}, 16)...).number(int64(partition))
}

// rig is a store, its log and a clock.
type rig struct {
	t      require.TestingT
	store  *group.Store
	log    *Log
	limits Limits
	epoch  int32
	now    int64
}

func newRig(t require.TestingT, limits Limits) *rig {
	r := &rig{t: t, store: group.NewStore(), limits: limits, epoch: -1, now: 1000}
	r.reopen()
	return r
}

func (r *rig) reopen(absent ...group.Part) {
	var err error
	r.store, err = group.Restore(r.store.Snapshot())
	require.NoError(r.t, err)
	r.epoch++
	r.log = New(r.store, Opening{r.epoch, r.log != nil && r.log.End() > 0, absent, r.now}, r.limits)
	r.store.Observe(func(c group.Change) { r.log.Apply(c, r.now) })
}

func (r *rig) apply(kind byte, body fields) {
	p := append(binary.BigEndian.AppendUint32([]byte{'G', 1, kind, 0}, uint32(len(body))), body...)
	sum := crc32.Checksum(p, crc32.MakeTable(crc32.Castagnoli))
	require.NoError(r.t, r.store.Apply(binary.BigEndian.AppendUint32(p, sum)))
}

func (r *rig) commit(id, topic string, topicID byte, partition int, offset int64) {
	r.apply(5, fields{}.text(id).count(1).part(topic, topicID, partition).number(offset, 7, r.now).text("note"))
}

func (r *rig) drop(id, topic string, topicID byte, partition int) {
	r.apply(6, fields{}.text(id).count(1).part(topic, topicID, partition))
}

func (r *rig) deleteGroup(id string) { r.apply(3, fields{}.text(id)) }

func (r *rig) generation(id string, generation int64, leader string) {
	r.apply(2, fields{}.text(id).number(r.now, generation).text("consumer", "range", leader).count(1).
		text("m", "", "client", "/host").number(10_000, 20_000).text("subscription", "assignment"))
}

// fetch decodes one response into "key=value" lines, and returns the next offset.
func (r *rig) fetch(from int64, maxBytes int) (lines []string, next int64) {
	batches, err := Encode(r.log.Read(from, maxBytes), r.epoch, maxBytes, false)
	require.NoError(r.t, err)
	next = from
	for i, b := range batches {
		require.Equal(r.t, b.ComputeCRC(), b.CRC())
		maxBytes -= len(b)
		require.True(r.t, len(b) <= batchBytes && maxBytes >= 0 || i == 0 && b.Count() == 1)
		for rest := b.Payload(); len(rest) > 0; {
			var record kmsg.Record
			require.NoError(r.t, record.ReadFrom(rest))
			rest = rest[len(record.AppendTo(nil)):]
			offset := b.BaseOffset() + int64(record.OffsetDelta)
			require.GreaterOrEqual(r.t, offset, next)
			lines, next = append(lines, r.describe(&record)), offset+1
		}
		require.Equal(r.t, b.NextOffset(), next)
	}
	return lines, next
}

func (r *rig) describe(record *kmsg.Record) string {
	if record.Key[1] == 2 {
		var k kmsg.GroupMetadataKey
		require.NoError(r.t, k.ReadFrom(record.Key))
		if record.Value == nil {
			return k.Group + "="
		}
		var v kmsg.GroupMetadataValue
		require.NoError(r.t, v.ReadFrom(record.Value))
		m := v.Members[0]
		return fmt.Sprintf("%s=%d %s %d %d %s", k.Group, v.Generation, m.ClientHost, m.SessionTimeoutMillis,
			m.RebalanceTimeoutMillis, m.Assignment)
	}
	var k kmsg.OffsetCommitKey
	require.NoError(r.t, k.ReadFrom(record.Key))
	line := fmt.Sprintf("%s/%s/%d=", k.Group, k.Topic, k.Partition)
	if record.Value == nil {
		return line
	}
	var v kmsg.OffsetCommitValue
	require.NoError(r.t, v.ReadFrom(record.Value))
	return line + fmt.Sprint(v.Offset)
}

func (r *rig) readAll(from int64) (all []string) {
	for from < r.log.End() {
		lines, next := r.fetch(from, 1<<20)
		require.NotEmpty(r.t, lines)
		all, from = append(all, lines...), next
	}
	return all
}

func TestRecordsAreThoseThatKafkaWrites(t *testing.T) {
	pending := func(r *rig) {
		r.apply(9, fields{}.text("g").number(5, 0, 0).count(1).part("t", 1, 0).number(9, 7, r.now).text(""))
	}
	marker := func(r *rig, commit bool) {
		require.NoError(t, r.store.Apply(group.EncodeMarker(group.Marker{ProducerID: 5, Commit: commit}, r.now)))
	}
	const generation = "g=2 /host 10000 20000 assignment"
	for name, c := range map[string]struct {
		do   func(*rig)
		want []string
	}{
		"open transaction": {pending, nil},
		"aborted":          {func(r *rig) { pending(r); marker(r, false) }, nil},
		"committed":        {func(r *rig) { pending(r); marker(r, true) }, []string{"g/t/0=9"}},
		"superseded": {func(r *rig) { pending(r); r.commit("g", "t", 1, 0, 3); marker(r, true) },
			[]string{"g/t/0=3"}},
		"open across epochs": {func(r *rig) { pending(r); r.reopen(); marker(r, true) }, []string{"g/t/0=9"}},
		"rebalance":          {func(r *rig) { r.generation("g", 1, ""); r.generation("g", 2, "m") }, []string{generation}},
		"deleted group": {func(r *rig) { r.generation("g", 2, "m"); r.commit("g", "t", 1, 0, 3); r.deleteGroup("g") },
			[]string{generation, "g/t/0=3", "g/t/0=", "g="}},
		"upgraded group": {func(r *rig) {
			r.generation("g", 2, "m")
			for epoch := range int64(2) {
				r.apply(8, fields{}.text("g").number(r.now, 3+epoch).count(0).count(0))
			}
		}, []string{generation, "g="}},
		"recreated topic": {func(r *rig) {
			r.commit("g", "t", 2, 0, 3)
			r.commit("g", "t", 1, 0, 4)
			r.drop("g", "t", 2, 0)
		}, []string{"g/t/0=3", "g/t/0=4"}},
		"recreated before the epoch": {func(r *rig) {
			r.commit("g", "t", 2, 0, 3)
			r.commit("g", "t", 1, 0, 4)
			r.reopen(group.Part{Topic: "t", TopicID: [16]byte(slices.Repeat([]byte{2}, 16))})
			r.drop("g", "t", 2, 0)
		}, []string{"g/t/0=4"}},
		"nothing left":  {func(r *rig) { r.commit("g", "t", 1, 0, 3); r.deleteGroup("g"); r.reopen() }, []string{"//-1="}},
		"never written": {func(r *rig) { r.reopen() }, nil},
	} {
		t.Run(name, func(t *testing.T) {
			r := newRig(t, Limits{Recent: 1 << 20, Tombstones: 1 << 20})
			c.do(r)
			require.Equal(t, c.want, r.readAll(0))
		})
	}
}

// TestAReaderAtAnyPaceEndsWithTheLatestValues also compacts, reopens and reads in small responses.
func TestAReaderAtAnyPaceEndsWithTheLatestValues(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		r := newRig(t, Limits{Recent: rapid.IntRange(0, 2000).Draw(t, "recent"), Tombstones: 1 << 20})
		want, got, newest := map[string]string{}, map[string]string{}, map[string]string{}
		var position int64
		read := func(maxBytes int) {
			var lines []string
			lines, position = r.fetch(position, maxBytes)
			for _, line := range lines {
				key, value, _ := strings.Cut(line, "=")
				if value == "" {
					delete(got, key)
					continue
				}
				require.GreaterOrEqual(t, value, newest[key], "an older value follows a newer one")
				got[key], newest[key] = value, value
			}
		}
		catchUp := func() {
			for before := int64(-1); position < r.log.End(); read(1 << 20) {
				require.Greater(t, position, before)
				before = position
			}
			require.Equal(t, want, got)
		}
		for step := range int64(rapid.IntRange(1, 80).Draw(t, "steps")) {
			id, partition := rapid.SampledFrom([]string{"a", "b"}).Draw(t, "group"), rapid.IntRange(0, 3).Draw(t, "partition")
			key, end := fmt.Sprintf("%s/t/%d", id, partition), r.log.End()
			switch rapid.IntRange(0, 9).Draw(t, "operation") {
			case 0:
				r.drop(id, "t", 1, partition)
				delete(want, key)
			case 1:
				r.deleteGroup(id)
				maps.DeleteFunc(want, func(key, _ string) bool { return strings.HasPrefix(key, id) })
			case 2, 3:
				read(rapid.IntRange(0, 400).Draw(t, "bytes"))
			case 4:
				catchUp()
				r.reopen()
			default:
				r.commit(id, "t", 1, partition, 100+step)
				want[key] = fmt.Sprint(100 + step)
			}
			require.GreaterOrEqual(t, r.log.End(), end)
		}
		catchUp()
		position, got, newest = 0, map[string]string{}, map[string]string{}
		catchUp()
	})
}

func TestRepeatedCommitsKeepTheirTimesWhenCompacted(t *testing.T) {
	store := group.NewStore()
	c, _ := group.NewCoordinator(group.Now{}, group.DefaultConfig(), store, nil)
	l := New(store, Opening{}, Limits{})
	store.Observe(func(change group.Change) { l.Apply(change, 0) })
	commit := func(id string, wall int64) {
		now := group.Now{Wall: wall}
		ev := group.Commit{Generation: -1, Offsets: []group.Offset{{Topic: "t", Offset: 5, Expires: wall + 60_000}}}
		if p, writes := c.Step(now, id, ev, nil)[0].(group.Persist); writes {
			require.EqualValues(t, 1000, wall, "only the first commit is stored")
			c.Step(now, id, group.Persisted{ID: p.ID}, nil)
		}
	}
	commit("idle", 1000)
	commit("idle", 6000)
	recent := l.Read(1, 1<<20)[0]
	require.Equal(t, group.Offset{Topic: "t", Offset: 5, Committed: 6000, Expires: 66_000}, recent.change.Offset)
	commit("other", 1000)
	require.Equal(t, recent, l.Read(0, 1<<20)[0])
}

func TestTombstonesExpireAndAreBounded(t *testing.T) {
	r := newRig(t, Limits{Tombstones: 10 << 10})
	r.commit("kept", "t", 1, 0, 1)
	for i := range 5000 {
		r.commit(fmt.Sprint(i), "t", 1, 0, 1)
		r.deleteGroup(fmt.Sprint(i))
		require.Less(t, len(r.log.groups), 50)
	}
	require.Contains(t, r.readAll(0), "4990/t/0=")
	r.now += (tombstoneRetention + time.Second).Milliseconds()
	r.commit("kept", "t", 1, 1, 2)
	require.Equal(t, []string{"kept/t/0=1", "kept/t/1=2"}, r.readAll(0))
	require.Len(t, r.log.byID, 1)
}

func TestALargeStateCostsLittleMemoryAndItsDeletionIsReadWhole(t *testing.T) {
	const groups, partitions = 300, 100
	r := newRig(t, Limits{Recent: 1 << 10, Tombstones: 1 << 10})
	for i := range groups * partitions {
		r.commit(fmt.Sprint(i%groups), "t", 1, i/groups, 1)
	}
	heap := func() int {
		var m runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&m)
		return int(m.HeapAlloc)
	}
	before := heap()
	second := New(r.store, Opening{}, r.limits)
	require.Less(t, heap()-before, 48*groups*partitions)
	require.EqualValues(t, groups*partitions, second.End())
	require.Len(t, r.readAll(0), groups*partitions)
	end := r.log.End()
	for i := range groups {
		r.deleteGroup(fmt.Sprint(i))
	}
	require.Len(t, r.readAll(end), groups*(partitions+1))
}

func TestOffsetsByTimestamp(t *testing.T) {
	for _, recent := range []int{0, 1 << 20} {
		r := newRig(t, Limits{Recent: recent})
		for partition, at := range []int64{1000, 3000, 2000, 3000} {
			r.now = at
			r.commit("g", "t", 1, partition, 1)
		}
		for since, want := range map[int64][2]int64{0: {0, 1000}, 1500: {1, 3000}, 3001: {-1, -1}} {
			offset, timestamp := r.log.FirstSince(since)
			require.Equal(t, want, [2]int64{offset, timestamp})
		}
		offset, timestamp := r.log.Newest()
		require.Equal(t, [2]int64{1, 3000}, [2]int64{offset, timestamp})
	}
}
