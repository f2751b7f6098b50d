package node_test

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/broker"
	"github.com/weirmq/weir/broker/cost"
	"github.com/weirmq/weir/broker/node"
	"github.com/weirmq/weir/internal/rpc"
	"github.com/weirmq/weir/sim"
)

func topicBytes(inv cost.Inventory, name string) float64 {
	for _, t := range inv.Topics {
		if t.Name == name {
			return t.Bytes
		}
	}
	return 0
}

func TestInventoryFollowsTheBucket(t *testing.T) {
	for name, c := range map[string]struct {
		merge     broker.Merge
		manifests bool
	}{
		"uploads":   {},
		"manifests": {merge: broker.Merge{FanIn: 2, SmallRunBytes: 1}, manifests: true},
	} {
		t.Run(name, func(t *testing.T) {
			r := &mergeRig{rig: newRig(t, sim.Config{Seed: 1})}
			r.change = func(cfg *node.Config) {
				cfg.Merge = c.merge
				cfg.WALCapacity, cfg.UploadBytes, cfg.ObjectBytes = 32<<20, 8<<20, 8<<20
			}
			require.NoError(t, r.boot())
			r.client(func(k *client) error { return k.createTopic(testTopic, 1) })
			r.client(func(k *client) error { return k.createTopic(doomedTopic, 1) })
			for range 6 {
				r.upload(5, 30_000, 10_000)
			}
			r.advance(20 * time.Second)
			require.Equal(t, c.manifests, r.roots()[0].Manifest)

			inv := r.node.Inventory()
			require.InEpsilon(t, r.stored("k")+r.stored("#"), inv.StoredBytes, 0.02)
			require.EqualValues(t, 32<<20, inv.WALBytes)
			require.Zero(t, inv.UnmeasuredBytes)
			require.InEpsilon(t, 900_000, topicBytes(inv, testTopic), 0.02)
			require.InEpsilon(t, 300_000, topicBytes(inv, doomedTopic), 0.02)

			r.trim(12)
			r.advance(2 * time.Second)
			require.InEpsilon(t, 540_000, topicBytes(r.node.Inventory(), testTopic), 0.02)
		})
	}
}

func TestRestartsDoNotAddVolumes(t *testing.T) {
	r := newRig(t, sim.Config{Seed: 1})
	runs := map[uint64]bool{}
	for i, objectWAL := range []bool{false, false, true, false} {
		r.change = func(c *node.Config) { c.ObjectWAL = objectWAL }
		require.NoError(t, r.boot())
		require.NoError(t, r.w.RunUntil(r.w.Now().Add(2*time.Second)))
		want := 2 << 20
		if objectWAL {
			want = 0
		}
		require.EqualValues(t, want, r.node.Inventory().WALBytes, "start %d", i)
		runs[r.node.Usage().Run] = true
		require.NoError(t, r.stop())
	}
	require.Len(t, runs, 4)
}

func TestMeterOnARunningCluster(t *testing.T) {
	c := newCrowd(t, 1, 2)
	first, spot := c.list[0], c.list[1]
	spot.cfg.Roles, spot.cfg.Spot = rpc.RoleBroker, true
	first.cfg.Rack, spot.cfg.Rack = "a", "b"
	c.form()
	require.NoError(t, c.client(first, func(k *client) error { return k.createTopic(testTopic, 2) }))
	c.pass(time.Second)

	var meter cost.Meter
	sample := func() {
		s := cost.Sample{Inventory: first.node.Inventory()}
		for _, p := range c.list {
			s.Nodes = append(s.Nodes, cost.NodeSample{Node: p.id, Reading: new(p.node.Usage())})
		}
		meter.Add(time.Duration(c.w.Now()), s)
	}
	sample()
	value := strings.Repeat("v", 10_000)
	for partition := range int32(2) {
		require.NoError(t, c.client(c.owner(first, partition), func(k *client) error {
			_, err := k.produce(partition, value)
			for i := 0; i < 3 && err == nil; i++ {
				_, _, err = k.fetch(partition, 0)
			}
			return err
		}))
	}
	c.pass(2 * time.Second)
	sample()

	got := meter.Result()
	u, batch := got.Usage, float64(len(build(value)))
	require.Empty(t, got.Missing)
	require.InDeltaSlice(t, []float64{2 * batch, 6 * batch, 2 * batch},
		[]float64{u.Traffic.InGiB * cost.GiB, u.Traffic.OutGiB * cost.GiB, topicBytes(first.node.Inventory(), testTopic)}, 1)
	require.InEpsilonSlice(t, []float64{u.Hours, u.Hours, u.Hours * 5 / 1024},
		[]float64{u.OnDemandHours, u.SpotHours, u.VolumeGiBHours}, 1e-6, "two WALs of 2 MiB and one log of 1 MiB")
	require.GreaterOrEqual(t, u.Requests.Put, 2.0)
	require.Equal(t, 2, u.Traffic.Zones)
}
