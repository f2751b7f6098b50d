//go:build simulated

package simulated

import (
	"context"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/weirmq/weir/sim/check"
	"github.com/weirmq/weir/weirtest"
)

// partition is the only one of its topic.
var partition = check.Partition{Topic: "events"}

// kafkaClient is a library with its default settings, apart from the dialer and the acknowledgement of writes.
type kafkaClient interface {
	// produce also returns how often the library may have sent the record. That is 0 if it retries idempotently.
	produce(ctx context.Context, value string) (offset int64, attempts int, err error)
	endOffset(ctx context.Context) (int64, error)
	// consume reads from an offset until ctx ends, handle returns false or the library gives up.
	consume(ctx context.Context, from int64, handle func(offset int64, value string) bool) error
	close()
}

type kafkaLibrary func(t testing.TB, brokers []string, m *weirtest.Machine) kafkaClient

// kafkaRun records the history of one seed.
type kafkaRun struct {
	t       testing.TB
	w       *weirtest.World
	connect kafkaLibrary

	mu  sync.Mutex
	ops []check.Op
}

func testKafka(t *testing.T, library kafkaLibrary) {
	onBothWALs(t, weirtest.App{
		Exact: true,
		Setup: func(_ testing.TB, w *weirtest.World) { w.CreateTopic(partition.Topic, 1) },
		Run: func(t testing.TB, w *weirtest.World) {
			r := &kafkaRun{t: t, w: w, connect: library}
			w.Start("consumer", r.follow)
			runProducers(w, r.produce)
			w.Heal()
			log := r.readLog()
			r.awaitConsumer(log)
			r.mu.Lock()
			defer r.mu.Unlock()
			history := &check.History{Ops: r.ops, Logs: []check.Log{log}}
			if verdict := check.Judge(history, check.Counts{Acked: producers * messages, Fetches: 1}); !verdict.OK() {
				t.Fatal(verdict)
			}
		},
	})
}

func (r *kafkaRun) record(op check.Op) {
	op.Partition = partition
	op.Return = now()
	r.mu.Lock()
	defer r.mu.Unlock()
	r.ops = append(r.ops, op)
}

// produce also lists the end offset, which must be linearizable with the writes of both producers.
func (r *kafkaRun) produce(ctx context.Context, m *weirtest.Machine, id int32) {
	client := r.connect(r.t, r.w.Addrs(), m)
	defer client.close()
	for sequence, acknowledged := uint32(1), 0; acknowledged < messages; sequence++ {
		value := check.ValueOf(id, sequence)
		call := now()
		offset, attempts, err := client.produce(ctx, encode(value))
		m.Logf("produced %s at offset %d: %v", value, offset, err)
		r.record(check.Op{
			Kind: check.Produce, Outcome: outcomeOf(err), Client: id, Call: call, Offset: max(offset, 0),
			Values: []check.Value{value}, Idempotent: attempts == 0, Attempts: attempts,
		})
		if err != nil {
			time.Sleep(retryPause)
		} else {
			acknowledged++
		}
		time.Sleep(pace)
		call = now()
		if end, err := client.endOffset(ctx); err == nil {
			r.record(check.Op{Kind: check.ListEnd, Outcome: check.OK, Client: id, Call: call, Offset: end})
		}
	}
}

// recordFetched takes the records of one instant for one fetch from the consumer's position, so a record that is
// skipped or repeated shows. The library may have fetched them earlier, which the checkers allow as a stale read.
func (r *kafkaRun) recordFetched(position int64, record check.Record) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if n := len(r.ops); n == 0 || r.ops[n-1].Kind != check.Fetch || r.ops[n-1].Return != now() {
		r.ops = append(r.ops, check.Op{
			Kind: check.Fetch, Outcome: check.OK, Client: producers + 1, Call: now(), Return: now(), Partition: partition,
			Offset: position,
		})
	}
	fetch := &r.ops[len(r.ops)-1]
	fetch.Records = append(fetch.Records, record)
}

func (r *kafkaRun) follow(ctx context.Context, m *weirtest.Machine) {
	client := r.connect(r.t, r.w.Addrs(), m)
	defer client.close()
	var position int64
	for ctx.Err() == nil {
		err := client.consume(ctx, position, func(offset int64, value string) bool {
			r.recordFetched(position, check.Record{Offset: offset, Value: decode(r.t, value)})
			position = offset + 1
			return true
		})
		m.Logf("stopped consuming at offset %d: %v", position, err)
		time.Sleep(retryPause)
	}
}

func (r *kafkaRun) readLog() check.Log {
	time.Sleep(30 * time.Second) // for writes that their producers have given up on
	client := r.connect(r.t, r.w.Addrs(), r.w.Machine)
	defer client.close()
	end, err := client.endOffset(r.t.Context())
	must(r.t, err)
	log := check.Log{Partition: partition, Values: make([]check.Value, end)}
	must(r.t, client.consume(r.t.Context(), 0, func(offset int64, value string) bool {
		log.Values[offset] = decode(r.t, value)
		return offset+1 < end
	}))
	return log
}

// awaitConsumer leaves it to the App's timeout to fail a consumer that has not recovered.
func (r *kafkaRun) awaitConsumer(log check.Log) {
	isLast := func(op check.Op) bool {
		return op.Kind == check.Fetch && op.Records[len(op.Records)-1].Offset == log.End()-1
	}
	for hasAll := false; !hasAll; time.Sleep(time.Second) {
		r.mu.Lock()
		hasAll = slices.ContainsFunc(r.ops, isLast)
		r.mu.Unlock()
	}
}
