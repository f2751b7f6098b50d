package smallworld

import (
	"time"

	"github.com/weirmq/weir/sim/internal/resident"
)

// part is what a node does for the applications. Parts are bits, so a value is also a set of them.
type part uint8

// The parts. Each broker has one, in this order.
const (
	front       part = 1 << iota // the clients connect to it first, and stay unless they speak Kafka
	leader                       // it leads the application's topic
	coordinator                  // it leads every internal topic, and the dead-letter queue
	other                        // it serves only the bystander
	controller                   // the leader of the controllers

	applicationBrokers = front | leader | coordinator
	brokerCount        = 4
)

func (p part) String() string {
	return map[part]string{
		front: "front", leader: "leader", coordinator: "coordinator", other: "other", controller: "controller",
	}[p]
}

// Scenario is an application, and what the manual promises it.
type Scenario struct {
	protocol resident.Protocol
	// uses is the brokers without which it cannot be served, and connects those of them that it is connected to.
	uses, connects part
	// writes is how many WAL writes a message may wait for, one after the other, and waits is the time that it takes
	// by design.
	writes int
	waits  time.Duration

	// exactlyOnce says that the retries of the producer store nothing twice.
	exactlyOnce bool
	// forgets is for how long after its acknowledgement a message comes again if a broker is lost.
	forgets time.Duration
	// leases says that a message stays hidden until its lease ends if the response to a receive is lost.
	leases bool
	// failsByClosing says that the protocol reports some failed requests by closing the connection.
	failsByClosing bool
	// routed puts the clients in another zone than their leader, and enables zone routing.
	routed bool
	// soleEntry does so too, but the front broker is the only one in the clients' zone.
	soleEntry bool
	// zonal puts each broker in a zone of its own, with a cloud volume that no other zone can attach.
	zonal bool
	// load, unless nil, replaces the one message at a time.
	load *load
	// paired adds worlds with a second event inside a move, a drain or a recovery.
	paired bool
}

const (
	// holdsStored is how soon the acknowledgement of a held message is on its way to the WAL.
	holdsStored = 100 * time.Millisecond
	// sessionsStored is the same for the progress of an MQTT session at QoS 1.
	sessionsStored = time.Second
	// relayTrip is the interval between two relay objects, a PUT and a GET.
	relayTrip = 100*time.Millisecond + 2*storeRequest
)

// bystander is the application beside every scenario.
var bystander = Scenario{protocol: resident.Idempotent, uses: other, connects: other, writes: 1, exactlyOnce: true}

func scenarios() []Scenario {
	const both, all = leader | coordinator, applicationBrokers
	return append([]Scenario{
		{protocol: resident.Kafka, uses: leader, connects: leader, writes: 1, paired: true},
		{protocol: resident.Transactions, uses: both, connects: both, writes: 8, exactlyOnce: true, paired: true},
		{protocol: resident.ClassicGroup, uses: both, connects: both, writes: 4, exactlyOnce: true, paired: true},
		{protocol: resident.ConsumerGroup, uses: both, connects: both, writes: 3, exactlyOnce: true},
		{protocol: resident.ShareGroup, uses: both, connects: both, writes: 3, exactlyOnce: true},
		{
			protocol: resident.Kafka, uses: all, connects: all, writes: 1, waits: 2 * relayTrip, routed: true,
		},
		{protocol: resident.Kafka, uses: leader, connects: leader, writes: 1, zonal: true},
		{
			protocol: resident.MQTTSession, uses: all, connects: front, writes: 1, forgets: sessionsStored,
			failsByClosing: true,
		},
		{
			protocol: resident.MQTTExactlyOnce, uses: all, connects: front, writes: 7, exactlyOnce: true,
			failsByClosing: true,
		},
		{
			protocol: resident.MQTTShared, uses: all, connects: front, writes: 1, forgets: holdsStored,
			failsByClosing: true,
		},
		{
			protocol: resident.MQTTWill, uses: all, connects: front, writes: 5, forgets: sessionsStored,
			failsByClosing: true,
		},
		{
			protocol: resident.AMQP, uses: all, connects: front, writes: 1, forgets: holdsStored,
			failsByClosing: true,
		},
		{
			protocol: resident.AMQPDeadLetters, uses: all, connects: front, writes: 3, forgets: holdsStored,
			failsByClosing: true,
		},
		{protocol: resident.SQS, uses: all, connects: front, writes: 3, leases: true},
		{protocol: resident.SQSFIFO, uses: all, connects: front, writes: 4, leases: true, exactlyOnce: true},
		{protocol: resident.SQSDelayed, uses: all, connects: front, writes: 3, waits: 2 * time.Second, leases: true},
		{protocol: resident.RocketMQ, uses: all, connects: front, writes: 3, leases: true},
		{protocol: resident.RocketMQTransactions, uses: all, connects: front, writes: 6, leases: true,
			forgets: holdsStored},
		{protocol: resident.Remoting, uses: all, connects: front, writes: 2},
	}, loadedScenarios()...)
}

func loadedScenarios() []Scenario {
	const (
		linger = 5 * time.Millisecond
		// wake is the reading of the states of all idle topics, side by side.
		wake       = 3 * storeRequest
		busy, calm = 20 * time.Millisecond, 100 * time.Millisecond
	)
	list := []Scenario{
		{load: &load{name: "java", library: resident.Java, interval: busy}, writes: 1, paired: true},
		{load: &load{name: "librdkafka", library: resident.Librdkafka, interval: busy}, writes: 1, paired: true},
		{
			load:   &load{name: "sole-entry", library: resident.Java, interval: calm},
			writes: 1, waits: 2 * relayTrip, soleEntry: true,
		},
		{load: &load{name: "burst", library: resident.Java, interval: calm, burst: 320}, writes: 5},
		{
			load:   &load{name: "idle-topics", library: resident.Librdkafka, interval: calm, idleTopics: 40},
			writes: 2, waits: wake,
		},
		{
			load:   &load{name: "acks0", library: resident.Unacknowledged, interval: calm, burst: 320, idleTopics: 40},
			writes: 2, waits: wake,
		},
	}
	for i := range list {
		s := &list[i]
		s.protocol = s.load.library.Protocol
		s.uses = leader | front
		s.connects = s.uses
		s.waits += linger
		s.exactlyOnce = s.protocol.Name == resident.Java.Name
	}
	return list
}

// IsKafka reports whether the application speaks Kafka's protocol.
func (s Scenario) IsKafka() bool { return s.protocol.IsKafka() }
