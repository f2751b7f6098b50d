//go:build integration && kafka

package conformance

import (
	"bytes"
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// workerSettings leave the replication factors of Connect's topics at their default of 3.
const workerSettings = `bootstrap.servers=%s
listeners=http://%s
group.id=connect
config.storage.topic=connect-configs
offset.storage.topic=connect-offsets
offset.storage.partitions=3
status.storage.topic=connect-status
key.converter=org.apache.kafka.connect.storage.StringConverter
value.converter=org.apache.kafka.connect.storage.StringConverter
exactly.once.source.support=enabled
offset.flush.interval.ms=500
scheduled.rebalance.max.delay.ms=0
session.timeout.ms=6000
heartbeat.interval.ms=1000
plugin.discovery=service_load
`

// TestConnectUnderFaults copies a growing file into a topic exactly once, and from there into another file at least
// once. A second worker process then continues from the configuration and the offsets in Connect's compacted topics.
func TestConnectUnderFaults(t *testing.T) {
	c, rest := startFaultyCluster(t), freeAddr(t)
	in, out, settings := tempFile(t, ""), tempFile(t, ""), tempFile(t, workerSettings, c.servers(), rest)
	startWorker := func() {
		c.launch(jvm(t, smallJVM, "connect", "warn", "org.apache.kafka.connect.cli.ConnectDistributed", settings))
	}
	startWorker()
	createTopic(t, c.client, "lines", 1, nil)
	putConnector(c, rest, map[string]string{"name": "source", "connector.class": "FileStreamSource",
		"file": in, "topic": "lines", "exactly.once.support": "required"})
	putConnector(c, rest, map[string]string{"name": "sink", "connector.class": "FileStreamSink",
		"file": out, "topics": "lines", "consumer.override.isolation.level": "read_committed"})

	input, err := os.OpenFile(in, os.O_APPEND|os.O_WRONLY, 0)
	check(t, err)
	defer func() { check(t, input.Close()) }()
	feed := func(i int) {
		if _, err := fmt.Fprintln(input, i); err != nil {
			t.Error(err)
		}
	}
	last := c.underFaults(feed, func() int { return copiedLines(t, out) })
	startWorker()
	feed(last)
	records := c.follow("lines")
	c.await("the last line", func() bool { return copiedLines(t, out) > last && len(records()) > last })
	for i, r := range records() {
		if string(r.Value) != strconv.Itoa(i) {
			t.Fatalf("record %d at offset %d is line %s", i, r.Offset, r.Value)
		}
	}
	t.Logf("copied %d lines", last+1)
}

// putConnector retries until the worker is up and accepts the connector.
func putConnector(c *faultyCluster, rest string, config map[string]string) {
	body, err := json.Marshal(config)
	check(c.t, err)
	c.await("connector "+config["name"], func() bool {
		url := "http://" + rest + "/connectors/" + config["name"] + "/config"
		req, err := http.NewRequestWithContext(c.ctx, http.MethodPut, url, bytes.NewReader(body))
		check(c.t, err)
		req.Header.Set("Content-Type", "application/json")
		resp, err := http.DefaultClient.Do(req)
		if err != nil {
			return false
		}
		check(c.t, resp.Body.Close())
		return slices.Contains([]int{http.StatusOK, http.StatusCreated}, resp.StatusCode)
	})
}

// copiedLines returns how many distinct lines the sink has written. It may repeat lines, but not skip one.
func copiedLines(t *testing.T, path string) (next int) {
	text, err := os.ReadFile(path)
	check(t, err)
	for line := range strings.Lines(string(text[:bytes.LastIndexByte(text, '\n')+1])) {
		n, err := strconv.Atoi(strings.TrimSpace(line))
		if err != nil || n > next {
			t.Fatalf("the sink wrote %q before line %d", line, next)
		}
		next = max(next, n+1)
	}
	return next
}
