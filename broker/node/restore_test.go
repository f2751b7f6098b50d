package node_test

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"
	"uuid"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/broker"
	"github.com/weirmq/weir/broker/node"
	"github.com/weirmq/weir/controller/bucket"
	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/objectstore"
	"github.com/weirmq/weir/sim"
)

func (r *rig) restore(cluster uuid.UUID) (report node.Restored, err error) {
	err = r.w.Do(r.m, func(h host.Host, sc *host.Scope) (err error) {
		report, err = node.Restore(sc, h, r.config(h), cluster)
		return err
	})
	r.m.Kill()
	return report, err
}

// loseDisksAndRestore also checks that the old data directory is refused, and starts the restored server.
func (r *rig) loseDisksAndRestore() node.Restored {
	r.t.Helper()
	r.m.Kill()
	old := r.copyData(fmt.Sprint("old", r.m.Incarnation()), dataVolumes...)
	for _, v := range dataVolumes {
		r.m.Wipe(v)
	}
	report, err := r.restore(uuid.UUID{})
	require.NoError(r.t, err)
	old.requireRefused(node.ErrStaleData, 1)
	require.NoError(r.t, r.boot())
	return report
}

func (r *rig) counters() (p metadata.Progress, leaderEpoch int32) {
	r.node.Metadata().Read(func(s *metadata.State) {
		topic, _ := s.TopicByName(testTopic)
		partition, _ := s.Partition(topic.ID, 0)
		p, leaderEpoch = s.Progress(), partition.LeaderEpoch
	})
	return p, leaderEpoch
}

func snapshotKeys(w *sim.World) []string {
	return slices.DeleteFunc(w.Objects(), func(key string) bool { return !strings.Contains(key, "/snapshots/0") })
}

func TestRestoreAfterCleanStop(t *testing.T) {
	forEachStorageMode(t, func(t *testing.T, r *rig) {
		r.appendValues("a", "b")
		require.NoError(t, r.stop())
		report := r.loseDisksAndRestore()
		require.True(t, report.Clean)
		require.Empty(t, report.Gaps)
		require.EqualValues(t, 2, r.appendValues("c"))
		require.Equal(t, []string{"a", "b", "c"}, r.valuesFrom(0))
	})
}

// A stop record lacks the partitions that the controller assigned to the broker while it was stopping.
func TestRestoreAfterCleanStopHasNoGapInPartitionsThatNeverOpened(t *testing.T) {
	forEachStorageMode(t, func(t *testing.T, r *rig) {
		var cluster uuid.UUID
		r.node.Metadata().Read(func(s *metadata.State) { cluster, _ = s.Cluster() })
		progress, _ := r.counters()
		require.NoError(t, r.stop())
		require.NoError(t, r.w.Do(r.m, func(h host.Host, sc *host.Scope) error {
			b := bucket.Bucket{Host: h, Store: r.w.Store(h), Cluster: cluster}
			stop, err := b.Stop(sc, progress.Epoch)
			if err != nil {
				return err
			}
			clear(stop.Ends)
			return b.PutStop(sc, progress.Epoch, stop)
		}))
		require.Empty(t, r.loseDisksAndRestore().Gaps)
		require.EqualValues(t, 0, r.appendValues("a"))
	})
}

func TestRestoreAfterCrashReusesNothing(t *testing.T) {
	forEachStorageMode(t, func(t *testing.T, r *rig) {
		for range 2 {
			r.elapse(3 * time.Second)
			first := r.appendValues("uploaded after the snapshot")
			r.elapse(time.Second)
			last := r.appendValues("in the WAL")
			want := []string{"uploaded after the snapshot"}
			if r.config(r.m.Host()).ObjectWAL {
				want = append(want, "in the WAL")
			}
			before, epochBefore := r.counters()

			report := r.loseDisksAndRestore()
			require.False(t, report.Clean)
			next := last + 1
			if r.config(r.m.Host()).ObjectWAL {
				require.Empty(t, report.Gaps)
			} else {
				gap := report.Gaps[len(report.Gaps)-1]
				require.Equal(t, first+1, gap.From)
				require.Greater(t, gap.To, last)
				next = gap.To
			}
			require.Equal(t, next, r.appendValues("new"))
			require.Equal(t, append(want, "new"), r.valuesFrom(first))
			after, epochAfter := r.counters()
			require.Greater(t, after.Epoch, before.Epoch)
			require.Greater(t, after.ProducerIDs, before.ProducerIDs)
			require.Greater(t, epochAfter, epochBefore)
		}
	})
}

func TestRestoreSkipsNoOffsetsOfAnObjectWALThatWasOnlyTrimmed(t *testing.T) {
	r := startWithTopic(t, func(c *node.Config) { c.ObjectWAL = true })
	r.newTransactor("its coordinator has idle partitions", false)
	r.elapse(3 * time.Second)
	for range 5 {
		r.appendValues("a")
		r.elapse(time.Second)
	}
	require.True(t, r.loseDisksAndRestore().Whole)
	require.EqualValues(t, 5, r.appendValues("b"))
}

func TestRestoreSkipsOffsetsIfAnUploadOfAnObjectWALIsMissing(t *testing.T) {
	r := startWithTopic(t, func(c *node.Config) { c.ObjectWAL = true })
	r.elapse(3 * time.Second)
	before := r.w.Objects()
	for range 3 {
		r.appendValues("a")
		r.elapse(time.Second)
	}
	r.m.Kill()
	keys := r.w.Objects()
	r.w.DeleteObject(keys[slices.IndexFunc(keys, func(key string) bool {
		_, _, err := metadata.ParseKey(key)
		return err == nil && !slices.Contains(before, key)
	})])
	require.False(t, r.loseDisksAndRestore().Whole)
	require.Greater(t, r.appendValues("b"), int64(1<<40))
}

// crashAndLoseUploads deletes the data objects that are not among the keys in before.
func (r *rig) crashAndLoseUploads(before []string) {
	r.m.Kill()
	for _, key := range r.w.Objects() {
		if _, _, err := metadata.ParseKey(key); err == nil && !slices.Contains(before, key) {
			r.w.DeleteObject(key)
		}
	}
}

func TestRestoreKeepsTheRecordsOfAnObjectWALAfterLostUploads(t *testing.T) {
	r := startWithTopic(t, func(c *node.Config) { c.ObjectWAL = true })
	r.elapse(3 * time.Second)
	r.appendValues("uploaded")
	r.elapse(time.Second)
	before := r.w.Objects()
	for _, value := range []string{"lost", "not trimmed yet"} {
		r.appendValues(value)
		r.elapse(time.Second)
	}
	r.appendValues("only in the WAL")
	r.crashAndLoseUploads(before)
	require.False(t, r.loseDisksAndRestore().Whole)
	require.Greater(t, r.appendValues("new"), int64(1<<40))
	require.Equal(t, []string{"uploaded", "not trimmed yet", "only in the WAL", "new"}, r.valuesFrom(0))
}

func TestRestoreSkipsOffsetsIfTheEndOfAnObjectWALIsMissing(t *testing.T) {
	r := startWithTopic(t, func(c *node.Config) { c.ObjectWAL, c.UploadAge = true, time.Hour })
	r.appendValues("kept")
	r.appendValues("in the lost object")
	r.elapse(10 * time.Minute) // a snapshot has the durable position
	r.m.Kill()
	r.loseNewestRecord("in the lost object")
	require.False(t, r.loseDisksAndRestore().Whole)
	require.Greater(t, r.appendValues("b"), int64(1<<40))
}

func TestRestoreSkipsACorruptSnapshot(t *testing.T) {
	r := startWithTopic(t, func(*node.Config) {})
	r.elapse(time.Second)
	r.appendValues("a")
	require.NoError(t, r.stop())
	r.w.FlipObject(slices.Max(snapshotKeys(r.w)), 40, 1)
	report := r.loseDisksAndRestore()
	require.Contains(t, report.Warnings[0], "skipped a snapshot")
	require.Equal(t, []string{"a"}, r.valuesFrom(0))
}

// unansweredUploads stores every data object but reports a failure, so the broker commits none.
type unansweredUploads struct{ objectstore.Store }

func (s unansweredUploads) PutIfAbsent(sc *host.Scope, key string, body objectstore.Body) error {
	err := s.Store.PutIfAbsent(sc, key, body)
	if strings.HasPrefix(key, "clusters/") {
		return err
	}
	return host.ErrTimeout
}

func TestRestoreUsesUploadsOfAFencedEpoch(t *testing.T) {
	r := startWithTopic(t, func(c *node.Config) { c.Store = unansweredUploads{c.Store} })
	r.appendValues("a")
	r.elapse(time.Second)
	r.m.Kill()
	require.NoError(t, r.boot())
	r.elapse(time.Second)
	for _, key := range r.w.Objects() {
		if _, id, err := metadata.ParseKey(key); err == nil && id.Epoch > 1 {
			r.w.DeleteObject(key)
		}
	}
	r.change = func(*node.Config) {}
	r.loseDisksAndRestore()
	require.Equal(t, []string{"a"}, r.valuesFrom(0))
}

// hungFirstUpload never stores the first data object of a broker epoch.
type hungFirstUpload struct {
	objectstore.Store
	h host.Host
}

func (s hungFirstUpload) PutIfAbsent(sc *host.Scope, key string, body objectstore.Body) error {
	if _, id, err := metadata.ParseKey(key); err == nil && id.Seq == 0 {
		return s.h.Sleep(sc, time.Hour)
	}
	return s.Store.PutIfAbsent(sc, key, body)
}

func TestRestoreReadsAnOvertakenUploadFromTheObjectWAL(t *testing.T) {
	r := startWithTopic(t, nil)
	require.NoError(t, r.stop())
	r.change = func(c *node.Config) { c.ObjectWAL, c.Store = true, hungFirstUpload{c.Store, r.m.Host()} }
	require.NoError(t, r.boot())
	r.elapse(2 * time.Second) // a snapshot knows the WAL
	before := len(r.dataKeys())
	values := []string{strings.Repeat("a", 140<<10), strings.Repeat("b", 140<<10)} // each starts an upload
	for _, v := range values {
		r.appendValues(v)
		r.elapse(500 * time.Millisecond)
	}
	require.Len(t, r.dataKeys(), before+1, "only the second upload is stored")
	r.change = func(c *node.Config) { c.ObjectWAL = true }
	r.loseDisksAndRestore()
	require.True(t, slices.Equal(values, r.valuesFrom(0)))
}

func (r *rig) dataKeys() []string {
	return slices.DeleteFunc(r.w.Objects(), func(key string) bool {
		_, _, err := metadata.ParseKey(key)
		return err != nil
	})
}

func TestIdleServerWritesNoSnapshots(t *testing.T) {
	forEachStorageMode(t, func(t *testing.T, r *rig) {
		r.appendValues("a")
		r.elapse(time.Minute)
		before := r.w.StoreCounts().Puts
		r.elapse(10 * time.Minute)
		require.Equal(t, before, r.w.StoreCounts().Puts)
		require.Len(t, snapshotKeys(r.w), 2)
	})
}

// rejectingStore fails every put with *err, unless that is nil.
type rejectingStore struct {
	objectstore.Store
	err *error
}

func (s rejectingStore) Put(sc *host.Scope, key string, body objectstore.Body) error {
	if *s.err != nil {
		return *s.err
	}
	return s.Store.Put(sc, key, body)
}

func (s rejectingStore) PutIfAbsent(sc *host.Scope, key string, body objectstore.Body) error {
	if *s.err != nil {
		return *s.err
	}
	return s.Store.PutIfAbsent(sc, key, body)
}

func TestFullStoreStillDeletesAndRestores(t *testing.T) {
	for restarts, full := range []error{fmt.Errorf("quota exceeded"), host.ErrNoSpace} {
		var putErr error
		r := startWithTopic(t, func(c *node.Config) {
			c.Store, c.Collect = rejectingStore{c.Store, &putErr}, node.Default(0).Collect
		})
		r.appendValues("a", "b")
		r.elapse(2 * time.Minute)
		putErr = full
		for range 2 * restarts {
			r.m.Kill()
			require.NoError(t, r.boot())
		}
		r.client(func(c *client) error { return c.deleteAndPurge(testTopic) })
		r.elapse(30 * time.Second)
		for _, key := range r.w.Objects() {
			require.True(t, strings.HasPrefix(key, "clusters/"), "%s is left after %v", key, full)
		}
		r.m.Kill()
		putErr = nil
		report := r.loseDisksAndRestore()
		require.Equal(t, node.Gap{Topic: testTopic, From: 0, To: 2}, report.Gaps[0])
		require.Greater(t, r.appendValues("c"), int64(2))
		require.Equal(t, []string{"c"}, r.valuesFrom(0))
	}
}

func TestRestoreClusterAfterStop(t *testing.T) {
	for _, atOnce := range []int{1, 3} {
		t.Run(fmt.Sprint(atOnce, " at once"), func(t *testing.T) {
			c := newCrowd(t, 1, 3)
			for _, p := range c.list {
				p.cfg.UploadAge = time.Hour
			}
			c.form()
			require.NoError(t, c.client(c.list[0], func(k *client) error { return k.createTopic(testTopic, 3) }))
			appendToAll := func(value string, want ...string) {
				c.pass(2 * time.Second)
				for p := range int32(3) {
					require.NoError(t, c.client(c.owner(c.list[0], p), func(k *client) error {
						if _, err := k.produce(p, value); err != nil {
							return err
						}
						values, end, err := k.fetchToEnd(p, 0)
						if !slices.Equal(values, want) || end != int64(len(want)) {
							return fmt.Errorf("partition %d has %q up to offset %d: %w", p, values, end, err)
						}
						return err
					}))
				}
			}
			appendToAll("a", "a")
			for group := range slices.Chunk(c.list, atOnce) {
				c.stop(group...) // the last of three finds no quorum
			}
			for _, p := range c.list {
				p.m.Wipe("node")
				p.m.Wipe("meta")
			}
			for _, name := range c.w.SharedNames() {
				c.list[0].m.Wipe(name)
			}
			report, err := (&rig{t: t, w: c.w, m: c.list[0].m}).restore(uuid.UUID{})
			require.NoError(t, err)
			require.True(t, report.Clean)
			require.Empty(t, report.Gaps)
			c.form()
			appendToAll("b", "a", "b")
		})
	}
}

// position returns where franz-go stands after it has fetched from an offset until a response is empty.
func (c *client) position(offset int64, isolation int8) (next, end int64, err error) {
	for {
		req := fetchRequest(0, offset)
		req.IsolationLevel = isolation
		resp, err := c.do(req)
		if err != nil {
			return 0, 0, err
		}
		p := &resp.(*kmsg.FetchResponse).Topics[0].Partitions[0]
		got, next := kgo.ProcessFetchPartition(kgo.ProcessFetchPartitionOpts{Offset: offset}, p, nil, nil)
		if got.Err != nil || next == offset {
			return offset, p.HighWatermark, got.Err
		}
		offset = next
	}
}

func TestConsumersPassGapsAtTheEndOfTheLog(t *testing.T) {
	r := startWithTopic(t, func(*node.Config) {})
	r.appendValues("a", "b")
	for restores := range int64(2) {
		r.elapse(3 * time.Second)
		r.loseDisksAndRestore()
		r.client(func(c *client) error {
			for _, from := range []int64{0, 2, 7, 1<<40 + 1} {
				for isolation := range int8(2) {
					next, end, err := c.position(from, isolation)
					assert.NoError(t, err)
					assert.Equal(t, 2+(restores+1)<<40, end)
					assert.Equal(t, end, next, "from offset %d at isolation level %d", from, isolation)
				}
			}
			return nil
		})
	}
}

func TestARestoreWithoutACheckpointShowsNoDeletedRecord(t *testing.T) {
	r := startWithTopic(t, func(*node.Config) {})
	r.appendValues("deleted 0", "deleted 1", "kept")
	r.elapse(3 * time.Second)
	r.appendValues("beside the checkpoint")
	r.elapse(3 * time.Second)
	(&mergeRig{rig: r}).trim(2) // within the first batch
	r.elapse(time.Minute)
	r.m.Kill()
	for _, key := range r.dataKeys() {
		if object, _ := r.w.Object(key); !strings.Contains(string(object), "kept") {
			r.w.DeleteObject(key)
		}
	}
	report := r.loseDisksAndRestore()
	require.Contains(t, report.Gaps, node.Gap{Topic: testTopic, From: 1, To: 2})
	var values []string
	r.client(func(c *client) error {
		for offset := int64(1); offset < 3; {
			resp, err := c.do(fetchRequest(0, offset))
			if err != nil {
				return err
			}
			p := &resp.(*kmsg.FetchResponse).Topics[0].Partitions[0]
			got, next := kgo.ProcessFetchPartition(kgo.ProcessFetchPartitionOpts{Offset: offset}, p, nil, nil)
			if got.Err != nil || next == offset {
				return fmt.Errorf("stuck at offset %d: %w", offset, got.Err)
			}
			for _, record := range got.Records {
				values = append(values, string(record.Value))
			}
			offset = next
		}
		return nil
	})
	require.Equal(t, []string{"kept"}, values)
}

func TestLagLeavesOutGaps(t *testing.T) {
	r := startWithTopic(t, func(*node.Config) {})
	r.appendValues("a", "b", "c")
	r.client(func(c *client) error {
		return c.retry(func() (int16, error) {
			if _, err := c.do(&kmsg.FindCoordinatorRequest{Version: 3, CoordinatorKey: "g"}); err != nil {
				return 0, err
			}
			resp, err := c.do(&kmsg.OffsetCommitRequest{Version: 5, Group: "g", Generation: -1,
				Topics: []kmsg.OffsetCommitRequestTopic{
					{Topic: testTopic, Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Offset: 1}}},
				}})
			if err != nil {
				return 0, err
			}
			return resp.(*kmsg.OffsetCommitResponse).Topics[0].Partitions[0].ErrorCode, nil
		})
	})
	r.elapse(3 * time.Second)
	r.loseDisksAndRestore()
	r.appendValues("d")
	var lags []broker.GroupLag
	require.NoError(t, r.w.Do(r.m, func(_ host.Host, sc *host.Scope) error {
		lags = r.node.Broker().ConsumerLag(sc)
		return nil
	}))
	require.Len(t, lags, 1)
	require.EqualValues(t, 3, lags[0].Lag)
}

// retry repeats a request for up to 20 s until its error code is 0.
func (c *client) retry(send func() (int16, error)) error {
	for until := c.h.Now().Add(20 * time.Second); ; {
		code, err := send()
		if err != nil || code == 0 || c.h.Now() >= until {
			return cmp.Or(err, answered(code))
		}
		if err := c.h.Sleep(c.sc, 20*time.Millisecond); err != nil {
			return err
		}
	}
}
