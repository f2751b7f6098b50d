//go:build integration && kafka

package messaging

import (
	"bytes"
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"math"
	"net/http"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/eclipse/paho.mqtt.golang/packets"
	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/weirmq/weir/internal/bench/loadgen"
	"github.com/weirmq/weir/jepsen/clients/internal/lean"
)

// With the object WAL, --memory 1GiB has room for about 930,000 unacknowledged deliveries.
var heldMessages = flag.Int("held", 800_000, "how many messages BenchmarkDeliveryHeld holds")

const (
	benchQueue = "bench"
	backlog    = 50_000
)

func smallBody() []byte { return make([]byte, 100) }

func onEachWAL(b *testing.B, protocol string, bench func(*testing.B, server)) {
	for _, wal := range walKinds {
		b.Run(wal, func(b *testing.B) {
			bench(b, startOnStore(b, protocol, "--memory", "1GiB", "--wal", wal))
			b.ReportMetric(0, "ns/op")
		})
	}
}

func openBenchQueue(b *testing.B, addr string) *amqpChannel {
	ch := openAMQP(b, addr)
	_, err := ch.QueueDeclare(benchQueue, true, false, false, false, nil)
	check(b, err)
	return ch
}

// publishAll sends persistent messages, and then waits for their confirms.
func (ch *amqpChannel) publishAll(ctx context.Context, queue string, count int, body func() []byte) (err error) {
	confirms := make([]*amqp.DeferredConfirmation, count)
	for i := range confirms {
		message := amqp.Publishing{DeliveryMode: amqp.Persistent, Body: body()}
		if confirms[i], err = ch.PublishWithDeferredConfirm("", queue, false, false, message); err != nil {
			return err
		}
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	for _, confirm := range confirms {
		if stored, err := confirm.WaitContext(ctx); !stored {
			return errors.Join(errors.New("a message was not confirmed"), err)
		}
	}
	return nil
}

// startWorker returns a function that waits for the next delivery. The consumer has the queue's name.
func (ch *amqpChannel) startWorker(b *testing.B, prefetch int) func() amqp.Delivery {
	check(b, ch.Qos(prefetch, 0, false))
	deliveries, err := ch.Consume(benchQueue, benchQueue, false, false, false, false, nil)
	check(b, err)
	var last uint64
	return func() (d amqp.Delivery) {
		select {
		case d = <-deliveries:
		case <-time.After(*patience):
		}
		if d.DeliveryTag == 0 {
			b.Fatalf("deliveries stopped after number %d", last)
		}
		last = d.DeliveryTag
		return d
	}
}

// reportRate calls take for one window, or until the backlog is used up.
func reportRate(b *testing.B, take func()) {
	start := time.Now()
	taken := 0
	for ; taken < backlog && time.Since(start) < *window; taken++ {
		take()
	}
	b.ReportMetric(float64(taken)/time.Since(start).Seconds(), "messages/s")
	b.ReportMetric(0, "ns/op")
}

func reportMedian(b *testing.B, what string, times []time.Duration) {
	slices.Sort(times)
	b.ReportMetric(times[len(times)/2].Seconds()*1000, what+"-median-ms")
}

// BenchmarkDeliveryPrefetchOne has one AMQP worker on a backlog, which is a classic queue in RabbitMQ.
func BenchmarkDeliveryPrefetchOne(b *testing.B) {
	bench := func(b *testing.B, s server) {
		ch := openBenchQueue(b, s.addr)
		check(b, ch.publishAll(b.Context(), benchQueue, backlog, smallBody))
		next := ch.startWorker(b, 1)
		reportRate(b, func() { check(b, next().Ack(false)) })
	}
	onEachWAL(b, "amqp", bench)
	b.Run("rabbitmq", func(b *testing.B) { bench(b, startRabbitMQ(b)) })
}

// BenchmarkDeliveryLatency publishes 20 AMQP messages a second, without waiting for confirms.
func BenchmarkDeliveryLatency(b *testing.B) {
	const neverFull = math.MaxInt
	l := leanLoad(lean.AMQP, lean.Load{Senders: 1, Batch: neverFull, Consumers: 1})
	onEachWAL(b, "amqp", func(b *testing.B, s server) {
		plan, driver := l(b, s.addr)
		plan.Rate = loadgen.FixedRate(20)
		b.ReportMetric(run(b, s, plan, driver).EndToEnd.P50, "end-to-end-median-ms")
	})
}

// BenchmarkDeliverySQSCalls has 16 workers that each send, receive and delete one message at a time.
func BenchmarkDeliverySQSCalls(b *testing.B) {
	const workers = 16
	onEachWAL(b, "sqs", func(b *testing.B, s server) {
		client := &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: workers}, Timeout: timeout}
		queue, err := lean.CallSQS(b.Context(), client, s.addr, "CreateQueue", lean.SQSMessage{QueueName: benchQueue})
		check(b, err)
		var mu sync.Mutex
		times := map[string][]time.Duration{}
		call := func(action string, in lean.SQSMessage) ([]lean.SQSEntry, error) {
			in.QueueURL = queue.QueueURL
			start := time.Now()
			out, err := lean.CallSQS(b.Context(), client, s.addr, action, in)
			mu.Lock()
			defer mu.Unlock()
			times[action] = append(times[action], time.Since(start))
			return out.Messages, err
		}
		cycle := func(loadgen.Message) error {
			_, sendErr := call("SendMessageBatch", lean.SQSMessage{Entries: []lean.SQSEntry{{ID: "0", MessageBody: "job"}}})
			got, err := call("ReceiveMessage", lean.SQSMessage{WaitTimeSeconds: 1})
			if len(got) > 0 {
				handle := lean.SQSEntry{ID: "0", ReceiptHandle: got[0].ReceiptHandle}
				_, err = call("DeleteMessageBatch", lean.SQSMessage{Entries: []lean.SQSEntry{handle}})
			}
			return errors.Join(sendErr, err)
		}
		run(b, s, loadgen.Plan{Payloads: [][]byte{nil}, Duration: *window},
			loadgen.NewDriver(func(c *loadgen.Clients) ([]loadgen.Producer, error) {
				return slices.Repeat([]loadgen.Producer{c.Blocking(1, cycle)}, workers), nil
			}))
		mu.Lock()
		defer mu.Unlock()
		for action, all := range times {
			reportMedian(b, action, all)
		}
	})
}

// BenchmarkDeliverySends counts the confirmed bytes of 16 AMQP connections that each have up to 2 MiB in flight.
func BenchmarkDeliverySends(b *testing.B) {
	const size = 16 << 10
	l := leanLoad(lean.AMQP, lean.Load{Senders: 16, Batch: 128})
	onEachWAL(b, "amqp", func(b *testing.B, s server) {
		plan, driver := l(b, s.addr)
		plan.Payloads = loadgen.TextPayloads(size)
		b.ReportMetric(run(b, s, plan, driver).PublishRate*size/1e6, "MB/s")
	})
}

// BenchmarkDeliveryMQTTShared counts the QoS 1 messages of a burst that reach one shared subscriber.
func BenchmarkDeliveryMQTTShared(b *testing.B) { measureSubscriber(b, "$share/workers/devices/#") }

// BenchmarkDeliveryMQTTUnshared is the baseline of BenchmarkDeliveryMQTTShared.
func BenchmarkDeliveryMQTTUnshared(b *testing.B) { measureSubscriber(b, "devices/#") }

func measureSubscriber(b *testing.B, filter string) {
	const publishers = 10
	onEachWAL(b, "mqtt", func(b *testing.B, s server) {
		subscriber, err := lean.DialMQTT(b.Context(), s.addr, "subscriber")
		check(b, err)
		check(b, subscriber.Subscribe(filter))
		bursts := map[*lean.MQTTConn]*bytes.Buffer{}
		for i := range publishers {
			burst := new(bytes.Buffer)
			p := packets.PublishPacket{
				FixedHeader: packets.FixedHeader{MessageType: packets.Publish, Qos: 1},
				TopicName:   fmt.Sprint("devices/", i), Payload: smallBody(),
			}
			for range backlog / publishers {
				p.MessageID++
				check(b, p.Write(burst))
			}
			c, err := lean.DialMQTT(b.Context(), s.addr, fmt.Sprint("publisher-", i))
			check(b, err)
			bursts[c] = burst
		}
		for c, burst := range bursts { // both end with the connection; the subscriber notices a failure
			go func() { _, _ = burst.WriteTo(c) }()
			go func() { _, _ = io.Copy(io.Discard, c.In) }()
		}
		check(b, subscriber.SetDeadline(time.Now().Add(*window+*patience)))
		reportRate(b, func() {
			_, err := subscriber.Receive()
			check(b, err)
		})
	})
}

// BenchmarkDeliveryHeld holds every other message on one AMQP channel and acknowledges the rest. It reports the
// server's CPU per delivery, without publishing, in the first and the last tenth, and its resident memory after each.
func BenchmarkDeliveryHeld(b *testing.B) {
	const rounds = 10
	pairs := *heldMessages / rounds
	onEachWAL(b, "amqp", func(b *testing.B, s server) {
		ch := openBenchQueue(b, s.addr)
		for round := 1; round <= rounds; round++ {
			check(b, ch.publishAll(b.Context(), benchQueue, 2*pairs, smallBody))
			before := cpuTime(b, s.pid)
			next := ch.startWorker(b, 0)
			for range pairs {
				held := next()
				done := next()
				if held.Redelivered || done.Redelivered {
					b.Fatalf("a message came twice by delivery %d", done.DeliveryTag)
				}
				check(b, done.Ack(false))
			}
			check(b, ch.Cancel(benchQueue, false))
			if round == 1 || round == rounds {
				cpu := cpuTime(b, s.pid) - before
				at := fmt.Sprint("-at-", round*pairs)
				b.ReportMetric(float64(cpu.Microseconds())/float64(2*pairs), "server-cpu-µs/message"+at)
				b.ReportMetric(float64(residentBytes(b, s.pid)>>20), "resident-MiB"+at)
			}
		}
	})
}
