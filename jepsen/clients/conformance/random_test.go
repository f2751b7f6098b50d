//go:build integration && kafka

package conformance

import (
	"fmt"
	"math/rand/v2"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"
)

const randomSteps = 300

// randomCases sends a seeded sequence of requests, each at a random version, about two topics and two groups. Topics
// come and go, and partitions and offsets may not exist, so many requests are invalid.
func randomCases(r *run, seed uint64) {
	rng := rand.New(rand.NewPCG(seed, 0))
	var history []string
	producer := int64(6000)
	for step := range randomSteps {
		req := randomRequest(rng, r.prefix, producer)
		r.key = kmsg.Key(req.Key())
		oldest, newest := r.versions(r.key)
		switch r.key {
		case kmsg.Metadata:
			oldest = 4 // older versions create topics, which Kafka does asynchronously
		case kmsg.CreateTopics:
			oldest = 7 // older versions do not return the topic id
		}
		if r.key == kmsg.CreateTopics || r.key == kmsg.CreatePartitions {
			producer++ // weir remembers batches for partitions that did not exist; see produceCases
		}
		r.version = oldest + int16(rng.IntN(int(newest-oldest+1)))
		resp := r.ask(fmt.Sprintf("step %d", step), req)
		history = append(history, fmt.Sprintf("%d: %s %v\n   Kafka: %v", step, r.key.Name(), req, resp))
		if r.t.Failed() {
			r.t.Log(strings.Join(history, "\n"))
			return // the brokers' states may differ from here on
		}
	}
}

func randomRequest(rng *rand.Rand, prefix string, producer int64) kmsg.Request {
	pick := func(values ...string) string { return values[rng.IntN(len(values))] }
	topic, group := prefix+pick("a", "a", "b"), prefix+pick("g", "h")
	partition, offset := int32(rng.IntN(5)/2), rng.Int64N(12)-1
	values := make([]string, 1+rng.IntN(3))
	for i := range values {
		values[i] = strings.Repeat("v", rng.IntN(60))
	}
	records := newBatch(1000+rng.Int64N(100), values...)
	switch n := rng.IntN(100); {
	case n < 5:
		return createTopics(newTopic(topic, rng.Int32N(3)))
	case n < 6:
		return deleteTopics(topic)
	case n < 8:
		return createPartitions(topic, rng.Int32N(4))
	case n < 11:
		return alterConfig(topicResource(topic), change(kmsg.IncrementalAlterConfigOp(rng.IntN(3)),
			pick("max.message.bytes", "segment.ms"), new(pick("150", "5000", "-5", "x"))))
	case n < 14:
		return describeConfigs(topicResource(topic), "max.message.bytes", "segment.ms")
	case n < 18:
		return metadata(topic)
	case n < 38:
		return produce(topic, partition, records.encode())
	case n < 48:
		return produce(topic, partition, records.from(producer, int16(rng.IntN(2)), rng.Int32N(2)*rng.Int32N(4)))
	case n < 66:
		return fetch(topic, partition, offset)
	case n < 74:
		return listOffsets(topic, partition, -1-rng.Int64N(2))
	case n < 80:
		return listOffsets(topic, partition, 1000+rng.Int64N(130))
	case n < 83:
		return deleteRecords(topic, partition, offset)
	case n < 90:
		return commit(group, topic, partition, offset)
	case n < 98:
		return fetchOffsets(group, topic, partition)
	}
	return &kmsg.DeleteGroupsRequest{Groups: []string{group}}
}
