package interop

import (
	"math/rand/v2"
	"slices"
	"time"
)

// access is who the clients are.
type access int

const (
	anonymous access = iota
	// withACLs has a user whom ACLs allow, and one whom none does.
	withACLs
	// withTenants has two tenants that use the same names.
	withTenants
)

const (
	mqttTopic = "mqtt"
	// sharedName is that of the topic unless MQTT takes part. It also begins the names of all other resources.
	sharedName = "shared"
	// One tenant's name begins the other's.
	firstTenant, secondTenant = "blue", "blue-b"
)

// Topics returns the stored names that the shared topic usually has.
func Topics() []string { return []string{sharedName, mqttTopic, storedName(firstTenant, mqttTopic)} }

// storedName is written out here, so that the checker takes nothing from package tenant.
func storedName(tenant, name string) string {
	if tenant == "" {
		return name
	}
	return "ns." + tenant + "." + name
}

// Settings are what applies to the shared topic and its users in one run.
type Settings struct {
	access     access
	topic      string
	queue      bool // the topic is created as a queue, which deletes what is accepted and has no groups
	partitions int32
	byteRate   float64 // each user's quota in both directions, until the faults end; 0 for none

	transactions, codecs, compacted, trimmed, grows bool
	retention                                       time.Duration // until the faults end; 0 for none
}

// Draw returns the settings of a run. Another workload may own the topic mqtt.
func Draw(rng *rand.Rand, mqttTaken bool) Settings {
	oneIn := func(n int) bool { return rng.IntN(n) == 0 }
	s := Settings{
		access: pick(rng, anonymous, withACLs, withACLs, withTenants, withTenants, withTenants),
		topic:  mqttTopic, partitions: 1, transactions: !oneIn(4), codecs: oneIn(2),
	}
	if s.NeedsLogin() && oneIn(3) {
		s.byteRate = pick(rng, 100.0, 1000)
	}
	s.queue = oneIn(7)
	if s.queue || mqttTaken && s.access != withTenants {
		s.topic = sharedName
	}
	if s.queue {
		return s
	}
	s.partitions, s.compacted, s.trimmed, s.grows = 1+rng.Int32N(2), oneIn(3), oneIn(3), oneIn(2)
	if oneIn(6) {
		s.retention = pick(rng, time.Second, 5*time.Second)
	}
	return s
}

// NeedsLogin reports whether the clients log in. Brokers must then enforce ACLs, with ANONYMOUS as a super user.
func (s *Settings) NeedsLogin() bool { return s.access != anonymous }

// HasMQTT reports whether MQTT clients take part.
func (s *Settings) HasMQTT() bool { return s.topic == mqttTopic }

func (s *Settings) writers() []protocol {
	writers := []protocol{kafka, sqs, mns, amqp, rocketMQ}
	if s.HasMQTT() {
		writers = append(writers, mqtt)
	}
	return writers
}

// readers returns the audiences that read the topic.
func (s *Settings) readers() []audience {
	if s.queue {
		return []audience{queueConsumers}
	}
	audiences := []audience{kafkaConsumer, kafkaShare, queueConsumers, wholeGroup, taggedGroup}
	if s.HasMQTT() {
		audiences = append(audiences, mqttSession, mqttShare)
	}
	return audiences
}

// audiences returns the readers that must get every message. An MQTT session ends, and its subscription with it, when
// records that it has not read are deleted. No client can tell when, because a CONNECT that was abandoned may start the
// next session. So the session is owed nothing if the topic loses records.
func (s *Settings) audiences() []audience {
	losesRecords := s.trimmed || s.retention > 0
	return slices.DeleteFunc(s.readers(), func(a audience) bool { return a == mqttSession && losesRecords })
}

func pick[T any](rng *rand.Rand, from ...T) T { return from[rng.IntN(len(from))] }
