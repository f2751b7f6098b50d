//go:build integration && kafka

package messaging

import (
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"
)

const (
	fanOutQueues   = 100
	fanOutBurst    = 1000 // messages that are published before any confirm is awaited
	fanOutBursts   = 3
	fanOutPrefetch = 100
)

// BenchmarkFanOut reports the server's processor time for each copy of the persistent messages that a fanout exchange
// routes to durable queues. In "consumed", each queue has a connection that acknowledges every message on its own.
func BenchmarkFanOut(b *testing.B) {
	b.Run("stored", func(b *testing.B) { measureFanOut(b, false) })
	b.Run("consumed", func(b *testing.B) { measureFanOut(b, true) })
}

func measureFanOut(b *testing.B, consumed bool) {
	// A small server is the harder case: a connection may have fewer copies in flight, so fewer share a batch.
	s := startWeir(b, "AMQP", "--memory", "512MiB", "--wal-size", "256MiB")
	publisher := openFanOutChannel(b, s)
	var consumers []*fanOutConsumer
	for i := range fanOutQueues {
		queue := fmt.Sprint("copies-", i)
		_, err := publisher.QueueDeclare(queue, true, false, false, false, nil)
		check(b, err)
		check(b, publisher.QueueBind(queue, "", "amq.fanout", false, nil))
		if consumed {
			consumers = append(consumers, startFanOutConsumer(b, s, queue))
		}
	}
	began := time.Now()
	before := cpuTime(b, s.pid)
	for burst := range int64(fanOutBursts) {
		publishFanOutBurst(b, publisher)
		for _, c := range consumers {
			await(b, "every copy is consumed", func() bool { return c.acknowledged.Load() == (burst+1)*fanOutBurst })
		}
	}
	for _, c := range consumers {
		check(b, c.ch.Flow(true)) // the reply shows that the acknowledgements are durable
	}
	const copies = fanOutBursts * fanOutBurst * fanOutQueues
	b.ReportMetric(0, "ns/op")
	b.ReportMetric(copies/time.Since(began).Seconds(), "copies/s")
	awaitIdle(b, []server{s}) // uploads that are under way count too, but not those that are due only by their age
	b.ReportMetric(float64((cpuTime(b, s.pid)-before).Microseconds())/copies, "cpu-µs/copy")
}

func openFanOutChannel(b *testing.B, s server) *amqpChannel {
	ch, err := dialAMQP(s.addr)
	check(b, err)
	b.Cleanup(func() { _ = ch.conn.Close() }) // the server is killed next
	return ch
}

func publishFanOutBurst(b *testing.B, ch *amqpChannel) {
	var confirms []*amqp.DeferredConfirmation
	for i := range fanOutBurst {
		m := amqp.Publishing{DeliveryMode: amqp.Persistent, Body: fmt.Appendf(nil, "%*d", messageBytes, i)}
		confirm, err := ch.PublishWithDeferredConfirm("amq.fanout", "", false, false, m)
		check(b, err)
		confirms = append(confirms, confirm)
	}
	for i, confirm := range confirms {
		if !confirm.Wait() {
			b.Fatalf("message %d of a burst was not confirmed", i)
		}
	}
}

type fanOutConsumer struct {
	ch           *amqpChannel
	acknowledged atomic.Int64
}

func startFanOutConsumer(b *testing.B, s server, queue string) *fanOutConsumer {
	c := &fanOutConsumer{ch: openFanOutChannel(b, s)}
	check(b, c.ch.Qos(fanOutPrefetch, 0, false))
	deliveries, err := c.ch.Consume(queue, "", false, false, false, false, nil)
	check(b, err)
	go func() {
		for d := range deliveries {
			if d.Ack(false) == nil {
				c.acknowledged.Add(1)
			}
		}
	}()
	return c
}
