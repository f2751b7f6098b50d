package failoverhint

import (
	"testing"

	"github.com/stretchr/testify/require"
)

var occasions = []Occasion{FetchRequest, ProduceRequest, ProduceResponse, MetadataRequest, Idle}

func TestSoftwareNamesTheLibrary(t *testing.T) {
	for _, c := range []struct {
		name, version string
		want          Client
	}{
		{"apache-kafka-java", "7.9.0-ccs", java},
		{"kgo", "v1.22.2", franzGo | dropsUnlisted},
		{"librdkafka", "2.10.0", librdkafka | dropsUnlisted},
		{"librdkafka", "2.8.0", librdkafka},
		{"librdkafka", "3.0.0-RC1", librdkafka | dropsUnlisted},
		{"librdkafka", "unknown", librdkafka},
		{"confluent-kafka-go", "2.11.1", librdkafka | dropsUnlisted},
		{"confluent-kafka-python", "2.12.0-rdkafka-2.6.1", librdkafka},
		{"karafka", "v2.5.0-rdkafka-ruby-v0.22.0-librdkafka-v2.11.0", librdkafka | dropsUnlisted},
		{"sarama", "v1.61.1", 0},
	} {
		require.Equal(t, c.want, Software(c.name, c.version), "%s %s", c.name, c.version)
	}
}

func TestEachProducerGetsItsHints(t *testing.T) {
	type hints map[Occasion]Hint
	const all, idempotent, plain = -1, true, false
	live := Situation{BootstrapLive: true}
	for name, c := range map[string]struct {
		client    Client
		situation Situation
		want      hints
	}{
		"librdkafka 2.10": {librdkafka | dropsUnlisted | Produce(10, all, plain), Situation{},
			hints{ProduceResponse: WithdrawAddress, Idle: Close}},
		"librdkafka 2.10 on a new connection": {librdkafka | dropsUnlisted | Produce(10, all, plain),
			Situation{Reconnected: true}, hints{ProduceResponse: WithdrawAddress}},
		"librdkafka 2.5":               {librdkafka | Produce(10, all, plain), live, hints{ProduceResponse: WithdrawAddress}},
		"librdkafka 1.9":               {librdkafka | Produce(7, all, plain), live, nil},
		"franz-go":                     {franzGo | Produce(13, all, idempotent), Situation{}, hints{ProduceRequest: Close}},
		"franz-go without idempotence": {franzGo | Produce(13, all, plain), live, nil},
		"Java 4": {java | Produce(12, all, idempotent), live,
			hints{ProduceRequest: RefusePartition, Idle: Close, MetadataRequest: Rebootstrap}},
		"Java 4 at its transaction coordinator": {java | Transacts, live, hints{MetadataRequest: Rebootstrap}},
		"Java 4 without bootstrap brokers":      {java | Produce(12, all, idempotent), Situation{}, nil},
		"Java 4 without idempotence":            {java | Produce(12, all, plain), live, nil},
		"Java that has not produced":            {java, live, nil},
		"Java 3":                                {java | Produce(11, all, idempotent), live, nil},
		"an unknown library":                    {Produce(13, all, idempotent), live, nil},
	} {
		for _, occasion := range []Occasion{ProduceRequest, ProduceResponse, MetadataRequest, Idle} {
			require.Equal(t, c.want[occasion], c.client.HintAt(occasion, c.situation), "%s, occasion %d", name, occasion)
		}
	}
}

func TestNoSetOfFactsGetsAHarmfulHint(t *testing.T) {
	situations := []Situation{{}, {Reconnected: true}, {BootstrapLive: true}, {Reconnected: true, BootstrapLive: true}}
	for client := range Transacts << 1 {
		for _, situation := range situations {
			for _, occasion := range occasions {
				hint := client.HintAt(occasion, situation)
				if hint == None {
					continue
				}
				require.Zero(t, client&sendsUnacknowledged, "a hint with acks=0")
				if occasion == ProduceRequest || hint == Rebootstrap {
					require.Zero(t, client&sendsWithoutIdempotence, "a retry without idempotence")
				}
				require.True(t, hint != Rebootstrap || situation.BootstrapLive, "a bootstrap at a dead address")
				require.True(t, hint == WithdrawAddress || !situation.Reconnected, "a hint that can repeat itself")
			}
		}
	}
}
