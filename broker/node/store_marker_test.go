package node_test

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/broker/node"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/objectstore"
	"github.com/weirmq/weir/sim"
)

// fullForMarker is a store that has no room for the cluster's marker.
type fullForMarker struct{ objectstore.Store }

func (s fullForMarker) Put(sc *host.Scope, key string, body objectstore.Body) error {
	if strings.HasSuffix(key, "/marker") {
		return host.ErrNoSpace
	}
	return s.Store.Put(sc, key, body)
}

func (r *rig) bootWithoutRoomForMarker() error {
	change := r.change
	defer func() { r.change = change }()
	r.change = func(c *node.Config) {
		change(c)
		c.Store = fullForMarker{c.Store}
	}
	return r.boot()
}

func (r *rig) markerKey() string {
	for _, key := range r.w.Objects() {
		if strings.HasSuffix(key, "/marker") {
			return key
		}
	}
	r.t.Fatal("the store has no marker")
	return ""
}

func TestAFirstStartWithoutRoomForTheMarkerFailsAndTheNextServes(t *testing.T) {
	for name, objectWAL := range map[string]bool{"volume WAL": false, "object WAL": true} {
		t.Run(name, func(t *testing.T) {
			r := newRig(t, sim.Config{Seed: 1})
			r.change = func(c *node.Config) { c.ObjectWAL = objectWAL }
			firstErr := r.bootWithoutRoomForMarker()
			r.m.Kill()
			require.NoError(t, r.boot())
			require.ErrorIs(t, firstErr, host.ErrNoSpace)
			r.client(func(c *client) error { return c.createTopic(testTopic, 1) })
		})
	}
}

func TestAnEmptyStoreIsNotAdoptedWithoutRoomForTheMarker(t *testing.T) {
	r := startWithTopic(t, func(c *node.Config) { c.AdoptEmptyStore = true })
	require.NoError(t, r.stop())
	replaceBucket(r.w, nil)
	require.ErrorIs(t, r.bootWithoutRoomForMarker(), host.ErrNoSpace)
}

// The operator makes room by deleting a topic, which needs a running server.
func TestAStoreWithTheClustersObjectsNeedsNoRoomForTheMarker(t *testing.T) {
	forEachStorageMode(t, func(t *testing.T, r *rig) {
		r.appendValues("a")
		require.NoError(t, r.stop())
		r.w.DeleteObject(r.markerKey())
		for range 2 {
			require.NoError(t, r.bootWithoutRoomForMarker())
			require.Equal(t, []string{"a"}, r.valuesFrom(0))
			r.m.Kill()
		}
	})
}

func TestAStoreWithOnlyTheClustersWALNeedsNoRoomForTheMarker(t *testing.T) {
	r := startWithTopic(t, func(c *node.Config) { c.ObjectWAL = true })
	r.appendValues("a")
	r.m.Kill()
	r.w.DeleteObject(r.markerKey())
	require.NoError(t, r.bootWithoutRoomForMarker())
	require.Equal(t, []string{"a"}, r.valuesFrom(0))
}

func TestAStoreWithACorruptMarkerNeedsNoRoomForTheMarker(t *testing.T) {
	r := startWithTopic(t, func(*node.Config) {})
	r.m.Kill()
	r.w.PutObject(r.markerKey(), []byte("corrupt"))
	require.NoError(t, r.bootWithoutRoomForMarker())
}

func TestAStoreThatHadNoRoomForTheMarkerIsKnownAfterItsLastObjectIsGone(t *testing.T) {
	r := startWithTopic(t, func(*node.Config) {})
	r.appendValues("a")
	require.NoError(t, r.stop())
	r.w.DeleteObject(r.markerKey())
	require.NoError(t, r.bootWithoutRoomForMarker())
	r.client(func(c *client) error { return c.deleteTopic(testTopic) })
	r.elapse(time.Minute)
	r.m.Kill()

	r.change = func(c *node.Config) { c.Store, _ = objectstore.WithPrefix(c.Store, "other") }
	r.requireRefused(node.ErrWrongStore, 1)
	r.change = nil
	require.NoError(t, r.boot())

	r.m.Kill()
	replaceBucket(r.w, nil) // this time it had a marker
	r.requireRefused(node.ErrWrongStore, 1)
}
