//go:build integration && kafka

package messaging

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/eclipse/paho.mqtt.golang/packets"
	amqp "github.com/rabbitmq/amqp091-go"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirmq/weir/internal/harness/launch"
	"github.com/weirmq/weir/internal/harness/loadgen"
	"github.com/weirmq/weir/internal/harness/omb"
)

func contests() []contest {
	return []contest{{
		protocol: "Kafka", peer: "Apache Kafka, no fsync", startPeer: startKafkaServer, jvm: true, connect: kafkaSender,
		loads: []throughput{{"Batched, 16 partitions", produce(16, 1, 0)}, {"32 unbatched producers", produce(1, 32, 1)}},
	}, {
		protocol: "MQTT", peer: "mosquitto, in memory", startPeer: func(b *testing.B) server { return startMosquitto(b) },
		connect: mqttSender, loads: []throughput{{"100 publishers to one subscriber", rateOf(mqttDeliveries)}},
	}, {
		protocol: "AMQP", peer: "RabbitMQ, quorum queue", startPeer: func(b *testing.B) server { return startRabbitMQ(b) },
		connect: amqpSender, loads: []throughput{{"Publish and consume", rateOf(amqpLoad)}},
	}, {
		protocol: "SQS", peer: "ElasticMQ, in memory", startPeer: func(b *testing.B) server { return startElasticMQ(b) },
		jvm: true, connect: sqsSender, loads: []throughput{{"Send, receive and delete", rateOf(sqsLoad)}},
	}, {
		protocol: "RocketMQ", peer: "RocketMQ, synchronous flush", startPeer: startRocketMQServer, jvm: true,
		connect: rocketSender, loads: []throughput{{"Send, receive and acknowledge", rateOf(rocketLoad)}},
	}, {
		protocol: "Remoting", peer: "RocketMQ, synchronous flush", startPeer: startRocketMQBroker, jvm: true,
		connect: remotingSender, loads: []throughput{{"Send and pull", rateOf(remotingLoad)}},
	}}
}

// rampUp is how long a load runs before its window.
func rampUp() time.Duration { return min(nativeWarmUp, *window) }

func rateOf(start load) func(*testing.B, server) float64 {
	return func(b *testing.B, s server) float64 {
		messages, _ := run(b, s, rampUp(), *window, start)
		return float64(messages) / window.Seconds()
	}
}

func fullBody() []byte { return make([]byte, messageBytes) }

func startKafkaServer(b *testing.B) server {
	k := &launch.Kafka{
		Jars: binDir + "/kafka", Dir: b.TempDir(), JVMFlags: launch.KafkaJVM(),
		Settings: []string{"log.segment.delete.delay.ms=100"},
	}
	check(b, k.Start())
	b.Cleanup(k.Kill)
	send := kafkaSender(b, k.Addr)
	await(b, "Kafka takes a record", func() bool { return send() == nil })
	return server{k.Addr, k.PID()}
}

// produce has a topic for each run, so that the disk does not fill. With inFlight 0 the client batches all it can.
func produce(partitions, producers, inFlight int) func(*testing.B, server) float64 {
	const settings = `{replicationFactor: 1,
  producerConfig: "acks=all\nlinger.ms=0\ncompression.type=none\nbatch.size=1000012"}`
	return func(b *testing.B, s server) float64 {
		driver, driverErr := omb.ParseDriver([]byte(settings))
		w := omb.Workload{
			Topics: 1, Partitions: partitions, Producers: producers, MessageSize: messageBytes, Rate: loadgen.FixedRate(0),
			Warmup: rampUp(), Duration: *window,
		}
		payloads, err := w.Payloads("")
		check(b, errors.Join(driverErr, err))
		got, err := omb.Run(b.Context(), omb.Plan{Workload: w, Payloads: payloads, InFlight: inFlight},
			omb.Cluster{Driver: driver, Connect: []kgo.Opt{kgo.SeedBrokers(s.addr)}})
		check(b, err)
		if got.Errors > 0 {
			b.Fatalf("%d errors, the first: %s", got.Errors, got.FirstError)
		}
		return got.PublishRate
	}
}

func kafkaSender(b *testing.B, addr string) func() error {
	client, err := kgo.NewClient(kgo.SeedBrokers(addr), kgo.AllowAutoTopicCreation(), kgo.ProducerLinger(0),
		kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.MetadataMinAge(100*time.Millisecond))
	check(b, err)
	b.Cleanup(client.Close)
	return func() error {
		defer time.AfterFunc(timeout, client.Close).Stop() // nothing else ends an idempotent producer's retries
		return client.ProduceSync(b.Context(), &kgo.Record{Topic: "latency", Value: fullBody()}).FirstErr()
	}
}

func mqttSender(b *testing.B, addr string) func() error {
	c := dialMQTT(b, addr, "latency")
	p := packets.NewControlPacket(packets.Publish).(*packets.PublishPacket)
	p.Qos, p.MessageID, p.TopicName, p.Payload = 1, 1, "latency", fullBody()
	return func() error {
		if _, acknowledged := c.call(p).(*packets.PubackPacket); !acknowledged {
			return fmt.Errorf("no PUBACK: %v", c.err)
		}
		return nil
	}
}

// openQuorumQueue deletes the queue after the run, so that the next one finds no backlog.
func openQuorumQueue(b *testing.B, addr string) (_ *amqpChannel, name string) {
	ch, name := openAMQP(b, addr), fmt.Sprint("bench-", time.Now().UnixNano())
	_, err := ch.QueueDeclare(name, true, false, false, false, amqp.Table{"x-queue-type": "quorum"})
	check(b, err)
	b.Cleanup(func() {
		_, err := ch.QueueDelete(name, false, false, false)
		check(b, err)
	})
	return ch, name
}

// amqpLoad has the windows of BenchmarkAMQP, without a JVM that would need a warm-up for each run.
func amqpLoad(ctx context.Context, b *testing.B, addr string, done *atomic.Int64, clients *sync.WaitGroup) {
	const publishers, inFlight = 5, 500
	_, queue := openQuorumQueue(b, addr)
	consumer := openAMQP(b, addr)
	check(b, consumer.Qos(inFlight, 0, false))
	deliveries, err := consumer.ConsumeWithContext(ctx, queue, "", false, false, false, false, nil)
	check(b, err)
	clients.Go(func() {
		for d := range deliveries {
			if d.Ack(false) == nil {
				done.Add(1)
			}
		}
		if ctx.Err() == nil {
			b.Error("the deliveries have stopped")
		}
	})
	for range publishers {
		ch := openAMQP(b, addr)
		clients.Go(func() {
			for ctx.Err() == nil && !b.Failed() {
				if err := ch.publishAll(b.Context(), queue, inFlight/publishers, fullBody); err != nil {
					b.Error(err)
				}
			}
		})
	}
}

func amqpSender(b *testing.B, addr string) func() error {
	ch, queue := openQuorumQueue(b, addr)
	return func() error { return ch.publishAll(b.Context(), queue, 1, fullBody) }
}

func sqsSender(b *testing.B, addr string) func() error {
	client := &http.Client{Transport: &http.Transport{}}
	in, err := callSQS(b.Context(), client, addr, "CreateQueue", sqsMessage{QueueName: "latency"})
	check(b, err)
	in.Entries = []sqsEntry{{ID: "0", MessageBody: strings.Repeat("x", messageBytes)}}
	return func() error {
		_, err := callSQS(b.Context(), client, addr, "SendMessageBatch", in)
		return err
	}
}

func rocketSender(b *testing.B, addr string) func() error {
	c := dialRocketMQ(b.Context(), b, addr)
	return func() error { return c.send(0) }
}

func remotingSender(b *testing.B, addr string) func() error {
	c := dialRemoting(b.Context(), b, addr)
	return func() error {
		_, err := c.Call(310, sendFields("0", time.Now().UnixNano()), fullBody())
		return err
	}
}
