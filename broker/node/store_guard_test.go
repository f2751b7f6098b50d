package node_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"
	"uuid"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/broker/batch"
	"github.com/weirmq/weir/broker/node"
	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/rpc"
	"github.com/weirmq/weir/objectstore"
	"github.com/weirmq/weir/sim"
)

// forEachStorageMode runs test on a started server with testTopic, for both WAL kinds.
func forEachStorageMode(t *testing.T, test func(*testing.T, *rig)) {
	for _, objectWAL := range []bool{false, true} {
		t.Run(fmt.Sprintf("object WAL %v", objectWAL), func(t *testing.T) {
			test(t, startWithTopic(t, func(c *node.Config) { c.ObjectWAL = objectWAL }))
		})
	}
}

func startWithTopic(t *testing.T, change func(*node.Config)) *rig {
	r := newRig(t, sim.Config{Seed: 1, Log: logTo})
	r.change = change
	require.NoError(t, r.boot())
	r.client(func(c *client) error { return c.createTopic(testTopic, 1) })
	return r
}

func (r *rig) elapse(d time.Duration) { require.NoError(r.t, r.w.RunUntil(r.w.Now().Add(d))) }

func (r *rig) appendValues(values ...string) (offset int64) {
	r.client(func(c *client) (err error) { offset, err = c.produce(0, values...); return err })
	return offset
}

func (r *rig) valuesFrom(offset int64) (values []string) {
	r.client(func(c *client) (err error) { values, _, err = c.fetchToEnd(0, offset); return err })
	return values
}

// fetchToEnd reads a partition of testTopic until a fetch returns nothing.
func (c *client) fetchToEnd(partition int32, offset int64) (values []string, end int64, err error) {
	for {
		resp, err := c.do(fetchRequest(partition, offset))
		if err != nil {
			return nil, 0, err
		}
		p := &resp.(*kmsg.FetchResponse).Topics[0].Partitions[0]
		if len(p.RecordBatches) == 0 {
			return values, p.HighWatermark, answered(p.ErrorCode)
		}
		b, err := batch.Parse(p.RecordBatches)
		if err != nil {
			return nil, 0, err
		}
		if b.Count() == 0 {
			offset = b.NextOffset()
			continue
		}
		more, err := decode(p.RecordBatches[:b.Size()])
		if err != nil {
			return nil, 0, err
		}
		values, offset = append(values, more...), b.NextOffset()
	}
}

// copyData copies the data directory to a new machine. An empty list of volumes gives an empty directory.
func (r *rig) copyData(name string, volumes ...string) *rig {
	c := &rig{t: r.t, w: r.w, m: r.w.Machine(name), clients: r.clients}
	c.change = func(cfg *node.Config) { r.change(cfg); cfg.Listen = name + ":9092" }
	for _, v := range volumes {
		c.m.Attach(v, r.m.Volume(v).Clone(name+"/"+v))
	}
	return c
}

var dataVolumes = []string{"node", "meta", "wal"}

func bucketContent(w *sim.World) map[string][]byte {
	content := map[string][]byte{}
	for _, key := range w.Objects() {
		content[key], _ = w.Object(key)
	}
	return content
}

func replaceBucket(w *sim.World, content map[string][]byte) (previous map[string][]byte) {
	previous = bucketContent(w)
	for key := range previous {
		w.DeleteObject(key)
	}
	for key, b := range content {
		w.PutObject(key, b)
	}
	return previous
}

// requireRefused starts the server several times. Each start must fail and leave the bucket as it is.
func (r *rig) requireRefused(want error, starts int) {
	r.t.Helper()
	before := bucketContent(r.w)
	for range starts {
		require.ErrorIs(r.t, r.boot(), want)
		r.m.KillWith(sim.KeepUnsynced)
	}
	require.Equal(r.t, before, bucketContent(r.w))
}

// claimWatcher calls claimed after the put of an epoch claim, which ends the store check of a start.
type claimWatcher struct {
	objectstore.Store
	claimed func()
}

func (s claimWatcher) PutIfAbsent(sc *host.Scope, key string, body objectstore.Body) error {
	if strings.Contains(key, "/epochs/") {
		defer s.claimed()
	}
	return s.Store.PutIfAbsent(sc, key, body)
}

// bootIntoOutage starts the server and fails every store request from the beginning of its recovery on.
func (r *rig) bootIntoOutage() error {
	change := r.change
	defer func() { r.change = change }()
	r.change = func(c *node.Config) {
		c.Store = claimWatcher{c.Store, func() { r.w.SetFaults(sim.Faults{StoreError: sim.Always}) }}
		if change != nil {
			change(c)
		}
	}
	return r.boot()
}

func TestWrongBucketIsRefusedAndLosesNothing(t *testing.T) {
	forEachStorageMode(t, func(t *testing.T, r *rig) {
		r.appendValues("a", "b")
		r.m.Kill()
		r.elapse(time.Second) // its last requests land
		right := replaceBucket(r.w, nil)
		r.requireRefused(node.ErrWrongStore, 2)
		replaceBucket(r.w, right)
		require.NoError(t, r.boot())
		require.Equal(t, []string{"a", "b"}, r.valuesFrom(0))
	})
}

func TestOldCopyOfTheBucketIsRefused(t *testing.T) {
	forEachStorageMode(t, func(t *testing.T, r *rig) {
		require.NoError(t, r.stop())
		old := bucketContent(r.w)
		require.NoError(t, r.boot())
		r.appendValues("a")
		require.NoError(t, r.stop())
		replaceBucket(r.w, old)
		r.requireRefused(node.ErrWrongStore, 2)
	})
}

func TestBucketWithoutMarkerNeedsEvidenceOrTheFlag(t *testing.T) {
	r := startWithTopic(t, nil)
	r.appendValues("a")
	require.NoError(t, r.stop())
	for _, key := range r.w.Objects() {
		if strings.HasPrefix(key, "clusters/") {
			r.w.DeleteObject(key)
		}
	}
	require.NoError(t, r.boot(), "its objects are the evidence")
	r.client(func(c *client) error { return c.deleteAndPurge(testTopic) })
	require.NoError(t, r.stop())
	replaceBucket(r.w, nil)
	r.requireRefused(node.ErrWrongStore, 1)
	r.change = func(c *node.Config) { c.AdoptStore = true }
	require.NoError(t, r.boot())
}

func TestStaleCopyNeverCatchesUp(t *testing.T) {
	forEachStorageMode(t, func(t *testing.T, r *rig) {
		r.elapse(time.Second)
		sameEpoch := r.copyData("running", dataVolumes...)
		r.appendValues("a")
		r.elapse(time.Second)
		r.m.Kill()
		sameEpoch.requireRefused(node.ErrStaleData, 12) // each start advances its Raft index

		olderEpoch := r.copyData("stopped", dataVolumes...)
		require.NoError(t, r.boot())
		require.Equal(t, []string{"a"}, r.valuesFrom(0))
		require.NoError(t, r.stop())
		olderEpoch.requireRefused(node.ErrStaleData, 3)
	})
}

func TestCloneOfAnIdleServerStopsTheOriginal(t *testing.T) {
	forEachStorageMode(t, func(t *testing.T, r *rig) {
		r.elapse(time.Minute)
		clone := r.copyData("clone", dataVolumes...)
		require.NoError(t, clone.boot(), "nothing tells it from a restart")
		r.elapse(16 * time.Second)
		require.ErrorIs(t, r.ended, node.ErrStaleData)
		r.m.Kill()
		require.NoError(t, clone.stop())
		r.requireRefused(node.ErrStaleData, 2)
		require.NoError(t, clone.boot())
	})
}

func TestEveryRoleRefusesTheWrongBucket(t *testing.T) {
	for _, roles := range []rpc.Roles{rpc.RoleBroker, rpc.RoleController, node.Both} {
		c := newCrowd(t, 1, 2)
		c.form()
		joiner := &rig{t: t, w: c.w, m: c.w.Machine("n3"), change: func(cfg *node.Config) {
			store, err := objectstore.WithPrefix(cfg.Store, "other")
			require.NoError(t, err)
			*cfg = c.peer("n3", 3).cfg
			cfg.Store, cfg.Roles, cfg.Join = store, roles, c.list[0].cfg.Join
		}}
		require.ErrorIs(t, joiner.boot(), node.ErrWrongStore, "roles %v", roles)
		require.NotContains(t, strings.Join(c.w.Objects(), " "), "other/")
	}
}

func TestClustersShareABucket(t *testing.T) {
	r := newRig(t, sim.Config{Seed: 1})
	r.change = func(*node.Config) {}
	require.NoError(t, r.boot())
	var first uuid.UUID
	r.node.Metadata().Read(func(s *metadata.State) { first, _ = s.Cluster() })
	r.change = func(cfg *node.Config) { cfg.IgnoreClusters = []uuid.UUID{first} }
	other := r.copyData("other")
	require.NoError(t, other.boot())
	r.elapse(time.Minute)
	require.NoError(t, errors.Join(r.ended, other.ended, r.stop(), other.stop()))

	_, err := r.restore(uuid.UUID{})
	require.ErrorIs(t, err, node.ErrNotEmpty)
	fresh := r.copyData("fresh")
	_, err = fresh.restore(uuid.UUID{})
	require.ErrorIs(t, err, node.ErrSeveralClusters)
	require.ErrorContains(t, err, r.node.ClusterID())
	require.ErrorContains(t, err, other.node.ClusterID())
	_, err = fresh.restore(uuid.UUID{1})
	require.ErrorIs(t, err, node.ErrNoSnapshot)
	require.NoError(t, r.boot())
}
