package omb

import (
	"context"
	"encoding/binary"
	"errors"
	"math/rand/v2"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirmq/weir/internal/bench/loadgen"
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
	recorder *loadgen.Recorder
}

func (p *producer) Send(ctx context.Context, m loadgen.Message) {
	const roundRobinKeys = 10_000
	r := &kgo.Record{Topic: p.topic, Value: m.Payload}
	switch p.plan.Workload.Keys {
	case KeyRoundRobin:
		r.Key = strconv.AppendInt(nil, int64(m.Sequence%roundRobinKeys), 10)
	case RandomNano:
		r.Key = strconv.AppendUint(nil, rand.Uint64(), 36)
	}
	scheduled := m.Scheduled
	if p.plan.Workload.Subscriptions > 0 {
		r.Headers = []kgo.RecordHeader{{Key: timeHeader, Value: binary.BigEndian.AppendUint64(nil, uint64(scheduled))}}
	}
	// With one in flight, the next record's clock must not start while this one is still on its way.
	if p.plan.InFlight == 1 {
		p.report(scheduled, p.client.ProduceSync(ctx, r).FirstErr())
		return
	}
	p.client.Produce(ctx, r, func(_ *kgo.Record, err error) { p.report(scheduled, err) })
}

func (p *producer) report(scheduled time.Duration, err error) {
	if _, rejected := errors.AsType[*kerr.Error](err); rejected {
		p.recorder.Rejected(scheduled, err)
	} else {
		p.recorder.Published(scheduled, err)
	}
}

// Flush ends the client's linger.
func (p *producer) Flush(ctx context.Context) {
	_ = p.client.Flush(ctx) // each record reports its own outcome
}
