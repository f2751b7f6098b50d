package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"runtime"
	"slices"
	"strconv"
	"time"

	"github.com/weirmq/weir/internal/bench/loadgen"
	"github.com/weirmq/weir/internal/bench/mems3"
	"github.com/weirmq/weir/internal/bench/rig"
	"github.com/weirmq/weir/jepsen/clients/internal/stock"
)

const (
	// maxSavedPuts is the most tokens with which a server is kept for the next row. With more, starting a new server is
	// quicker than a warm-up that spends them.
	maxSavedPuts = 40
	// maxStockSize fits the default request limit of every client.
	maxStockSize = 256 << 10
)

// stockTable is the command stock.
type stockTable struct {
	*bench
	clients, partitions, keys string
	rate, queueRate, size     int

	rows   []stockRow
	server *rig.Server // serves one row after another; nil when the next row needs a new one
}

// stockRow is one client under one load.
type stockRow struct {
	name, label string
	protocol    string // as in the name of its listener's flag
	topic       stock.Topic
	driver      func(t stock.Topic) loadgen.Driver // t has the address and the message size
}

func (s *stockTable) declare(b *bench, flags *flag.FlagSet) {
	s.bench = b
	b.stores = "30ms,realistic"
	b.window = 5 * time.Second
	flags.StringVar(&s.clients, "clients", "", "the clients to measure, separated by commas; all by default: "+
		"java,librdkafka,franz-go,sarama,kafka-go,kafkajs,streams,watermill,paho,sqs,rocketmq")
	flags.StringVar(&s.partitions, "partitions", "1,64", "the topics of the Kafka producers: 1, 64 or both")
	flags.StringVar(&s.keys, "keys", "no,yes", "whether the Kafka producers send keys: no, yes or both")
	flags.IntVar(&s.rate, "rate", 2000, "messages a second of a Kafka client")
	flags.IntVar(&s.queueRate, "queue-rate", 200, "messages a second of the other protocols' clients")
	flags.IntVar(&s.size, "size", 100, "bytes of a message")
}

func (s *stockTable) check() (err error) {
	if s.rate < 1 || s.queueRate < 1 {
		return errors.New("-rate and -queue-rate must be at least 1")
	}
	if s.size < loadgen.StampSize || s.size > maxStockSize {
		return fmt.Errorf("-size must be from %d to %d", loadgen.StampSize, maxStockSize)
	}
	partitions, partitionsErr := choose("-partitions", s.partitions, []int{1, 64}, strconv.Itoa)
	keys, keysErr := choose("-keys", s.keys, []bool{false, true}, yesOrNo)
	if err := errors.Join(partitionsErr, keysErr); err != nil {
		return err
	}
	s.rows, err = choose("-clients", s.clients, slices.Concat(s.producerRows(partitions, keys), s.frameworkRows()),
		func(r stockRow) string { return r.name })
	return err
}

func yesOrNo(yes bool) string {
	if yes {
		return "yes"
	}
	return "no"
}

func (s *stockTable) producerRows(partitions []int, keys []bool) (rows []stockRow) {
	for _, client := range []struct {
		name, label string
		connect     stock.KafkaClient
	}{
		{"java", "Java", s.tools.Java},
		{"librdkafka", "librdkafka", stock.Librdkafka},
		{"franz-go", "franz-go", stock.FranzGo},
		{"sarama", "sarama", stock.Sarama},
		{"kafka-go", "kafka-go (acks=0)", stock.KafkaGo},
		{"kafkajs", "KafkaJS", s.tools.KafkaJS},
	} {
		for _, count := range partitions {
			for _, keyed := range keys {
				rows = append(rows, stockRow{
					client.name, client.label, "kafka", stock.Topic{Partitions: count, Keyed: keyed, Consumed: true},
					func(t stock.Topic) loadgen.Driver { return stock.Kafka(client.connect, t) },
				})
			}
		}
	}
	return rows
}

func (s *stockTable) frameworkRows() []stockRow {
	return []stockRow{{
		name: "streams", label: "Kafka Streams, exactly once", protocol: "kafka",
		topic: stock.Topic{Partitions: 64, Keyed: true}, driver: s.tools.Streams,
	}, {
		name: "watermill", label: "AMQP: Watermill (no confirms)", protocol: "amqp",
		driver: func(t stock.Topic) loadgen.Driver { return stock.Watermill(t.Addr) },
	}, {
		name: "paho", label: "MQTT: Paho, QoS 1", protocol: "mqtt",
		driver: func(t stock.Topic) loadgen.Driver { return stock.Paho(t.Addr) },
	}, {
		name: "sqs", label: "SQS: AWS SDK for Go", protocol: "sqs",
		driver: func(t stock.Topic) loadgen.Driver { return stock.SQS(t.Addr) },
	}, {
		name: "rocketmq", label: "RocketMQ: Java client", protocol: "remoting",
		driver: func(t stock.Topic) loadgen.Driver { return s.tools.RocketMQ(t.Addr, t.Size) },
	}}
}

func (s *stockTable) measure(ctx context.Context, store mems3.Latency) {
	defer s.discardServer()
	fmt.Printf("Stock clients on the object WAL and the %s store: messages of %d B, windows of %s, %d processors.\n\n",
		store.Name, s.size, s.window, runtime.NumCPU())
	fmt.Print(loadgen.Header(slices.Concat([]string{"Client", "Partitions", "Keys", "Offered/s"}, rig.Columns())...))
	for _, row := range s.rows {
		rate, partitions, keys := s.queueRate, "", ""
		if row.protocol == "kafka" {
			rate, partitions, keys = s.rate, strconv.Itoa(row.topic.Partitions), yesOrNo(row.topic.Keyed)
		}
		m, err := s.measureRow(ctx, store, row, rate)
		if ctx.Err() != nil {
			return
		}
		s.printLoad([]string{row.label, partitions, keys, loadgen.Number(float64(rate))}, m, s.size, err)
		if err != nil || m.BackedUp { // the server may still be working on this row's messages
			s.discardServer()
		}
	}
}

func (s *stockTable) measureRow(
	ctx context.Context, store mems3.Latency, row stockRow, rate int,
) (rig.Measurement, error) {
	if err := s.prepareServer(store); err != nil {
		return rig.Measurement{}, err
	}
	row.topic.Addr = s.server.Addr(row.protocol)
	row.topic.Size = s.size
	return s.server.Measure(ctx, loadgen.Plan{
		Rate: loadgen.FixedRate(rate), Payloads: loadgen.TextPayloads(s.size), Subscriptions: 1,
		Warmup: loadgen.RampUp(s.window), Duration: s.window, Drain: s.drain,
	}, row.driver(row.topic))
}

func (s *stockTable) prepareServer(store mems3.Latency) (err error) {
	if s.server != nil {
		if saved, err := s.server.SavedPuts(); err == nil && saved <= maxSavedPuts {
			return nil
		}
		s.discardServer()
	}
	var listeners []string
	for _, protocol := range []string{"amqp", "mqtt", "sqs", "remoting"} {
		listeners = append(listeners, "--"+protocol+"-listen", "127.0.0.1:0")
	}
	s.server, err = s.start(store, listeners...)
	return err
}

func (s *stockTable) discardServer() {
	if s.server != nil {
		s.server.Close()
		s.server = nil
	}
}
