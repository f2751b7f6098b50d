package holdback

import (
	"cmp"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/weirmq/weir/controller/clustersettings"
	"github.com/weirmq/weir/internal/brokeralias"
)

// usdPerMonth is the price of one PUT a second in Amazon S3's us-east-1. A test compares it with the built-in table.
const usdPerMonth = 13.14

// PutPrice is what the store of an object WAL charges. The zero value stands for S3 in us-east-1.
type PutPrice struct {
	PerMonth float64 // for one PUT a second
	Currency string
	Source   string // completes "at the prices of"
}

// Client is what the broker knows of the program behind a connection.
type Client struct {
	Protocol string
	Software string // as the client reports it, or empty
	Name     string // its client id, whose default often names the library
}

// kafkaCures are in the order in which they are tried. A client's software or else its name contains the marker.
// linger is the library's name for linger.ms, if that helps it.
var kafkaCures = []struct{ marker, linger, cure string }{
	{"apache-kafka-java", "linger.ms", "Raise batch.size and linger.ms, and do not wait for each send(). " +
		"With idempotence, max.in.flight.requests.per.connection cannot exceed 5."},
	{brokeralias.SoftwareName, "", aliasedLibrdkafkaCure},
	{"rdkafka", "linger.ms", librdkafkaCure},
	{"confluent-kafka", "linger.ms", librdkafkaCure},
	{"kgo", "ProducerLinger", "Use Produce instead of ProduceSync, and raise ProducerLinger and ProducerBatchMaxBytes."},
	{"sarama", "Producer.Flush.Frequency",
		"Use an AsyncProducer or SendMessages, and raise Producer.Flush.Frequency and Net.MaxOpenRequests."},
	{"kafka-go", "", "Pass many messages to each WriteMessages or set Async, and raise BatchSize and BatchBytes."},
	{"kafkajs", "", "Pass many messages to each send(), or call it again without awaiting the result. " +
		"Leave maxInFlightRequests unset."},
}

const librdkafkaCure = "Raise linger.ms and max.in.flight, and do not flush after each record. Each request carries " +
	"one partition, so raise sticky.partitioning.linger.ms for records without a key."

// idempotentWindow is the most requests that an idempotent Kafka producer has in flight.
const idempotentWindow = 5

// These are for a client whose partitions take turns. Neither lingering nor a higher budget gives it the latency of
// other clients.
const (
	takesTurns = "With enable.idempotence, librdkafka writes only five partitions of a broker at a time, and the " +
		"others wait for their turn."
	askForAliases = "Set " + brokeralias.Setting + " in this producer, so that each broker appears under several ids."
	// javaScriptSoftware is Confluent's binding for JavaScript, which overwrites the setting that asks for aliases.
	javaScriptSoftware = "confluent-kafka-javascript"
	useFewerPartitions = "This binding cannot ask for broker aliases, so give each producer fewer partitions. For " +
		"records without a key, raising sticky.partitioning.linger.ms does that."
)

const aliasedLibrdkafkaCure = "This producer has broker aliases already. With enable.idempotence, librdkafka sends " +
	"no more to a partition while five of its records are unacknowledged. Raise batch.size, and do not flush after " +
	"each record."

// cures are by protocol.
var cures = map[string]string{
	"Kafka": "Send without waiting for each record, and raise the client's batch.size, linger.ms and " +
		"max.in.flight.requests.per.connection.",
	"MQTT": "Publish without waiting for each acknowledgement, and raise the client's in-flight limit, " +
		"such as Paho's setMaxInflight or max_inflight_messages_set.",
	"AMQP": "Handle publisher confirms asynchronously, or publish more messages before each wait for confirms " +
		"and each commit.",
	"SQS":      "Use SendMessageBatch, and send from more threads.",
	"MNS":      "Use BatchSendMessage, and send from more threads.",
	"RocketMQ": "Use sendAsync, or send from more threads.",
	"Remoting": "Send with a callback, in batches, or from more threads.",
}

// cure returns what to change in the client, and the name of its setting for lingering, if it has one.
func (c Client) cure() (cure, linger string) {
	if c.Protocol != "Kafka" {
		return cures[c.Protocol], ""
	}
	for _, text := range []string{c.Software, c.Name} {
		for _, known := range kafkaCures {
			if strings.Contains(strings.ToLower(text), known.marker) {
				return known.cure, known.linger
			}
		}
	}
	return cures[c.Protocol], "linger.ms"
}

func (c Client) cureForTurns(budget Budget) string {
	if strings.HasPrefix(c.Software, javaScriptSoftware) {
		return useFewerPartitions
	}
	return askForAliases + " " + lingerWithAliases(budget)
}

func lingerWithAliases(budget Budget) string {
	return fmt.Sprintf("With aliases, set linger.ms to at least %d ms, or librdkafka's threads spin while they wait.",
		brokeralias.Linger(budget.PutsPerSecond).Milliseconds())
}

// Advise says in whole sentences why a client is held back and what to change, or nothing if it is not. The text
// contains nothing that the client has sent.
func Advise(r Report, client Client, budget Budget) string {
	cure, setting := client.cure()
	if r.Window == idempotentWindow && cure == librdkafkaCure {
		return describeWindow(r.Window) + " " + takesTurns + " " + client.cureForTurns(budget)
	}
	if cure == aliasedLibrdkafkaCure {
		cure += " " + lingerWithAliases(budget)
	}
	if linger := clustersettings.ProducerLinger(budget.PutsPerSecond); linger > 0 && setting != "" {
		cure += fmt.Sprintf(" Set %s to %d ms, a quarter of the time between this WAL's PUTs.",
			setting, linger/time.Millisecond)
	}
	switch r.Cause {
	case ClientWindow:
		return describeWindow(r.Window) + " " + cure
	case WALBudget:
		price := cmp.Or(budget.Price, PutPrice{usdPerMonth, "USD", "S3 in us-east-1"})
		return fmt.Sprintf("%s Acknowledgements wait for the WAL's budget of %s PUTs a second. %s "+
			"Or raise weir.wal.budget: %s would cost up to %.0f %s a month more for each broker, at the prices of %s.",
			describeWindow(r.Window), formatRate(budget.PutsPerSecond), cure,
			formatRate(2*budget.PutsPerSecond), budget.PutsPerSecond*price.PerMonth, price.Currency, price.Source)
	case Unread:
		return "The broker does not read this connection for most of the time, so requests wait in the client. " +
			"Check the client's quotas, and whether the WAL or the object store is slow. Otherwise raise --memory, " +
			"or spread the load over more connections and brokers."
	}
	return ""
}

func describeWindow(window int) string {
	if window == 1 {
		return "The client waits for each acknowledgement before it sends more."
	}
	return fmt.Sprintf("The client stops sending at %d unacknowledged requests or messages.", window)
}

func formatRate(perSecond float64) string { return strconv.FormatFloat(perSecond, 'f', -1, 64) }
