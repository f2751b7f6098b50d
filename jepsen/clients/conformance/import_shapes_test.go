//go:build integration && kafka

package conformance

import (
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// The functions in this file each create a topic of one shape on Kafka, and check that Kafka has given it that shape.

// codecsTopic has a batch in each codec.
func codecsTopic(m *migration) string {
	topic := m.topic("codecs", 1)
	for _, codec := range []kgo.CompressionCodec{
		kgo.NoCompression(), kgo.GzipCompression(), kgo.SnappyCompression(), kgo.Lz4Compression(), kgo.ZstdCompression(),
	} {
		producer := m.kafka.producer(kgo.ProducerBatchCompression(codec))
		check(m.t, producer.ProduceSync(m.kafka.ctx, newRecords(topic, 1, 20)...).FirstErr())
	}
	codecs := map[uint8]bool{}
	for _, r := range m.kafka.read(topic) {
		codecs[r.Attrs.CompressionType()] = true
	}
	requireEqual(m.t, "the number of codecs on Kafka", len(codecs), 5)
	return topic
}

// oddRecordsTopic has null and empty fields, a repeated header, timestamps that fall, and an empty partition.
func oddRecordsTopic(m *migration) string {
	topic := m.topic("odd", 2, "retention.ms=-1")
	m.kafka.send(
		&kgo.Record{Topic: topic},
		&kgo.Record{Topic: topic, Key: []byte{}, Value: []byte{}, Timestamp: time.UnixMilli(1)},
		&kgo.Record{Topic: topic, Value: []byte{0, 0xff}, Headers: []kgo.RecordHeader{
			{Key: "h"}, {Key: "h", Value: []byte{}}, {Key: "", Value: []byte("é")},
		}},
	)
	return topic
}

// appendTimeTopic has the times at which Kafka appended its records.
func appendTimeTopic(m *migration) string {
	topic := m.topic("append-time", 1, "message.timestamp.type=LogAppendTime")
	for range 3 {
		m.kafka.send(aged(time.Hour, newRecords(topic, 1, 2))...)
	}
	requireEqual(m.t, "the timestamp type on Kafka", m.kafka.read(topic)[0].Attrs.TimestampType(), 1)
	return topic
}

func aged(age time.Duration, records []*kgo.Record) []*kgo.Record {
	for _, r := range records {
		r.Timestamp = time.Now().Add(-age)
	}
	return records
}

// portableCodec makes Kafka store gzip, the only codec that KafkaJS has built in.
const portableCodec = "compression.type=gzip"

// transactionalTopic begins and ends with an aborted transaction. Another one surrounds committed records.
func transactionalTopic(m *migration) string {
	topic := m.topic("transactional", 1, portableCodec)
	m.kafka.writeTransactions(topic, kgo.TryAbort, kgo.TryCommit)
	end := m.kafka.openTransaction(topic)
	check(m.t, transact(m.kafka.ctx, m.kafka.transactor(topic), kgo.TryCommit, newRecords(topic, 1, 2)...))
	end(kgo.TryAbort)
	m.kafka.writeTransactions(topic, kgo.TryCommit, kgo.TryAbort)
	requireOffsets(m.kafka, topic, 3, 4, 8, 9, 12, 13)
	return topic
}

// abortedTopic has offsets, but no committed record.
func abortedTopic(m *migration) string {
	topic := m.topic("aborted", 1, portableCodec)
	m.kafka.writeTransactions(topic, kgo.TryAbort, kgo.TryAbort)
	requireOffsets(m.kafka, topic)
	return topic
}

// compactedTopic has an emptied batch, a batch that has lost its first, middle and last records, and a tombstone.
func compactedTopic(m *migration) string {
	topic := m.topic("compacted", 1, portableCodec,
		"cleanup.policy=compact", "segment.ms=3600000", "min.cleanable.dirty.ratio=0")
	for _, keys := range []string{"ab", "abcde", "ace"} {
		records := aged(2*time.Hour, newRecords(topic, 1, len(keys)))
		for i, r := range records {
			r.Key = []byte{keys[i]}
		}
		records[0].Value = nil
		// Kafka keeps the header of each producer's last batch, even without records.
		check(m.t, m.kafka.producer().ProduceSync(m.kafka.ctx, records...).FirstErr())
	}
	m.kafka.write(topic, 1) // its timestamp closes the old segment, which Kafka may then compact
	waitFor(m.t, "Kafka's compaction", func() bool { return len(m.kafka.read(topic)) < 11 })
	requireOffsets(m.kafka, topic, 3, 5, 7, 8, 9, 10)
	return topic
}

// trimmedTopic starts inside a batch.
func trimmedTopic(m *migration) string {
	topic := m.topic("trimmed", 1, portableCodec)
	m.kafka.write(topic, 5)
	m.kafka.write(topic, 5)
	m.kafka.trim(topic, 7)
	requireOffsets(m.kafka, topic, 7, 8, 9)
	return topic
}

// emptiedTopic starts at its end.
func emptiedTopic(m *migration) string {
	topic := m.topic("emptied", 1, portableCodec)
	m.kafka.write(topic, 5)
	m.kafka.trim(topic, 5)
	requireOffsets(m.kafka, topic)
	return topic
}

// highOffsetsTopic has a batch across offset 2^32, and then a gap that no single batch can span.
func highOffsetsTopic(m *migration) string {
	const first, second = 1<<32 - 1, 1 << 34
	sharedSource.plantSegment(m.t, m.prefix+"high", first)
	sharedSource.plantSegment(m.t, m.prefix+"high", second)
	topic := m.topic("high", 1, portableCodec)
	m.kafka.write(topic, 1)
	requireOffsets(m.kafka, topic, first, first+1, first+2, second, second+1, second+2, second+3)
	return topic
}

func requireOffsets(s *side, topic string, want ...int64) {
	s.t.Helper()
	var got []int64
	for _, r := range s.read(topic) {
		got = append(got, r.Offset)
	}
	if !slices.Equal(got, want) {
		s.t.Fatalf("%s has records at %v, want %v", topic, got, want)
	}
}
