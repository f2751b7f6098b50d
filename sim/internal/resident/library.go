package resident

import (
	"time"

	"github.com/weirmq/weir/internal/host"
)

// library is how a Kafka client library chooses brokers, waits and retries with its default settings. Unlike the other
// clients of this package it has many requests under way, and learns of a silent broker only from a timeout or from a
// failover hint.
type library struct {
	software, version string
	produceVersion    int16
	acks              int16
	idempotent        bool

	requestTimeout                time.Duration
	firstDial, lastDial           time.Duration // the timeouts of the dials in a row
	firstReconnect, lastReconnect time.Duration
	fetchRetry                    time.Duration // after a partition's error
	inFlightMax                   int           // requests on a connection

	// singleBatches sends each batch in a request of its own.
	singleBatches bool
	// dropsUnlisted closes the connection to a broker that the metadata no longer lists.
	dropsUnlisted bool
	// keepsConnections leaves a connection open when its broker's address changes, and that to a bootstrap address too.
	keepsConnections bool
	// awaitsDials dials no broker for metadata while any other dial is under way.
	awaitsDials bool
	// scans asks for metadata once a second while it has no connection to a leader.
	scans bool
}

// The defaults that both libraries share.
const (
	linger     = 5 * time.Millisecond
	fetchWait  = 500 * time.Millisecond
	firstRetry = 100 * time.Millisecond
	lastRetry  = time.Second
)

var (
	java = library{
		software: "apache-kafka-java", version: "4.1.0", produceVersion: 12, acks: -1, idempotent: true,
		requestTimeout: 30 * time.Second, firstDial: 10 * time.Second, lastDial: 30 * time.Second,
		keepsConnections: true, awaitsDials: true,
		firstReconnect: 50 * time.Millisecond, lastReconnect: time.Second, inFlightMax: 5,
		fetchRetry: 10 * time.Millisecond, // it has no backoff, and fetches again at the next poll
	}
	librdkafka = library{
		software: "librdkafka", version: "2.11.1", produceVersion: 10, acks: -1,
		requestTimeout: time.Minute, firstDial: 30 * time.Second, lastDial: 30 * time.Second,
		firstReconnect: 100 * time.Millisecond, lastReconnect: 10 * time.Second, inFlightMax: 1_000_000,
		fetchRetry: 500 * time.Millisecond, singleBatches: true, dropsUnlisted: true, scans: true,
	}
)

// The libraries. Unacknowledged is librdkafka with acks=0.
var (
	Java           = Library{Protocol{Name: "java", port: KafkaPort}, java}
	Librdkafka     = Library{Protocol{Name: "librdkafka", port: KafkaPort}, librdkafka}
	Unacknowledged = Library{Protocol{Name: "acks0", port: KafkaPort}, librdkafka.withoutAcks()}
)

// Library is Kafka's protocol as a client library speaks it.
type Library struct {
	Protocol
	defaults library
}

func (l library) withoutAcks() library {
	l.acks = 0
	return l
}

// Traffic is the Flow of an application with several topics, each of which has one partition. Its Next does not wait
// for earlier messages.
type Traffic interface {
	Flow
	Topics() []string
	TopicOf(id int64) (index int)
}

// Run starts a producer and a consumer of all topics. They bootstrap at the first of cfg.Brokers that responds, and
// reconnect makes both do so again.
func (l Library) Run(h host.Host, cfg Config, traffic Traffic) (reconnect func()) {
	producer := newLibraryProducer(newPool(h, cfg, l.defaults, Producer, traffic))
	consumer := newLibraryConsumer(newPool(h, cfg, l.defaults, Consumer, traffic))
	h.Go(nil, "resident.application", producer.accept)
	h.Go(nil, "resident.producer", func(sc *host.Scope) { producer.run(sc, producer.send) })
	h.Go(nil, "resident.consumer", func(sc *host.Scope) { consumer.run(sc, consumer.fetch) })
	return func() {
		h.Go(nil, "resident.reconnect", func(*host.Scope) {
			producer.restart()
			consumer.restart()
		})
	}
}

// doubled returns the wait after some failures in a row.
func doubled(first, last time.Duration, failures int) time.Duration {
	return min(first<<min(failures, 16), last)
}
