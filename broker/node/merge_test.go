package node_test

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"
	"uuid"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/broker"
	"github.com/weirmq/weir/broker/node"
	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/testtier"
	"github.com/weirmq/weir/sim"
)

const doomedTopic = "doomed"

// mergeRig writes testTopic and doomedTopic into shared objects, and remembers what testTopic must hold.
type mergeRig struct {
	*rig
	values   []string
	logStart int
}

func newMergeRig(t *testing.T, seed uint64, merge broker.Merge) *mergeRig {
	r := &mergeRig{rig: newRig(t, sim.Config{Seed: seed})}
	r.change = func(c *node.Config) {
		c.Merge, c.Collect = merge, node.Default(c.Memory).Collect
		c.WALCapacity, c.UploadBytes, c.ObjectBytes = 32<<20, 8<<20, 8<<20
	}
	require.NoError(t, r.boot())
	r.client(func(c *client) error { return c.createTopic(testTopic, 1) })
	r.client(func(c *client) error { return c.createTopic(doomedTopic, 1) })
	return r
}

func (r *mergeRig) advance(d time.Duration) {
	require.NoError(r.t, r.w.RunUntil(r.w.Now()+host.Time(d)))
}

// upload writes batches to both topics and waits until they are in an object.
func (r *mergeRig) upload(batches, keptBytes, doomedBytes int) {
	r.client(func(c *client) error {
		for range batches {
			value := fmt.Sprint(len(r.values), strings.Repeat("k", keptBytes))
			r.values = append(r.values, value)
			if _, err := c.produce(0, value); err != nil {
				return err
			}
			if _, err := c.do(produceRequest(doomedTopic, 0, strings.Repeat("#", doomedBytes))); err != nil {
				return err
			}
		}
		return nil
	})
	r.advance(600 * time.Millisecond)
}

func (r *mergeRig) deleteDoomed() {
	r.client(func(c *client) error { return c.deleteAndPurge(doomedTopic) })
}

func (r *mergeRig) trim(offset int) {
	r.logStart = offset
	r.client(func(c *client) error {
		resp, err := c.do(&kmsg.DeleteRecordsRequest{TimeoutMillis: 10_000, Topics: []kmsg.DeleteRecordsRequestTopic{
			{Topic: testTopic, Partitions: []kmsg.DeleteRecordsRequestTopicPartition{{Offset: int64(offset)}}},
		}})
		if err != nil {
			return err
		}
		return answered(resp.(*kmsg.DeleteRecordsResponse).Topics[0].Partitions[0].ErrorCode)
	})
}

// crashAndVerify restarts the node, which empties its caches, and reads testTopic.
func (r *mergeRig) crashAndVerify() {
	r.m.KillWith(sim.LoseUnsynced)
	require.NoError(r.t, r.boot())
	for next := r.logStart; next < len(r.values); {
		var got []string
		r.client(func(c *client) (err error) {
			got, _, err = c.fetch(0, int64(next))
			return err
		})
		require.NotEmpty(r.t, got)
		require.Equal(r.t, r.values[next:next+len(got)], got)
		next += len(got)
	}
}

// stored counts the bytes in the bucket that are in runs of one letter.
func (r *mergeRig) stored(letter string) (bytes int) {
	for _, key := range r.w.Objects() {
		p, _ := r.w.Object(key)
		bytes += 10 * strings.Count(string(p), strings.Repeat(letter, 10))
	}
	return bytes
}

func (r *mergeRig) roots() (roots []metadata.Root) {
	r.node.Metadata().Read(func(s *metadata.State) { roots = s.Roots() })
	return roots
}

func TestADeletedTopicLeavesSharedObjects(t *testing.T) {
	for name, c := range map[string]struct{ uploads, batches, kept, doomed int }{
		"it is most of each object": {100, 1, 100, 50_000},
		"it is a small part":        {100, 1, 50_000, 100},
		"the runs are small":        {100, 1, 100, 100},
		"the rest is streamed":      {2, 30, 100_000, 100},
	} {
		t.Run(name, func(t *testing.T) {
			r := newMergeRig(t, 1, broker.Merge{})
			for range c.uploads {
				r.upload(c.batches, c.kept, c.doomed)
			}
			require.Less(t, len(r.roots()), 40)
			require.Less(t, r.node.Broker().Counters().Merge.WrittenBytes.Load(), uint64(50_000), "large runs stay put")
			r.deleteDoomed()
			r.advance(30 * time.Second)
			require.Zero(t, r.stored("#"))
			require.Equal(t, len(r.values)*c.kept, r.stored("k"))
			r.crashAndVerify()
		})
	}
}

func TestMergingKeepsLiveRecordsAndFreesAllOthers(t *testing.T) {
	for seed := range testtier.Pick[uint64](2, 8) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			rng := rand.New(rand.NewPCG(seed, 0))
			r := newMergeRig(t, seed, broker.Merge{FanIn: 2 + rng.IntN(3), SmallRunBytes: 1 + seed%2*8000,
				ObjectBytes: 10_000, JobBytes: 10_000 << rng.IntN(6), ReclaimDelay: time.Second})
			for range 120 {
				switch r.upload(1+rng.IntN(3), 500, rng.IntN(2000)); rng.IntN(20) {
				case 0, 1:
					r.crashAndVerify()
				case 2:
					r.trim(r.logStart + rng.IntN(len(r.values)-r.logStart)/4)
				case 3:
					r.deleteDoomed()
					r.client(func(c *client) error { return c.createTopic(doomedTopic, 1) })
				}
			}
			r.deleteDoomed()
			r.advance(2 * time.Minute) // includes a sweep
			require.Less(t, r.stored("k")+r.stored("#"), 2*500*(len(r.values)-r.logStart))
			r.crashAndVerify()
			r.trim(len(r.values))
			r.advance(2 * time.Minute)
			require.Zero(t, r.stored("k")+r.stored("#"))
		})
	}
}

func TestTheSweepDeletesNothingWhileAManifestIsUnreadable(t *testing.T) {
	r := newMergeRig(t, 1, broker.Merge{FanIn: 4, SmallRunBytes: 1})
	for range 7 {
		r.upload(1, 100, 100)
	}
	var cluster uuid.UUID
	r.node.Metadata().Read(func(s *metadata.State) { cluster, _ = s.Cluster() })
	root := r.roots()[0]
	require.True(t, root.Manifest)
	p, _ := r.w.Object(root.ID.Key(cluster))
	r.w.DeleteObject(root.ID.Key(cluster))
	r.advance(2 * time.Minute)
	r.w.PutObject(root.ID.Key(cluster), p)
	r.crashAndVerify()
}

func TestACorruptObjectDoesNotStopMerging(t *testing.T) {
	r := newMergeRig(t, 1, broker.Merge{FanIn: 4})
	r.upload(1, 100, 1000)
	corrupt := r.objectWith(r.values[0])
	r.w.FlipObject(corrupt, 100, 1)
	for range 30 {
		r.upload(1, 100, 1000)
	}
	r.deleteDoomed()
	r.advance(time.Minute)
	require.Less(t, len(r.roots()), 10)
	require.Equal(t, 1000, r.stored("#"), "only the corrupt object remains")
	r.w.FlipObject(corrupt, 100, 1)
	r.crashAndVerify()
}
