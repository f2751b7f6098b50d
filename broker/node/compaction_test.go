package node_test

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"
	"uuid"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/broker"
	"github.com/weirmq/weir/broker/batch"
	"github.com/weirmq/weir/controller/metadata"
)

func (r *tableRig) compactions() int64 { return r.list[0].node.Broker().Counters().Compactions.Load() }

func (r *tableRig) overwrite(times int) {
	for range times {
		r.append(0, batch.None, tableRecord{key: "k", value: strings.Repeat("#", 1000)})
	}
}

func TestCompactionFollowsTheTopicSettings(t *testing.T) {
	for name, c := range map[string]struct {
		settings    []string
		early, late int // records left of 10, after 20 s and after 2 min
	}{
		"defaults":       {nil, 10, 10},
		"segment.ms":     {[]string{"segment.ms", "100"}, 1, 1},
		"a long segment": {[]string{"segment.ms", "60000"}, 10, 1},
		"max lag":        {[]string{"max.compaction.lag.ms", "60000"}, 10, 1},
		"min lag":        {[]string{"segment.ms", "100", "min.compaction.lag.ms", "60000"}, 10, 1},
		"no compaction":  {[]string{"segment.ms", "100", "cleanup.policy", "delete"}, 10, 10},
	} {
		t.Run(name, func(t *testing.T) {
			r := newTableRig(t, 1, 1, false, broker.Merge{})
			r.configure("cleanup.policy", "compact")
			r.configure(c.settings...)
			r.overwrite(10)
			r.pass(20 * time.Second)
			require.Len(t, r.read(0), c.early)
			r.pass(100 * time.Second)
			require.Len(t, r.read(0), c.late)
		})
	}
}

func TestCompactionWaitsForTheDirtyRatioAndThenIdles(t *testing.T) {
	r := newTableRig(t, 1, 1, false, broker.Merge{})
	r.list[0].cfg.Collect.Sweep = time.Hour
	r.kill(r.list[0])
	r.configure("cleanup.policy", "compact", "segment.ms", "100")
	r.append(0, batch.None, tableRecord{key: "large", value: strings.Repeat("v", 10_000)})
	r.pass(5 * time.Second)
	r.overwrite(5)
	r.pass(time.Minute)
	require.Len(t, r.read(0), 6)
	r.overwrite(6)
	r.pass(3 * time.Minute)
	require.Len(t, r.read(0), 2)
	require.Equal(t, 1000, r.storedHashes(), "superseded values have left the bucket")
	before := r.list[0].node.Broker().Engine().Stats().Gets
	r.pass(10 * time.Minute)
	require.EqualValues(t, 2, r.compactions())
	require.Equal(t, before, r.list[0].node.Broker().Engine().Stats().Gets)
}

// The lag ends the compaction within a reference to a manifest tree, or to a merged object.
func TestCompactionReplacesPartOfAMergedReference(t *testing.T) {
	for name, smallRun := range map[string]uint64{"manifests": 1, "copies": 1 << 20} {
		t.Run(name, func(t *testing.T) {
			r := newTableRig(t, 1, 1, false, broker.Merge{FanIn: 3, SmallRunBytes: smallRun, ReclaimDelay: time.Minute})
			for i := range 27 {
				if i == 20 {
					r.pass(5 * time.Minute)
				}
				if i < 20 {
					r.overwrite(1)
				} else {
					r.append(0, batch.None, tableRecord{key: "young", value: strings.Repeat("y", 100)})
				}
				r.pass(2 * time.Second)
			}
			r.pass(10 * time.Second)
			r.list[0].node.Metadata().Read(func(s *metadata.State) {
				topic, _ := s.TopicByName(testTopic)
				young, _ := s.Covering(topic.Streams[0], 20)
				require.Less(t, young.Start, int64(20), "one reference has old and young records")
			})
			r.configure("cleanup.policy", "compact,delete", "min.compaction.lag.ms", "300000",
				"max.compaction.lag.ms", "300000")
			for _, wait := range []time.Duration{5 * time.Second, 3 * time.Minute} {
				r.pass(wait)
				r.kill(r.list[0])
				require.Len(t, r.read(0), 1+7)
				r.requireConsistent()
				r.configure("retention.bytes", "2000") // a little less than what is left
				r.pass(5 * time.Second)
				require.Zero(t, r.offsetAt(0, -2), "superseded values do not count as retained")
			}
			require.Equal(t, 1000, r.storedHashes(), "superseded values have left the bucket")
			r.configure("retention.bytes", "1000")
			r.pass(10 * time.Second)
			require.Greater(t, r.offsetAt(0, -2), int64(19))
		})
	}
}

func TestDeletingACompactedTopicFreesItsObjects(t *testing.T) {
	r := newTableRig(t, 1, 1, false, broker.Merge{})
	r.compactEagerly()
	r.overwrite(10)
	r.pass(5 * time.Second)
	r.overwrite(10)
	require.NoError(t, r.client(r.list[0], func(k *client) error { return k.deleteAndPurge(testTopic) }))
	r.pass(2 * time.Minute)
	require.Zero(t, r.storedHashes())
	r.requireConsistent()
}

func (r *tableRig) storedHashes() int { return (&mergeRig{rig: &rig{w: r.w}}).stored("#") }

func TestCompactionKeepsMetadataSmallOverManyLeaderEpochs(t *testing.T) {
	r := newTableRig(t, 1, 1, false, broker.Merge{})
	r.compactEagerly()
	for i := range 40 {
		r.append(0, batch.None, tableRecord{key: fmt.Sprint(i % 30), value: "v"})
		r.pass(2 * time.Second)
		r.kill(r.list[0])
	}
	r.revive()
	r.append(0, batch.None, tableRecord{key: "0"}) // a tombstone at the end stays
	r.pass(time.Minute)
	r.requireCompacted()
	r.requireConsistent()
	r.list[0].node.Metadata().Read(func(s *metadata.State) {
		topic, _ := s.TopicByName(testTopic)
		require.Less(t, len(s.Coverages(topic.Streams[0], 0, 100)), 10)
	})
}

func TestRestoreOfCompactedPartitions(t *testing.T) {
	for _, stale := range []bool{false, true} {
		t.Run(fmt.Sprint("from a stale snapshot: ", stale), func(t *testing.T) {
			r := newTableRig(t, 1, 1, false, broker.Merge{FanIn: 3, SmallRunBytes: 1, ReclaimDelay: time.Second})
			fill := func() {
				for i := range int32(45) {
					r.write(i % tablePartitions)
					r.pass(200 * time.Millisecond)
				}
				r.pass(2 * time.Minute)
			}
			fill()
			revertSnapshots := r.saveSnapshots()
			r.compactEagerly()
			fill()
			require.NoError(t, r.stop(r.list[0])[0])
			if stale { // the originals that it refers to have been deleted
				revertSnapshots()
			}
			r.restoreFromBucket()
			r.compactEagerly()
			r.pass(time.Minute)
			r.requireCompacted()
			r.requireConsistent()
		})
	}
}

func TestRestoreOfLeaderEpochsFoldedAndCompactedAfterTheSnapshot(t *testing.T) {
	r := newTableRig(t, 1, 1, false, broker.Merge{ReclaimDelay: time.Second})
	writeEpochs := func(n int) {
		for range n {
			r.append(0, batch.None, tableRecord{key: "again", value: "v"})
			r.append(0, batch.None, tableRecord{key: fmt.Sprint(len(r.ledgers[0].records)), value: "v"})
			r.pass(2 * time.Second)
			r.kill(r.list[0])
		}
		r.revive()
	}
	writeEpochs(4)
	r.pass(2 * time.Minute)
	revertSnapshots := r.saveSnapshots()
	writeEpochs(12)
	r.compactEagerly()
	r.pass(2 * time.Minute)
	want := r.read(0)
	require.NoError(t, r.stop(r.list[0])[0])
	revertSnapshots()
	r.restoreFromBucket()
	require.Subset(t, r.read(0), want)
	r.requireConsistent()
}

// saveSnapshots returns a function that replaces the bucket's metadata snapshots with the current ones.
func (r *tableRig) saveSnapshots() (revert func()) {
	saved := map[string][]byte{}
	for _, key := range snapshotKeys(r.w) {
		saved[key], _ = r.w.Object(key)
	}
	return func() {
		for _, key := range snapshotKeys(r.w) {
			r.w.DeleteObject(key)
		}
		for _, key := range slices.Sorted(maps.Keys(saved)) {
			r.w.PutObject(key, saved[key])
		}
	}
}

func (r *tableRig) restoreFromBucket() {
	m := r.list[0].m
	for _, v := range dataVolumes {
		m.Wipe(v)
	}
	_, err := (&rig{t: r.t, w: r.w, m: m}).restore(uuid.UUID{})
	require.NoError(r.t, err)
	r.revive()
}

func TestRestoreTakesNoReplacedRecordsFromAnIncompleteManifest(t *testing.T) {
	r := newTableRig(t, 1, 1, false, broker.Merge{FanIn: 2, SmallRunBytes: 1, ObjectBytes: 1, ReclaimDelay: time.Hour})
	fill := func(n int, key func(int) string) {
		for i := range n {
			r.append(0, batch.None, tableRecord{key: key(i), value: fmt.Sprint("value ", len(r.ledgers[0].records), ".")})
			r.pass(2 * time.Second)
		}
	}
	fill(12, func(i int) string { return []string{fmt.Sprint("once ", i), "again"}[min(i%4, 1)] })
	r.pass(5 * time.Minute)
	fill(8, func(int) string { return "young" })
	r.configure("cleanup.policy", "compact", "min.compaction.lag.ms", "300000", "max.compaction.lag.ms", "300000")
	r.pass(10 * time.Second)
	r.configure("cleanup.policy", "delete")
	fill(50, func(int) string { return "young" }) // puts the old tree and the compacted objects under one manifest
	want := r.read(0)
	require.Len(t, want, 3+1+8+50)
	require.NoError(t, r.stop(r.list[0])[0])
	for _, key := range r.w.Objects() {
		if p, _ := r.w.Object(key); strings.Contains(string(p), "value 4.") { // the original and the compacted run
			r.w.DeleteObject(key)
		}
	}
	delete(want, 4)
	r.ledgers[0].records[4].key = "again" // lets the checker accept the loss
	r.restoreFromBucket()
	require.Equal(t, want, r.read(0))
	r.requireConsistent()
}

func TestAPartitionThatMovesBackServesNoReplacedRecordsFromTheTailCache(t *testing.T) {
	r := newTableRig(t, 1, 3, false, broker.Merge{})
	r.overwrite(10)
	first := r.owner(r.list[0], 0)
	moveUntil := func(back bool) {
		for ; (r.owner(r.list[0], 0) == first) != back || r.owner(r.list[0], 0) == nil; r.pass(time.Second) {
			r.move(0)
		}
	}
	moveUntil(false)
	r.compactEagerly()
	r.pass(10 * time.Second)
	r.configure("cleanup.policy", "delete")
	moveUntil(true)
	require.Len(t, r.read(0), 1)
}
