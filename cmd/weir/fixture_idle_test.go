package main

import (
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	idleTopic = "idle"
	// idlePartitions is more than the 256 that version 0.5.0 opens at its start.
	idlePartitions = 280
	// idleStep is the distance between the partitions that have records. The others keep the fixtures small.
	idleStep = 7
)

// hasDormant reports whether the release left partitions of idleTopic dormant, after a stop and after a crash. Later
// releases open them in the background.
func (f fixture) hasDormant() bool { return f.commit == "09019e9d" && f.nodes == 1 }

// produceIdle appends the records of one offset. They are too old to keep their partitions from being dormant.
func (c eventsClient) produceIdle(offset int64) (count int) {
	var records []*kgo.Record
	for p := int32(0); p < idlePartitions; p += idleStep {
		records = append(records, &kgo.Record{
			Topic: idleTopic, Partition: p, Value: []byte(eventValue(p, offset)),
			Timestamp: time.Now().Add(c.shift - time.Hour),
		})
	}
	require.NoError(c.t, c.ProduceSync(c.ctx, records...).FirstErr())
	return len(records)
}

// requireIdle checks that the partitions have their record, and continue after it.
func (c eventsClient) requireIdle() {
	partitions := c.produceIdle(1)
	for _, r := range c.readTopic(idleTopic, 2*partitions) {
		require.Equal(c.t, eventValue(r.Partition, r.Offset), string(r.Value))
	}
}

// readTopic reads from the start of a topic until it has count records.
func (c eventsClient) readTopic(topic string, count int) (records []*kgo.Record) {
	reader := newEventsClient(c.t, c.seeds, kgo.ConsumeTopics(topic))
	defer reader.Close()
	for len(records) < count {
		fetches := reader.PollFetches(c.ctx)
		require.NoError(c.t, fetches.Err(), "read %d of the %d records of %s", len(records), count, topic)
		records = append(records, fetches.Records()...)
	}
	require.Len(c.t, records, count)
	return records
}
