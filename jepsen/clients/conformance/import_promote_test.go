//go:build integration && kafka

package conformance

import (
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
)

// An obstacle in one topic keeps the whole set read-only, and the copy continues after each refusal.
func TestImportPromotesOnlyAQuietCompleteCopy(t *testing.T) {
	t.Parallel()
	m := startMigration(t)
	quiet := trimmedTopic(m)
	topic, _ := copiedTopic(m)
	group := m.prefix + "readers"
	refused := func(reason string, flags ...string) {
		t.Helper()
		m.refuses(reason, append([]string{"promote"}, flags...)...)
		m.requireReadOnly(topic)
		m.requireReadOnly(quiet)
	}

	m.kafka.write(topic, 3)
	requireEqual(t, "the lag", m.status(0, topic).Lag, 3)
	refused("ends at 10 and the source at 13")
	copier := m.start("run")
	m.awaitCopy(topic)

	end := m.kafka.openTransaction(topic)
	refused("transaction")
	end(kgo.TryCommit)

	stopWriting := m.kafka.keepProducing(topic, 1)
	refused("producer", "--quiet-period", "3s")
	stopWriting()
	m.awaitCopy(topic)

	member, _ := m.kafka.joinGroup(group, topic)
	refused(group)
	member.Close()

	check(t, copier.Stop(timeout))
	m.kafka.commit(group, topic, 11)
	m.succeeds("promote")
	requireEqual(t, "the group's final offset", m.weir.committed(group, topic).At, 11)
	m.requireCopy(topic, quiet)
	m.requireWritable(topic)
	m.requireWritable(quiet)
	m.succeeds("promote")
	requireEqual(t, "the state", m.status(0, topic).State, "promoted")
}

func TestImportReportsStrayWrites(t *testing.T) {
	t.Parallel()
	m := startMigration(t)
	topic, had := copiedTopic(m)
	copier := m.start("run", "--json")
	m.succeeds("promote")
	m.kafka.write(topic, 2)
	waitFor(t, "the copier's report", func() bool { return strings.Contains(copier.Output.All(), `"stray_offsets":2`) })
	requireEqual(t, "the number of stray offsets", m.status(1, topic).StrayOffsets, 2)
	m.requireImported(topic, had)
}

func TestImportPromotesByForceWithoutTheSource(t *testing.T) {
	t.Parallel()
	m := startMigration(t)
	topic, _ := copiedTopic(m)
	m.sourceFlags = []string{"--source", freeAddr(t)}
	m.refuses("source", "promote")
	m.requireReadOnly(topic)
	stdout, stderr := m.exits(0, "promote", "--force")
	requireMatch(t, stdout+stderr, "transaction") // the warning that one may be torn
	m.requireCopy(topic)
	m.requireWritable(topic)
}
