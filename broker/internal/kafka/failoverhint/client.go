package failoverhint

import (
	"fmt"
	"strings"
)

// Client is a set of facts that the requests of one connection have shown. Facts are only ever added. The client id is
// not among them, because users choose it.
type Client uint32

const (
	java Client = 1 << iota
	librdkafka
	franzGo
	// dropsUnlisted means that the library closes its connection to a broker that the metadata no longer lists.
	dropsUnlisted

	produces
	sendsUnacknowledged
	sendsWithoutIdempotence
	// readsEndpoints means that its Produce responses can carry the addresses of brokers (KIP-951).
	readsEndpoints
	// fromKafka4 means that it uses a version of Produce that came with REBOOTSTRAP_REQUIRED (KIP-1102).
	fromKafka4

	// Transacts is shown by a request that only a transactional producer sends.
	Transacts
)

// The first versions of Produce that show readsEndpoints and fromKafka4.
const (
	produceWithEndpoints = 10
	produceOfKafka4      = 12
)

// JavaSoftware is the software name of Apache Kafka's own client.
const JavaSoftware = "apache-kafka-java"

// Software returns what the software name and version of an ApiVersions request show.
func Software(name, version string) Client {
	switch {
	case name == JavaSoftware:
		return java
	case name == "kgo":
		return franzGo | dropsUnlisted
	case strings.Contains(name, "rdkafka"), strings.Contains(version, "rdkafka"),
		strings.HasPrefix(name, "confluent-kafka-"):
		return librdkafka | librdkafkaRelease(version)
	}
	return 0
}

// librdkafkaRelease returns dropsUnlisted from librdkafka 2.10 on. A binding may put its own version first, as in
// "1.4.0-librdkafka-v2.11.0".
func librdkafkaRelease(version string) Client {
	parts := strings.Split(version, "rdkafka-")
	version = parts[len(parts)-1]
	var major, minor int
	_, err := fmt.Sscanf(strings.TrimPrefix(version, "v"), "%d.%d", &major, &minor)
	if err == nil && (major > 2 || major == 2 && minor >= 10) {
		return dropsUnlisted
	}
	return 0
}

// Produce returns what a Produce request shows.
func Produce(version, acks int16, idempotent bool) Client {
	facts := produces
	if acks == 0 {
		facts |= sendsUnacknowledged
	}
	if !idempotent {
		facts |= sendsWithoutIdempotence
	}
	if version >= produceWithEndpoints {
		facts |= readsEndpoints
	}
	if version >= produceOfKafka4 {
		facts |= fromKafka4
	}
	return facts
}

func (c Client) all(facts Client) bool  { return c&facts == facts }
func (c Client) some(facts Client) bool { return c&facts != 0 }

// retriesSafely reports whether the client is a producer that can send any of its requests again, without a duplicate
// or a change of order.
func (c Client) retriesSafely() bool {
	return c.some(produces|Transacts) && !c.some(sendsUnacknowledged|sendsWithoutIdempotence)
}

// Rebootstraps reports whether the client is an idempotent producer of Java 4. It keeps waiting for its requests to the
// lost broker whatever the metadata says, and abandons them only when it is told to bootstrap again.
func (c Client) Rebootstraps() bool {
	older := c.all(produces) && !c.all(fromKafka4)
	return c.all(java) && c.retriesSafely() && !older
}

// DropsUnlisted reports whether the client abandons a broker as soon as its metadata no longer lists it.
func (c Client) DropsUnlisted() bool { return c.all(dropsUnlisted) }

// IgnoresClose reports whether the client is a producer with acks=0 that may dial the same address again after each
// close, and lose records each time. It follows a new address at its next refresh of metadata, which Java's does not.
func (c Client) IgnoresClose() bool { return c.all(sendsUnacknowledged) && !c.all(java) }

// RepeatsOnNewAddress reports whether the client is a producer that closes its connection when its broker's address
// changes, and then stores a second time the batches that were in flight.
func (c Client) RepeatsOnNewAddress() bool {
	return c.some(librdkafka|franzGo) && c.all(sendsWithoutIdempotence) && !c.some(sendsUnacknowledged)
}

// KeepsConnections reports whether the client goes on using a connection when its broker's address changes. It leaves
// out producers with acks=0, which could lose records if the broker closed one that they had made to the new address.
func (c Client) KeepsConnections() bool { return c.all(java) && !c.some(sendsUnacknowledged) }
