//go:build integration && kafka

package conformance

import (
	"fmt"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
)

func TestImportBackBeforePromotionReturnsGroupOffsets(t *testing.T) {
	t.Parallel()
	m := startMigration(t)
	topic, _ := copiedTopic(m)
	moved, stayed := m.prefix+"moved", m.prefix+"stayed"
	m.kafka.commit(moved, topic, 2)
	m.kafka.commit(stayed, topic, 2)
	m.succeeds("run", "--once")
	m.weir.commit(moved, topic, 8)
	m.kafka.commit(stayed, topic, 6)
	m.succeeds("back", "--once")
	requireEqual(t, "the moved group's offset on Kafka", m.kafka.committed(moved, topic).At, 8)
	requireEqual(t, "the offset of a group that never left Kafka", m.kafka.committed(stayed, topic).At, 6)
	requireEqual(t, "Kafka's end", m.kafka.end(topic), 10)
}

func TestImportBackKeepsOffsets(t *testing.T) {
	t.Parallel()
	m := startMigration(t)
	topic := m.topic("orders", 3)
	high := highOffsetsTopic(m)
	group := m.prefix + "readers"
	m.kafka.send(newRecords(topic, 3, 10)...)
	requireEqual(t, "the plan's way back", m.report(0, topic, "plan").Back, "same offsets")
	m.cutOver("--hold")

	m.weir.send(&kgo.Record{Topic: high}, &kgo.Record{Topic: high, Key: []byte{}, Value: []byte{}})
	m.weir.send(newRecords(topic, 3, 5000)...)
	stopWriting := m.weir.keepProducing(topic, 3)
	for range 5 {
		back := m.start("back")
		m.kafka.awaitGrowth(topic)
		back.Kill()
	}
	stopWriting()
	m.weir.commit(group, topic, 4321)
	m.succeeds("back", "--once")
	for _, name := range []string{topic, high} {
		requireLines(t, name+" on Kafka", describeAll(m.kafka.read(name), placed), describeAll(m.weir.read(name), placed))
	}
	requireEqual(t, "the group's offset on Kafka", m.kafka.committed(group, topic).At, 4321)
	requireEqual(t, "the number of stray offsets", m.status(0, topic).StrayOffsets, 0)
	requireEqual(t, "the verified records", m.report(0, topic, "verify").Records, len(m.kafka.read(topic)))
}

// A group waits at every offset of weir's log. On Kafka, each must have the same records left to read.
func TestImportBackTranslatesGroupOffsets(t *testing.T) {
	t.Parallel()
	m := startMigration(t)
	topic := transactionalTopic(m)
	requireEqual(t, "the plan's way back", m.report(0, topic, "plan").Back, "translated")
	m.cutOver("--hold")
	m.weir.writeTransactions(topic, kgo.TryCommit, kgo.TryAbort, kgo.TryCommit)
	m.refuses("--translate", "back", "--once")
	returned := m.kafka.read(topic)
	requireLines(t, "Kafka's log without --translate",
		describeAll(returned, placed), describeAll(m.weir.read(topic)[:len(returned)], placed))

	for range 3 { // each process must find its place in logs whose offsets differ
		back := m.start("back", "--translate")
		before := m.kafka.end(topic)
		m.weir.writeTransactions(topic, kgo.TryCommit, kgo.TryCommit, kgo.TryAbort)
		waitFor(t, "more records on Kafka", func() bool { return m.kafka.end(topic) > before })
		back.Kill()
	}
	end := m.weir.end(topic)
	for offset := range end + 1 {
		m.weir.commit(fmt.Sprint(m.prefix, offset), topic, offset)
	}
	m.succeeds("back", "--once", "--translate")
	onKafka := m.kafka.read(topic)
	onWeir := m.weir.read(topic)
	requireEqual(t, "the verified records", m.report(0, topic, "verify").Records, len(onKafka))
	for offset := range end + 1 {
		translated := m.kafka.committed(fmt.Sprint(m.prefix, offset), topic).At
		if translated < 0 || translated > m.kafka.end(topic) {
			t.Fatalf("offset %d became %d, which is outside Kafka's log", offset, translated)
		}
		requireLines(t, fmt.Sprintf("the rest from offset %d, translated to %d,", offset, translated),
			contentFrom(onKafka, translated), contentFrom(onWeir, offset))
	}
}

func contentFrom(records []*kgo.Record, offset int64) []string {
	rest := slices.DeleteFunc(slices.Clone(records), func(r *kgo.Record) bool { return r.Offset < offset })
	return describeAll(rest, contentOf)
}

// A stray record on Kafka must not pass for one of weir's that has already gone back.
func TestImportBackStopsAtAStrayWrite(t *testing.T) {
	t.Parallel()
	m := startMigration(t)
	topic, _ := copiedTopic(m)
	m.succeeds("promote", "--hold")
	m.weir.write(topic, 3)
	m.succeeds("back", "--once")
	m.weir.write(topic, 3)
	m.kafka.write(topic, 1)
	m.refuses(topic, "back", "--once")
	requireEqual(t, "Kafka's end", m.kafka.end(topic), 14)
	for _, command := range []string{"plan", "status", "verify", "promote"} {
		m.refuses("stray write", command)
	}
	m.weir.deleteTopic(topic)
	m.cutOver()
	m.requireCopy(topic)
}
