//go:build integration && kafka

package messaging

import (
	"bytes"
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/eclipse/paho.mqtt.golang/packets"
	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/weirmq/weir/clients/internal/standalone"
	"github.com/weirmq/weir/internal/harness/mems3"
)

var heldMessages = flag.Int("held", 1_000_000, "how many messages BenchmarkDeliveryHeld holds")

const (
	storeLatency = 30 * time.Millisecond
	benchQueue   = "bench"
	backlog      = 50_000
)

func smallBody() []byte { return make([]byte, 100) }

// startSlowStore returns the configuration file of an S3 server that takes 30 ms for each request.
func startSlowStore(b *testing.B) string {
	store := mems3.Start(mems3.Constant())
	b.Cleanup(store.Close)
	return writeConfig(b, mems3.Config(store.Addr()))
}

func onEachWAL(b *testing.B, protocol string, bench func(*testing.B, server)) {
	for _, wal := range walKinds {
		b.Run(wal, func(b *testing.B) {
			s := standalone.Start(b, weirBinary, "--memory", "1GiB", "--wal-size", "1GiB", "--wal", wal,
				"--objstore-config", startSlowStore(b), "--"+protocol+"-listen", "127.0.0.1:0")
			bench(b, server{s.Addr(protocol), s.PID()})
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
	const interval = time.Second / 20
	onEachWAL(b, "amqp", func(b *testing.B, s server) {
		publisher := openBenchQueue(b, s.addr)
		next := openAMQP(b, s.addr).startWorker(b, 100)
		times := make([]time.Duration, 1+*window/interval)
		sentAt := make(chan time.Time, len(times))
		published := make(chan error, 1)
		go func() {
			ticks := time.Tick(interval)
			published <- publisher.publishAll(b.Context(), benchQueue, len(times), func() []byte {
				<-ticks
				sentAt <- time.Now()
				return smallBody()
			})
		}()
		for i := range times {
			d := next()
			times[i] = time.Since(<-sentAt)
			check(b, d.Ack(false))
		}
		check(b, <-published)
		reportMedian(b, "end-to-end", times)
	})
}

// BenchmarkDeliverySQSCalls has 16 workers that each send, receive and delete one message at a time.
func BenchmarkDeliverySQSCalls(b *testing.B) {
	const workers = 16
	onEachWAL(b, "sqs", func(b *testing.B, s server) {
		client := &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: workers}, Timeout: timeout}
		queue, err := callSQS(b.Context(), client, s.addr, "CreateQueue", sqsMessage{QueueName: benchQueue})
		check(b, err)
		var mu sync.Mutex
		times := map[string][]time.Duration{}
		call := func(action string, in sqsMessage) []sqsEntry {
			in.QueueURL = queue.QueueURL
			start := time.Now()
			out, err := callSQS(b.Context(), client, s.addr, action, in)
			if err != nil {
				b.Error(err)
			}
			mu.Lock()
			defer mu.Unlock()
			times[action] = append(times[action], time.Since(start))
			return out.Messages
		}
		repeatForWindow(b, workers, func(int) {
			call("SendMessageBatch", sqsMessage{Entries: []sqsEntry{{ID: "0", MessageBody: "job"}}})
			for _, m := range call("ReceiveMessage", sqsMessage{WaitTimeSeconds: 1}) {
				m.ID = "0"
				call("DeleteMessageBatch", sqsMessage{Entries: []sqsEntry{m}})
			}
		})
		for action, all := range times {
			reportMedian(b, action, all)
		}
	})
}

// repeatForWindow returns the time until the last worker finished its last step.
func repeatForWindow(b *testing.B, workers int, step func(worker int)) time.Duration {
	start := time.Now()
	var all sync.WaitGroup
	for i := range workers {
		all.Go(func() {
			for time.Since(start) < *window && !b.Failed() {
				step(i)
			}
		})
	}
	all.Wait()
	return time.Since(start)
}

// BenchmarkDeliverySends counts the confirmed bytes of 16 AMQP connections that each have up to 2 MiB in flight.
func BenchmarkDeliverySends(b *testing.B) {
	const batch = 128
	body := make([]byte, 16<<10)
	onEachWAL(b, "amqp", func(b *testing.B, s server) {
		var publishers [16]*amqpChannel
		for i := range publishers {
			publishers[i] = openBenchQueue(b, s.addr)
		}
		var confirmed atomic.Int64
		elapsed := repeatForWindow(b, len(publishers), func(i int) {
			err := publishers[i].publishAll(b.Context(), benchQueue, batch, func() []byte { return body })
			if err != nil {
				b.Error(err)
			}
			confirmed.Add(int64(batch * len(body)))
		})
		b.ReportMetric(float64(confirmed.Load())/1e6/elapsed.Seconds(), "MB/s")
	})
}

// BenchmarkDeliveryMQTTShared counts the QoS 1 messages of a burst that reach one shared subscriber.
func BenchmarkDeliveryMQTTShared(b *testing.B) { measureSubscriber(b, "$share/workers/devices/#") }

// BenchmarkDeliveryMQTTUnshared is the baseline of BenchmarkDeliveryMQTTShared.
func BenchmarkDeliveryMQTTUnshared(b *testing.B) { measureSubscriber(b, "devices/#") }

func measureSubscriber(b *testing.B, filter string) {
	const publishers = 10
	onEachWAL(b, "mqtt", func(b *testing.B, s server) {
		subscriber := dialMQTT(b, s.addr, "subscriber")
		subscriber.subscribe(b, filter)
		bursts := map[*mqttConn]*bytes.Buffer{}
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
			bursts[dialMQTT(b, s.addr, fmt.Sprint("publisher-", i))] = burst
		}
		for c, burst := range bursts { // both end with the connection; the subscriber notices a failure
			go func() { _, _ = burst.WriteTo(c) }()
			go func() { _, _ = io.Copy(io.Discard, c.in) }()
		}
		check(b, subscriber.SetDeadline(time.Now().Add(*window+*patience)))
		var ack packets.ControlPacket
		reportRate(b, func() {
			p, ok := subscriber.call(ack).(*packets.PublishPacket)
			if !ok {
				b.Fatalf("deliveries stopped: %v", subscriber.err)
			}
			header := packets.FixedHeader{MessageType: packets.Puback}
			ack = &packets.PubackPacket{FixedHeader: header, MessageID: p.MessageID}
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
