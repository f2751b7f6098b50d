package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirmq/weir/internal/bench/loadgen"
)

// liveLoad is a producer on a fixed schedule and a consumer at the tail of liveTopic. Both stay connected from one
// window to the next, so that windows with and without a disturbance can alternate quickly.
type liveLoad struct {
	producer, tail *kgo.Client
	rate, size     int // records per second, and their bytes
	window         time.Duration
}

// run measures one window.
func (l liveLoad) run(ctx context.Context) (loadgen.Result, error) {
	plan := loadgen.Plan{
		Rate: loadgen.FixedRate(l.rate), Payloads: loadgen.TextPayloads(l.size), Subscriptions: 1, Duration: l.window,
	}
	res, err := loadgen.Run(ctx, plan, loadgen.NewDriver(func(c *loadgen.Clients) ([]loadgen.Producer, error) {
		c.Repeat(func() error {
			fetches := l.tail.PollFetches(c.Context)
			fetches.EachRecord(func(r *kgo.Record) { c.ReceivedBody(r.Value) })
			return fetches.Err()
		})
		return []loadgen.Producer{loadgen.SendFunc(func(ctx context.Context, m loadgen.Message) {
			record := &kgo.Record{Topic: liveTopic, Value: m.Body()}
			l.producer.Produce(ctx, record, func(_ *kgo.Record, err error) { c.Published(m.Scheduled, err) })
		})}, nil
	}))
	return res, errors.Join(err, ctx.Err(), checkComplete(res))
}

// runBeside measures one window while work runs. The context of work ends with the window.
func (l liveLoad) runBeside(ctx context.Context, work func(context.Context) error) (loadgen.Result, error) {
	working, stop := context.WithCancel(ctx)
	worked := make(chan error, 1)
	go func() { worked <- work(working) }()
	res, err := l.run(ctx)
	stop()
	err = errors.Join(err, <-worked)
	time.Sleep(500 * time.Millisecond) // read-ahead must not run into the next window
	return res, err
}

// checkComplete fails unless every record of a run was acknowledged and consumed.
func checkComplete(res loadgen.Result) error {
	if left := res.Unsent + res.Unacknowledged + res.Unconsumed; left > 0 {
		return errors.Join(res.Err(), fmt.Errorf("%d records were left at the end of the run", left))
	}
	return res.Err()
}
