//go:build integration && fixtures

package main

import (
	"io"
	"net/http"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/broker/importwire"
)

// awaitMetric waits until a line of every node's metrics begins with a pattern.
func (d *deployment) awaitMetric(pattern string) {
	for _, n := range d.Nodes() {
		require.EventuallyWithT(d.t, func(t *assert.CollectT) {
			resp, err := http.Get("http://" + n.HTTP + "/metrics")
			require.NoError(t, err)
			defer func() { require.NoError(t, resp.Body.Close()) }()
			page, err := io.ReadAll(resp.Body)
			require.NoError(t, err)
			assert.Regexp(t, "(?m)^"+pattern, string(page))
		}, time.Minute, time.Second)
	}
}

// writeIdle takes dormant partitions through a stop and a crash, which drop their unused ranges in different ways.
func (d *deployment) writeIdle(released string) {
	c := d.client()
	c.createTopic(idleTopic, idlePartitions)
	c.produceIdle(0)
	c.Close()
	d.roll(released)
	require.NoError(d.t, d.Kill(1))
	d.roll(released)
	d.awaitMetric("weir_partitions_dormant [1-9]")
}

func (c eventsClient) writeEarlyImports() {
	for _, topic := range []string{copyingTopic, promotedTopic} {
		c.alterImport(importwire.Create, importwire.Change{Name: topic, Source: importSource, Starts: []int64{importStart}})
		c.copySpan(topic, importStart)
	}
	c.copyOffset(importStart + importSpan)
}

func (c eventsClient) writeLateImports() {
	c.copySpan(copyingTopic, importStart+importSpan)
	c.copySpan(promotedTopic, importStart+importSpan)
	c.copyOffset(importEnd)
	c.alterImport(importwire.Record, importwire.Change{Name: copyingTopic, Note: new("of the copier")})
	ends := []int64{importEnd}
	c.alterImport(importwire.Promote, importwire.Change{Name: promotedTopic, Ends: ends, Holds: ends})
}
