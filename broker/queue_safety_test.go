package broker_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/broker/internal/forward"
	"github.com/weirmq/weir/host"
)

func TestIdleReadersKeepNoAppendWaiting(t *testing.T) {
	f := newForwarding(t, 1)
	require.NoError(t, f.w.Do(f.via.m, func(h host.Host, _ *host.Scope) error {
		for range forward.CallsMax {
			h.Go(nil, "reader", func(sc *host.Scope) {
				_, _ = f.via.b.Forwarder().NewReader().Read(sc, f.to, 0, 1<<10, 10*time.Second) // only its wait matters
			})
		}
		return nil
	}))
	require.NoError(t, f.w.RunUntil(f.w.Now().Add(time.Second)))
	var results []forward.Published
	f.publish(nil, &results, "a")
	f.until(time.Second, "the record is stored", func() bool { return len(results) > 0 })
	require.NoError(t, results[0].Err)
}

func TestAReadEndsWithItsScope(t *testing.T) {
	f := newForwarding(t, 1)
	leader := f.owner()
	require.NoError(t, f.w.Do(leader.m, func(h host.Host, sc *host.Scope) error {
		until := h.Now().Add(time.Second)
		sc, cancel := sc.Child(until)
		defer cancel()
		_, err := leader.b.Forwarder().NewReader().Read(sc, f.to, 0, 1<<10, 10*time.Second)
		assert.ErrorIs(t, err, forward.ErrUnavailable)
		assert.Equal(t, until, h.Now())
		return nil
	}))
}

func TestTheDefaultRetentionSparesQueues(t *testing.T) {
	q := newQueues(t, 1)
	q.declare(wireTopic, nil)
	q.sendBodies("a")
	q.do(q.via, func(c *wire) { c.setDefault("log.retention.ms", "1") })
	q.pass(10 * time.Minute)
	q.receive(1, time.Second, "a")
}
