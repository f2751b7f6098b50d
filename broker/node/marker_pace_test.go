package node_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/broker/node"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/objectstore"
	"github.com/weirmq/weir/sim"
)

// markerWatcher calls edge before and after each write of the marker.
type markerWatcher struct {
	objectstore.Store
	edge func()
}

func (s markerWatcher) Put(sc *host.Scope, key string, body objectstore.Body) error {
	if strings.HasSuffix(key, "/marker") {
		s.edge()
		defer s.edge()
	}
	return s.Store.Put(sc, key, body)
}

// shortestMarkerPause runs a server through quick changes, a restart and a stop.
func shortestMarkerPause(t *testing.T, interval time.Duration) time.Duration {
	r := newRig(t, sim.Config{Seed: 1, Log: logTo})
	var edges []host.Time
	r.change = func(c *node.Config) {
		c.MarkerInterval = interval
		c.Store = markerWatcher{c.Store, func() { edges = append(edges, r.w.Now()) }}
	}
	for run := range 2 {
		require.NoError(t, r.boot())
		for i := range 12 {
			r.elapse(200 * time.Millisecond)
			r.client(func(c *client) error { return c.createTopic(fmt.Sprintf("t-%d-%d", run, i), 1) })
		}
		require.NoError(t, r.stop())
	}
	var pauses []time.Duration
	for i := 2; i < len(edges); i += 2 {
		pauses = append(pauses, edges[i].Sub(edges[i-1]))
	}
	require.GreaterOrEqual(t, len(pauses), 6)
	return slices.Min(pauses)
}

func TestMarkerWritesKeepTheStoresInterval(t *testing.T) {
	require.GreaterOrEqual(t, shortestMarkerPause(t, time.Second), time.Second)
	require.Less(t, shortestMarkerPause(t, 0), 200*time.Millisecond)
}

func TestACopyIsStaleOneMarkerIntervalAfterAChange(t *testing.T) {
	const requests = 250 * time.Millisecond
	for _, interval := range []time.Duration{0, time.Second} {
		r := startWithTopic(t, func(c *node.Config) { c.MarkerInterval = interval })
		r.elapse(time.Minute)
		r.client(func(c *client) error { return c.createTopic("starts-the-interval", 1) })
		r.elapse(requests)
		snapshot := r.copyData("snapshot", dataVolumes...)
		r.client(func(c *client) error { return c.createTopic("not-in-the-snapshot", 1) })
		r.elapse(max(interval, requests))
		r.m.Kill()
		snapshot.requireRefused(node.ErrStaleData, 1)
	}
}
