package node_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/broker/node"
	"github.com/weirmq/weir/sim"
)

const fencingFault = "the store lets two writers create one key"

func withUnsafeObjectWAL(cfg *node.Config) {
	cfg.ObjectWAL = true
	cfg.FencingFault = fencingFault
	cfg.DataStoreCannotFence = true
}

func TestOnlyAServerWithAnObjectWALStartsOnAStoreThatCannotFence(t *testing.T) {
	for _, c := range []struct{ objectWAL, crashes bool }{{false, false}, {false, true}, {true, false}, {true, true}} {
		t.Run(fmt.Sprintf("%+v", c), func(t *testing.T) {
			r := newRig(t, slowBucket())
			original := func(cfg *node.Config) { cfg.ObjectWAL = c.objectWAL }
			r.change = original
			require.NoError(t, r.boot())
			r.client(func(c *client) error { return c.createTopic(testTopic, 1) })
			r.appendValues("kept")
			if c.crashes {
				r.m.KillWith(sim.LoseUnsynced)
			} else {
				require.NoError(t, r.stop())
			}

			lowerLevel(t, r.w, r.m)
			r.change = withUnsafeObjectWAL
			if !c.objectWAL {
				require.ErrorContains(t, r.boot(), fencingFault)
				requireOldLevel(t, r.w, r.m)
				r.change = original
			}
			require.NoError(t, r.boot())
			require.Equal(t, []string{"kept"}, r.valuesFrom(0))
		})
	}
}

func TestAClusterCannotChangeToObjectWALsOnAStoreThatCannotFence(t *testing.T) {
	c := newCrowd(t, 1, 3)
	c.form()
	c.fill(3)
	changed := c.list[2]
	require.NoError(t, c.stop(changed)[0])
	original := changed.cfg
	withUnsafeObjectWAL(&changed.cfg)
	require.ErrorContains(t, c.refusal(changed), fencingFault)

	c.kill(changed)
	changed.cfg = original
	c.boot(changed)
	c.until(time.Minute, "the node serves on a volume again", c.serve)
}

func TestTheWALMayLeaveAStoreThatCannotFenceButNotEnterOne(t *testing.T) {
	r := startWithStores(t, separate)
	r.m.Kill()
	moving := stores{data: "data", previous: "a"}
	r.useStores(moving, withUnsafeObjectWAL)
	require.ErrorContains(t, r.boot(), fencingFault)
	r.m.Kill()
	r.useStores(moving, func(cfg *node.Config) { cfg.FencingFault = "the previous store cannot fence" })
	require.NoError(t, r.boot())
	require.Equal(t, []string{"a", "b"}, r.valuesFrom(0))
}

func TestAConversionToAnUnsafeObjectWALLeavesTheServerAtItsFeatureLevel(t *testing.T) {
	c := newCrowd(t, 1, 2)
	g := growth{crowd: c, first: c.list[0], second: c.list[1]}
	g.first.cfg.Form = false
	upgraded := g.first.cfg
	withUnsafeObjectWAL(&upgraded)
	original := g.first.cfg
	require.NoError(t, g.startStandalone())
	require.NoError(t, c.client(g.first, produceAcked))
	c.kill(g.first)
	lowerLevel(t, c.w, g.first.m)

	g.first.cfg = upgraded
	require.ErrorContains(t, g.start(g.first), fencingFault)
	c.kill(g.first)
	requireOldLevel(t, c.w, g.first.m)

	g.first.cfg = original
	require.NoError(t, g.startStandalone())
	g.requireServes(g.first)
}

// A server with an object WAL has no files for the converter, so it takes another path into the cluster.
func TestAConversionThatLeavesTheWALStoreForAnUnsafeOneKeepsTheFeatureLevel(t *testing.T) {
	c := newCrowd(t, 1, 2)
	g := growth{crowd: c, first: c.list[0], second: c.list[1]}
	g.first.cfg.Form = false
	g.first.cfg.ObjectWAL = true
	upgraded := g.first.cfg
	withUnsafeObjectWAL(&upgraded)
	original := g.first.cfg
	g.first.stores = separate
	require.NoError(t, g.startStandalone())
	require.NoError(t, c.client(g.first, produceAcked))
	c.kill(g.first)
	lowerLevel(t, c.w, g.first.m)

	g.first.cfg = upgraded
	g.first.stores = stores{data: "data", previous: "a"}
	require.ErrorContains(t, g.start(g.first), fencingFault)
	c.kill(g.first)
	requireOldLevel(t, c.w, g.first.m)

	g.first.cfg = original
	g.first.stores = separate
	require.NoError(t, g.startStandalone())
	g.requireServes(g.first)
}

func TestTheWALCannotReturnToAStoreThatCannotFence(t *testing.T) {
	r := startWithStores(t, stores{data: "data"})
	r.m.Kill()
	r.useStores(stores{data: "data"}, withVolumeWAL)
	require.NoError(t, r.boot())
	require.NoError(t, r.stop())
	r.useStores(stores{data: "data"}, withUnsafeObjectWAL)
	require.ErrorContains(t, r.boot(), fencingFault)
}

func TestAClusterWithoutAnyWALBeginsNoneOnAStoreThatCannotFence(t *testing.T) {
	r := newRig(t, slowBucket())
	r.change = withUnsafeObjectWAL
	require.ErrorContains(t, r.boot(), fencingFault)
}

func TestAClusterRestartsOnAStoreThatCannotFenceUntilItsLastWALHasLeft(t *testing.T) {
	c := startObjectWALCluster(t, stores{data: "data"})
	c.stop(c.list...)
	for _, p := range c.list {
		withUnsafeObjectWAL(&p.cfg)
		c.boot(p)
	}
	c.until(time.Minute, "all serve after a stop of all", c.serve)
	withVolumeWAL(&c.list[0].cfg)
	for _, p := range c.list[:2] {
		require.NoError(t, c.stop(p)[0])
		c.boot(p)
		c.until(time.Minute, "all serve during the move", c.serve)
	}
}
