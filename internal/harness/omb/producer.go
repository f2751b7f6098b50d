package omb

import (
	"context"
	"encoding/binary"
	"math/rand/v2"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// timeHeader carries a record's scheduled send time to the consumers, since record timestamps have only milliseconds.
const timeHeader = "t"

func scheduledTime(r *kgo.Record) (time.Duration, bool) {
	if len(r.Headers) == 0 || r.Headers[0].Key != timeHeader || len(r.Headers[0].Value) != 8 {
		return 0, false
	}
	return time.Duration(binary.BigEndian.Uint64(r.Headers[0].Value)), true
}

// producer sends to one topic.
type producer struct {
	client   *kgo.Client
	topic    string
	plan     *Plan
	recorder *recorder
	schedule *schedule
	sent     int
}

// run sends until the end of the run and waits for the acknowledgements, unless ctx ends first. A producer that
// backpressure has delayed catches up, and its records keep their scheduled times.
func (p *producer) run(ctx context.Context) {
	for {
		at, due := p.recorder.now(), true
		if !p.plan.Workload.Rate.Unthrottled() {
			at, due = p.schedule.next()
		}
		if at >= p.recorder.endTime() {
			break
		}
		if wait := at - p.recorder.now(); wait > 0 {
			time.Sleep(wait) // at most scheduleStep
		}
		if due {
			p.send(ctx, at)
		}
		if ctx.Err() != nil {
			if end := p.recorder.endTime(); end <= p.recorder.now() {
				p.schedule.skipTo(end, p.recorder.missed)
			}
			return
		}
	}
	_ = p.client.Flush(ctx) // each record reports its own outcome
}

func (p *producer) send(ctx context.Context, scheduled time.Duration) {
	const roundRobinKeys = 10_000
	p.sent++
	r := &kgo.Record{Topic: p.topic, Value: p.plan.Payloads[p.sent%len(p.plan.Payloads)]}
	switch p.plan.Workload.Keys {
	case KeyRoundRobin:
		r.Key = strconv.AppendInt(nil, int64(p.sent%roundRobinKeys), 10)
	case RandomNano:
		r.Key = strconv.AppendUint(nil, rand.Uint64(), 36)
	}
	if p.plan.Workload.Subscriptions > 0 {
		r.Headers = []kgo.RecordHeader{{Key: timeHeader, Value: binary.BigEndian.AppendUint64(nil, uint64(scheduled))}}
	}
	p.recorder.pending.Add(1)
	p.client.Produce(ctx, r, func(_ *kgo.Record, err error) { p.recorder.published(scheduled, err) })
}
