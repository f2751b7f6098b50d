//go:build integration && kafka

package conformance

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
)

// quickTakeover lets a new worker replace a killed one in seconds instead of minutes.
const quickTakeover = `
scheduled.rebalance.max.delay.ms=0
consumer.session.timeout.ms=10000
`

// TestIcebergRecipe writes committed and aborted events while nodes are killed and partitions move. It then kills the
// worker, and reads the table with Iceberg's own reader.
func TestIcebergRecipe(t *testing.T) {
	c := startObjectWALCluster(t)
	rest := freeAddr(t)
	warehouse := t.TempDir()
	table := filepath.Join(warehouse, "shop", "events")
	page := readRecipe(t, "Iceberg tables", "weir:9092", c.servers(), "localhost:8083", rest,
		"/opt/plugins", icebergPlugin(t), "/var/lib/warehouse", warehouse)
	page.runCommands()
	settings := tempFile(t, "%s", page.block("properties")+quickTakeover)
	startWorker := func() {
		c.launch(jvm(t, smallJVM, "connect", "warn", "org.apache.kafka.connect.cli.ConnectDistributed", settings))
	}
	startWorker()
	var sink map[string]string
	check(t, json.Unmarshal([]byte(page.block("json")), &sink))
	sink["iceberg.kafka.session.timeout.ms"] = "10000"
	// Each task draws a new transactional id, so a killed one's open transaction blocks its successor until it times out.
	sink["iceberg.kafka.transaction.timeout.ms"] = "20000"
	putConnector(c, rest, sink)

	event := func(id int) *kgo.Record {
		return &kgo.Record{Topic: "events", Key: fmt.Append(nil, id), Value: fmt.Appendf(nil, `{"id":%d,"item":"tea"}`, id)}
	}
	producer := newClient(t, c.servers(), kgo.TransactionalID("shop"))
	check(t, transact(c.ctx, producer, kgo.TryAbort, event(-1), event(-2)))
	last := c.underFaults(func(i int) { c.send(c.client, event(i)) }, func() int { return committedRows(t, table) })
	startWorker()
	check(t, transact(c.ctx, producer, kgo.TryAbort, event(-3), event(-4)))
	check(t, transact(c.ctx, producer, kgo.TryCommit, event(last)))
	c.await("the last row", func() bool { return committedRows(t, table) > last })

	var want []string
	for id := range last + 1 {
		want = append(want, fmt.Sprint(id, " tea"))
	}
	rows := outputOf(t, jvm(t, smallJVM, "iceberg", "off", "testdata/ReadTable.java", table))
	requireLines(t, "the table", linesOf(rows), want)
	t.Logf("the table has %d rows", len(want))
}

// icebergPlugin returns a plugin path that holds only the sink.
func icebergPlugin(t *testing.T) string {
	jars, err := filepath.Abs("../../../bin/iceberg")
	check(t, err)
	plugins := t.TempDir()
	check(t, os.Symlink(jars, filepath.Join(plugins, "iceberg")))
	return plugins
}

// committedRows returns the row count in a table's latest metadata, or 0 before its first commit.
func committedRows(t *testing.T, table string) int {
	versions, err := filepath.Glob(filepath.Join(table, "metadata", "v*.metadata.json"))
	check(t, err)
	if len(versions) == 0 {
		return 0
	}
	text, err := os.ReadFile(filepath.Join(table, "metadata", fmt.Sprintf("v%d.metadata.json", len(versions))))
	check(t, err)
	var latest struct {
		Snapshots []struct {
			Summary struct {
				Rows int `json:"total-records,string"`
			}
		}
	}
	check(t, json.Unmarshal(text, &latest))
	rows := 0
	for _, snapshot := range latest.Snapshots {
		rows = max(rows, snapshot.Summary.Rows)
	}
	return rows
}
