package broker_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/broker/batch"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/sim"
)

// TestAStopEndsAlthoughACommitWaitsForTheLog: the object store is away, and nothing else makes room.
func TestAStopEndsAlthoughACommitWaitsForTheLog(t *testing.T) {
	w := newWorld(t)
	w.do(func(c *wire) {
		c.topic(wireTopic, 1)
		c.coordinated(4, "team")
		c.expect(c.committed(commitOf(8, "team", "", -1, 5, "")) == 0, "committed")
		w.fillLog(c)
		c.send(commitOf(8, "team", "", -1, 6, ""))
		c.must(c.h.Sleep(c.sc, time.Second))
	})
	stopped := false
	w.m.Host().Go(nil, "stop", func(sc *host.Scope) {
		w.ended = w.node.Stop(sc)
		stopped = true
	})
	within := w.w.Now() + host.Time(time.Minute)
	require.NoError(t, w.w.Run(func() bool { return stopped || w.w.Now() > within }))
	require.True(t, stopped, "it still waits")
	require.ErrorContains(t, w.ended, "the records stay in the WAL")
	w.w.Heal()
	w.kill()
	w.do(func(c *wire) {
		offset, _, code := c.offsetOf(7, "team", [16]byte{})
		c.expect(offset == 5 && code == 0, "what was acknowledged is there, and no more: %d, code %d", offset, code)
	})
}

func TestAStopWithoutControllersEndsAlthoughACommitWaitsForTheLease(t *testing.T) {
	r := clusterWithTopic(t, 1)
	m := r.owner()
	r.do(m, func(c *wire) { c.values("acknowledged") })
	r.control.KillWith(sim.LoseUnsynced)
	r.do(m, func(c *wire) {
		req := produceOf(batchOf(batch.Plain(), "until the lease has expired"))
		req.TimeoutMillis = 1000
		c.must(c.h.Sleep(c.sc, clusterLease/2))
		for c.produced(req).ErrorCode == 0 {
			continue
		}
	})
	began := r.w.Now()
	err := r.w.Do(m.m, func(_ host.Host, sc *host.Scope) error { return m.b.Stop(sc) })
	require.ErrorContains(t, err, "the records stay in the WAL")
	require.InDelta(t, 31, r.w.Now().Sub(began).Seconds(), 2, "the seal, the upload and the WAL time out")
}
