package loadgen

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"time"
)

const (
	tick       = 20 * time.Millisecond
	maxSamples = 1000
	never      = math.MaxInt64 / 2

	// SetupTimeout bounds each wait for clients to become ready.
	SetupTimeout = 2 * time.Minute
	// MaxDuration is the longest warm-up, and the longest measurement.
	MaxDuration = 366 * 24 * time.Hour
)

// ErrInterrupted says that the context of a run has ended.
var ErrInterrupted = errors.New("interrupted")

// Plan is a load, and how to measure it. A run has a warm-up, a window that is measured, and a drain.
type Plan struct {
	Rate          Rate
	Payloads      [][]byte // of one size; producers send them in turn
	Subscriptions int      // how many times consumers receive each message; 0 without consumers

	Pause      time.Duration // if the rate is unthrottled: how long a producer waits before each message
	MaxBacklog int64         // if the rate is unthrottled: producers wait while consumers are this many messages behind

	Warmup, Duration time.Duration
	Drain            time.Duration // how long to wait for outstanding messages after the window; default 30 s

	BacklogBytes int64   // consumers pause after the warm-up until they are this far behind
	DrainRatio   float64 // the share of the backlog that they must read before Duration starts to count

	// The callbacks are optional.
	IsWarm   func() bool           // polled after Warmup; the warm-up goes on until it returns true
	Progress func(Sample)          // called every second
	OnLoad   func() (ended func()) // called after the setup, and its result after the drain
	OnWindow func() (ended func()) // called after the warm-up, and its result before the drain
}

// RampUp returns the warm-up that the project's own benchmarks give a load before a window of this length.
func RampUp(window time.Duration) time.Duration { return min(window/2, 2*time.Second) }

func (p *Plan) messageSize() int { return len(p.Payloads[0]) }

// Run opens the driver, applies the load and closes the driver. If ctx ends during the load, Run returns what it has
// measured until then, marked as interrupted. A result with Seconds > 0 is valid even if the driver failed to close.
func Run(ctx context.Context, plan Plan, driver Driver) (res Result, err error) {
	rec := newRecorder(&plan)
	clients, stopClients := context.WithCancel(context.WithoutCancel(ctx))
	defer func() {
		stopClients()
		err = errors.Join(err, driver.Close(ctx))
	}()
	// During the load, an interruption must reach the recorder before it makes any client fail.
	detach := context.AfterFunc(ctx, stopClients)
	producers, err := driver.Open(clients, rec)
	if err == nil {
		err = probe(clients, rec, producers, plan.Payloads[0])
	}
	detach()
	if err != nil {
		return res, err
	}
	return measure(ctx, clients, &plan, rec, producers), nil
}

// probe sends one message through each producer, so that the load waits for no connection, metadata or subscription.
func probe(ctx context.Context, rec *Recorder, producers []Producer, payload []byte) error {
	for _, p := range producers {
		go func() {
			p.Send(ctx, Message{Scheduled: probeTime, Payload: payload})
			flush(ctx, p)
		}()
	}
	var failure error
	err := rec.Await(ctx, "the probe messages to be acknowledged and received", func() (done bool) {
		done, failure = rec.probed(int64(len(producers)))
		return done
	})
	return cmp.Or(err, failure)
}

// Await polls until a step of the setup is done. After SetupTimeout it fails, and names the clients' first error.
func (r *Recorder) Await(ctx context.Context, what string, done func() bool) error {
	ctx, cancel := context.WithTimeout(ctx, SetupTimeout)
	defer cancel()
	if await(ctx, done) {
		return nil
	}
	if errors.Is(ctx.Err(), context.Canceled) {
		return ErrInterrupted
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.firstError != "" {
		return fmt.Errorf("waiting for %s: %w (%s)", what, ctx.Err(), r.firstError)
	}
	return fmt.Errorf("waiting for %s: %w", what, ctx.Err())
}

// await polls until done returns true or ctx ends.
func await(ctx context.Context, done func() bool) bool {
	for !done() {
		select {
		case <-ctx.Done():
			return false
		case <-time.After(tick):
		}
	}
	return true
}

// measure applies the load, and samples it until it has drained or ctx ends.
func measure(ctx, clients context.Context, plan *Plan, rec *Recorder, producers []Producer) Result {
	if plan.OnLoad != nil {
		defer plan.OnLoad()()
	}
	m := newMonitor(plan, rec)
	defer m.endWindow()
	rec.begin()
	senders := make([]*sender, len(producers))
	for i, p := range producers {
		senders[i] = &sender{plan: plan, rec: rec, producer: p, schedule: newSchedule(plan.Rate, i, len(producers))}
		go senders[i].run(clients)
	}
	finished := await(ctx, func() bool {
		m.step()
		overdue := rec.now() - rec.endTime()
		return overdue >= 0 && allFinished(senders) && rec.drained() || overdue >= cmp.Or(plan.Drain, 30*time.Second)
	})
	if !finished {
		rec.interrupt()
	}
	for _, s := range senders {
		s.stop()
	}
	res := rec.close(plan.messageSize())
	res.Samples = m.samples
	res.MaxBacklog = m.maxBacklog
	return res
}
