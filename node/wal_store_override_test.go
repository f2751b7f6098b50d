package node_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/internal/observe/health"
	"github.com/weirmq/weir/metadata"
	"github.com/weirmq/weir/node"
	"github.com/weirmq/weir/rpc"
)

func withAdoptStore(c *node.Config) { c.AdoptStore = true }

func TestRestoreAdoptsAWALStoreThatLostItsMarker(t *testing.T) {
	r := startWithStores(t, separate)
	r.loseDirectory()
	emptyStore(r.w, "a/wal-stores/")
	_, err := r.restore(metadata.UUID{})
	require.ErrorContains(t, err, "run this command once with --adopt-store")

	r.useStores(separate, withAdoptStore)
	report, err := r.restore(metadata.UUID{})
	require.NoError(t, err)
	require.Empty(t, report.Gaps)
	r.useStores(separate)
	require.NoError(t, r.boot())
	require.Equal(t, []string{"a", "b"}, r.valuesFrom(0))
}

func TestRestoreOfACopyDoesNotAdoptTheWALStoreOfTheRunningOriginal(t *testing.T) {
	r := startWithStores(t, separate)
	for _, key := range keysUnder(r.w, "data/") {
		content, _ := r.w.Object(key)
		r.w.PutObject("copy/"+key[len("data/"):], content)
	}
	emptyStore(r.w, "a/wal-stores/")
	fresh := r.copyData("fresh")
	fresh.useStores(stores{data: "copy", wal: "a"}, withAdoptStore, func(c *node.Config) { c.RefuseRunning = true })
	_, err := fresh.restore(metadata.UUID{})
	require.ErrorIs(t, err, node.ErrStillRunning)
}

func TestAnEmptiedWALStoreIsNotAdopted(t *testing.T) {
	r := startWithStores(t, separate)
	advice := "--abandon-wal-store=" + walStoreOf(r.node).ID.String()
	r.m.Kill()
	emptyStore(r.w, "a/")
	r.useStores(separate, withAdoptStore)
	r.requireRefused(node.ErrWrongWALStore, 1)
	require.ErrorContains(t, r.ended, advice)

	r.loseDirectory()
	before := bucketContent(r.w)
	_, err := r.restore(metadata.UUID{})
	require.ErrorContains(t, err, advice)
	require.Equal(t, before, bucketContent(r.w))
}

func TestAnIdleWALDoesNotForceAbandoningItsStore(t *testing.T) {
	r := startWithStores(t, separate, func(c *node.Config) { c.UploadAge = time.Second })
	id := walStoreOf(r.node).ID
	r.elapse(20 * time.Second)
	for _, state := range []string{"uploaded and trimmed", "opened without a record"} {
		r.m.Kill()
		emptyStore(r.w, "a/wal-stores/")
		r.useStores(separate, withAdoptStore)
		require.NoError(t, r.boot(), state)
		require.Equal(t, []string{"a", "b"}, r.valuesFrom(0), state)
	}

	r.m.Kill()
	emptyStore(r.w, "a/") // looks like a crash before the WAL's first PUT
	r.requireRefused(node.ErrWrongWALStore, 1)
	require.ErrorContains(t, r.ended, "--adopt-empty-store")
	r.useStores(separate, func(c *node.Config) { c.AdoptEmptyStore = true })
	require.NoError(t, r.boot())
	require.Equal(t, id, walStoreOf(r.node).ID)
}

func TestAdoptStoreDoesNotCoverAMarkerThatIsLostLater(t *testing.T) {
	c := storeCrowd(t, separate)
	p := c.list[2]
	c.kill(p)
	p.cfg.AdoptStore = true
	c.boot(p)
	c.until(time.Minute, "it serves", c.serve)
	c.pass(5 * time.Second)
	emptyStore(c.w, "a/wal-stores/")
	p.m.Pause(15 * time.Second)
	c.until(time.Minute, "it is fenced and exits", func() bool { return p.ended != nil })
	require.ErrorContains(t, p.ended, "run this command once with --adopt-store")
	require.Empty(t, keysUnder(c.w, "a/wal-stores/"))
}

// overrideCrowd is storeCrowd with the given number of controllers.
func overrideCrowd(t *testing.T, controllers int) *crowd {
	c := newCrowd(t, 1, 3)
	for i, p := range c.list {
		p.cfg.ObjectWAL, p.cfg.Tick, p.stores = true, 100*time.Millisecond, separate
		if i >= controllers {
			p.cfg.Roles = rpc.RoleBroker
		}
	}
	c.form()
	c.fill(3)
	return c
}

func TestAWALStoreThatRunningBrokersWriteIsNotAbandoned(t *testing.T) {
	for _, controllers := range []int{1, 3} {
		c := overrideCrowd(t, controllers)
		p := c.list[0]
		store := walStoreOf(p.node)
		c.kill(p)
		p.stores, p.cfg.AbandonWALStore = stores{data: "data", wal: "b"}, store.ID
		c.boot(p)
		c.until(time.Minute, "it exits", func() bool { return p.ended != nil })
		require.ErrorIs(t, p.ended, node.ErrWrongWALStore)
		require.ErrorContains(t, p.ended, "is running and has its WAL there")
		require.Empty(t, keysUnder(c.w, "b/"))

		p.stores, p.cfg.AbandonWALStore = separate, metadata.UUID{}
		c.boot(p)
		c.until(time.Minute, "it serves", c.serve)
		require.Equal(t, store, walStoreOf(p.node))
		for partition, want := range []string{"to 0", "to 1", "to 2"} {
			c.requireRecords(p, int32(partition), want)
		}
	}
}

func TestAWALStoreIsAbandonedRightAfterAllBrokersCrashed(t *testing.T) {
	for _, controllers := range []int{1, 3} {
		c := overrideCrowd(t, controllers)
		lost := walStoreOf(c.list[0].node).ID
		for _, p := range c.list {
			c.kill(p)
		}
		emptyStore(c.w, "a/")
		for _, p := range c.list {
			p.stores, p.cfg.AbandonWALStore = stores{data: "data", wal: "b"}, lost
			c.boot(p)
		}
		c.until(time.Minute, "all serve", c.serve)
		c.pass(10 * time.Second)
		for _, p := range c.list {
			require.NoError(t, p.ended)
			require.NotEqual(t, lost, walStoreOf(p.node).ID)
		}
		require.True(t, c.list[0].node.Health().Has(health.OfflinePartitions))
	}
}
