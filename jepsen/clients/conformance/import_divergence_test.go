//go:build integration && kafka

package conformance

import (
	"bytes"
	"os"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
)

// requireStopped requires that the copier stops a topic for a reason, that weir still serves the records that it had,
// and that another topic is copied regardless.
func (m *migration) requireStopped(topic, reason string, had []*kgo.Record) {
	m.t.Helper()
	healthy := topic + "-neighbour"
	m.kafka.create(healthy, 1)
	for range 2 { // a new copier must not forget the divergence
		m.kafka.write(healthy, 2)
		m.only(topic, healthy).refuses(reason, "run", "--once")
		m.requireCopy(healthy)
	}
	status := m.status(1, topic)
	requireEqual(m.t, "the state of "+topic, status.State, "stopped")
	requireMatch(m.t, status.Reason, reason)
	m.only(topic).refuses(reason, "promote")
	m.requireImported(topic, had)
	m.requireReadOnly(topic)
}

// copiedTopic returns a topic whose ten records are copied, and those records. No copier is left running.
func copiedTopic(m *migration, settings ...string) (string, []*kgo.Record) {
	topic := m.topic("orders", 1, settings...)
	m.kafka.write(topic, 10)
	m.succeeds("run", "--once")
	return topic, m.kafka.read(topic)
}

func TestImportStopsAtARecreatedTopic(t *testing.T) {
	t.Parallel()
	m := startMigration(t)
	topic, had := copiedTopic(m)
	copier := m.start("run")
	m.kafka.write(topic, 1)
	m.awaitCopy(topic)
	had = append(had, m.kafka.read(topic)[len(had):]...)

	// The copier wakes up to a topic of the same name, in which its next offset exists.
	check(t, copier.Signal(syscall.SIGSTOP))
	m.kafka.deleteTopic(topic)
	m.kafka.create(topic, 1)
	m.kafka.write(topic, 20)
	m.kafka.trim(topic, 5)
	check(t, copier.Signal(syscall.SIGCONT))
	waitFor(t, "the copier's report", func() bool { return strings.Contains(copier.Output.All(), "created again") })
	m.requireStopped(topic, "created again", had)
}

func TestImportRefusesAnotherCluster(t *testing.T) {
	t.Parallel()
	m := startMigration(t)
	topic, had := copiedTopic(m)
	other := newSide(t, startObjectWALServer(t).Kafka) // any server of Kafka's protocol can be a source
	other.create(topic, 1)
	other.write(topic, 20)
	mistaken := m.only(topic)
	mistaken.sourceFlags = []string{"--source", other.addr}
	mistaken.refuses("cluster", "run", "--once")
	mistaken.refuses("cluster", "promote")
	m.requireImported(topic, had)

	// A wrong address must not cost the copy.
	m.kafka.write(topic, 1)
	m.cutOver()
	m.requireCopy(topic)
}

func TestImportStopsWhenRetentionPassesTheCopy(t *testing.T) {
	t.Parallel()
	m := startMigration(t)
	topic, had := copiedTopic(m)
	m.kafka.write(topic, 1)
	m.kafka.alter(topic, "retention.ms", "1")
	waitFor(t, "Kafka's retention", func() bool { return m.kafka.bounds(topic)[0].start == 11 })
	m.requireStopped(topic, "retention", had)
}

// Kafka deletes a key, and then the key's tombstone, while no copier runs. Continuing would keep the key on weir.
func TestImportStopsAfterAMissedTombstone(t *testing.T) {
	t.Parallel()
	m := startMigration(t)
	topic, had := copiedTopic(m,
		"cleanup.policy=compact", "delete.retention.ms=15000", "segment.ms=1000", "min.cleanable.dirty.ratio=0")
	deleted := had[0].Key
	m.kafka.send(&kgo.Record{Topic: topic, Key: deleted})
	waitFor(t, "Kafka to remove the tombstone", func() bool {
		m.kafka.write(topic, 1) // Kafka compacts only a log that grows
		return !slices.ContainsFunc(m.kafka.read(topic), func(r *kgo.Record) bool { return bytes.Equal(r.Key, deleted) })
	})
	m.requireStopped(topic, `delete\.retention\.ms`, had)
}

// Kafka loses the tails of logs, as in a power cut or an unclean election. One log stays short. The others grow to the
// copy's end and beyond it, so that only their leader epochs show the loss.
func TestImportStopsAtTruncation(t *testing.T) {
	m := startMigration(t)
	regrowth := map[string]int{m.topic("shorter", 1): 0, m.topic("level", 1): 5, m.topic("longer", 1): 9}
	intact := m.topic("intact", 1)
	m.kafka.write(intact, 5)
	sizes := map[string]int64{}
	had := map[string][]*kgo.Record{}
	for topic := range regrowth {
		m.kafka.write(topic, 5)
		sizes[topic] = sharedSource.segmentSize(t, topic)
		m.kafka.write(topic, 5)
		had[topic] = m.kafka.read(topic)
	}
	m.succeeds("run", "--once")
	sharedSource.kafka.Kill()
	for topic, size := range sizes {
		check(t, os.Truncate(sharedSource.segment(topic, 0), size))
	}
	sharedSource.restart(t)
	m.kafka = sharedSource.connect(t) // the old producer's sequence numbers went with the tails
	for topic, records := range regrowth {
		requireEqual(t, "Kafka's end after the loss", m.kafka.end(topic), 5)
		m.kafka.write(topic, records)
		m.only(topic).refuses(topic, "verify")
		m.only(topic).refuses(topic, "promote") // although no copier has seen the loss yet
		m.requireStopped(topic, "truncat", had[topic])
	}

	// A new leader epoch alone is no divergence, and does not reach weir's consumers.
	m.kafka.write(intact, 1)
	m.only(intact).succeeds("run", "--once")
	m.requireCopy(intact)
	originals := m.kafka.read(intact)
	if originals[5].LeaderEpoch == originals[0].LeaderEpoch {
		t.Fatal("Kafka's restart did not raise its leader epoch")
	}
	copies := m.weir.read(intact)
	requireEqual(t, "the leader epoch on weir", copies[5].LeaderEpoch, copies[0].LeaderEpoch)
}
