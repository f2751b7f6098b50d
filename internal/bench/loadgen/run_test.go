package loadgen

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// fakeDriver has one producer. It acknowledges and delivers the probe, and leaves every other message to send.
type fakeDriver struct {
	send     func(rec *Recorder, m Message)
	probeErr error
	closed   bool
}

func (d *fakeDriver) Open(_ context.Context, rec *Recorder) ([]Producer, error) {
	return []Producer{SendFunc(func(_ context.Context, m Message) {
		if m.Scheduled == probeTime {
			rec.Published(m.Scheduled, d.probeErr)
			rec.ReceivedBody(m.Body())
		} else {
			d.send(rec, m)
		}
	})}, nil
}

func (d *fakeDriver) Close(context.Context) error {
	d.closed = true
	return nil
}

func acknowledge(rec *Recorder, m Message) { rec.Published(m.Scheduled, nil) }

// shortPlan has 100 messages in its window.
func shortPlan() Plan {
	return Plan{Rate: FixedRate(1000), Payloads: [][]byte{make([]byte, 100)}, Duration: 100 * time.Millisecond}
}

func TestEveryMessageOfTheWindowIsMeasuredOnce(t *testing.T) {
	plan := shortPlan()
	plan.Warmup = 50 * time.Millisecond
	plan.Subscriptions = 1
	driver := &fakeDriver{send: func(rec *Recorder, m Message) {
		acknowledge(rec, m)
		rec.ReceivedBody(m.Body())
	}}
	res, err := Run(t.Context(), plan, driver)
	require.NoError(t, err)
	require.True(t, driver.closed)
	require.Zero(t, res.Errors+res.Unsent+res.Unconsumed)
	require.Equal(t, []int64{100, 100, 100}, []int64{res.Acknowledged, res.Publish.Count, res.EndToEnd.Count})
}

func TestARunEndsThoughItsClientNeverReturns(t *testing.T) {
	plan := shortPlan()
	plan.Drain = 50 * time.Millisecond
	res, err := Run(t.Context(), plan, &fakeDriver{send: func(*Recorder, Message) { <-t.Context().Done() }})
	require.NoError(t, err)
	require.True(t, res.BackedUp)
	require.NoError(t, res.Err())
	require.EqualValues(t, 100, res.Unsent+res.Unacknowledged)
	require.EqualValues(t, 100, res.Publish.Count)
	require.GreaterOrEqual(t, res.Publish.Max, 140.0, "the first message has waited for the window and the drain")
}

func TestTheWindowWaitsUntilTheServerIsWarm(t *testing.T) {
	const warmAfter = 70
	var sent, sentBeforeWindow atomic.Int64
	windowsEnded := 0
	plan := shortPlan()
	plan.IsWarm = func() bool { return sent.Load() >= warmAfter }
	plan.OnWindow = func() func() {
		sentBeforeWindow.Store(sent.Load())
		return func() { windowsEnded++ }
	}
	res, err := Run(t.Context(), plan, &fakeDriver{send: func(rec *Recorder, m Message) {
		sent.Add(1)
		acknowledge(rec, m)
	}})
	require.NoError(t, err)
	require.GreaterOrEqual(t, sentBeforeWindow.Load(), int64(warmAfter))
	require.GreaterOrEqual(t, sent.Load()-res.Acknowledged, int64(warmAfter))
	require.Equal(t, 0.1, res.Seconds)
	require.Equal(t, 1, windowsEnded)
}

func TestUnthrottledProducersWaitForTheConsumers(t *testing.T) {
	plan := shortPlan()
	plan.Rate = Rate{}
	plan.Subscriptions = 1
	plan.MaxBacklog = 7
	plan.Drain = time.Millisecond
	res, err := Run(t.Context(), plan, &fakeDriver{send: acknowledge})
	require.NoError(t, err)
	require.LessOrEqual(t, res.Acknowledged, int64(7))
	require.Equal(t, res.Acknowledged, res.Unconsumed)
	require.False(t, res.BackedUp, "no rate was asked for")
}

func TestAFailedProbeEndsTheRunBeforeTheLoad(t *testing.T) {
	driver := &fakeDriver{probeErr: errors.New("no such queue")}
	_, err := Run(t.Context(), shortPlan(), driver)
	require.EqualError(t, err, "send a probe message: no such queue")
	require.True(t, driver.closed)
}

func TestABlockingClientHasNoMoreCallsThanCallers(t *testing.T) {
	plan := shortPlan()
	plan.Drain = 50 * time.Millisecond
	var calls atomic.Int64
	var closed []string
	res, err := Run(t.Context(), plan, NewDriver(func(c *Clients) ([]Producer, error) {
		c.Defer(func() { closed = append(closed, "connection") })
		c.Defer(func() { closed = append(closed, "channel") })
		return []Producer{c.Blocking(3, func(m Message) error {
			if m.Scheduled != probeTime {
				calls.Add(1)
				<-t.Context().Done()
			}
			return nil
		})}, nil
	}))
	require.NoError(t, err)
	require.LessOrEqual(t, calls.Load(), int64(3))
	require.EqualValues(t, 100, res.Unsent+res.Unacknowledged)
	require.Equal(t, []string{"channel", "connection"}, closed)
}

func TestAConsumerThatFailsEndsTheWaitForTheProbe(t *testing.T) {
	plan := shortPlan()
	plan.Subscriptions = 1
	_, err := Run(t.Context(), plan, NewDriver(func(c *Clients) ([]Producer, error) {
		c.Repeat(func() error { return errors.New("access denied") })
		return []Producer{c.Blocking(1, func(Message) error { return nil })}, nil
	}))
	require.ErrorContains(t, err, "access denied")
}
