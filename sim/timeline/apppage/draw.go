package apppage

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/weirmq/weir/sim/timeline"
	"github.com/weirmq/weir/sim/timeline/recording"
)

// Append is a rise of a partition's high watermark: the offsets from First up to End are durable in a node's WAL.
type Append struct {
	At              time.Duration
	Node, Partition string
	First, End      int64
}

// Draw returns the page of a failed run so far: its chart, and what that tells about the records. Explain completes it.
func Draw(clock string, tap *Tap, cluster *recording.Cluster, appends []Append) *timeline.Page {
	tap.mu.Lock()
	defer tap.mu.Unlock()
	chart := &timeline.Chart{Clock: clock, Whole: timeline.Period{To: tap.now()}}
	traffic := tap.draw(chart)
	cluster.Draw(chart, traffic.records.recordsAt)
	drawAppends(chart, cluster, appends, traffic.records)
	for _, lane := range chart.Lanes {
		lane.IsMinor = lane.Group == timeline.Partitions && strings.HasPrefix(lane.Name, "__")
	}

	page := &timeline.Page{Chart: chart, Failure: &timeline.Failure{}}
	if name, finding := traffic.records.firstDuplicate(); name != "" {
		chart.Record = name
		page.Failure.Findings = []string{finding}
	}
	page.Limits = []string{"A record is named by the beginning of its value. Records with the same topic, key and value " +
		"count as one."}
	if traffic.hasOpaque {
		page.Limits = append(page.Limits, "Only Kafka's protocol is decoded. Of other traffic, the chart has the times and "+
			"sizes, and it names those records by their offsets.")
	}
	if tap.hasDropped {
		page.Limits = append(page.Limits, fmt.Sprintf("The requests before %s are left out, because only the last %d MiB "+
			"of traffic are kept.", timeline.Seconds(tap.exchanges[0].sent), keptBytes>>20))
	}
	return page
}

func drawAppends(chart *timeline.Chart, cluster *recording.Cluster, appends []Append, records *catalog) {
	pending := map[string][]timeline.Point{} // by node
	for _, a := range appends {
		// An append is noticed a little late, but it cannot have come after its acknowledgement.
		if acked, ok := records.ackedAt[place{a.Partition, a.First}]; ok {
			a.At = min(a.At, acked-1)
		}
		names := records.recordsAt(a.Partition, a.First, a.End)
		text := fmt.Sprintf("%s makes %s durable in its WAL, at %s of %s", a.Node, timeline.RecordList(names),
			timeline.Offsets(a.First, a.End), a.Partition)
		recording.WALLane(chart, a.Node).Add(timeline.Item{From: a.At, Style: timeline.Write, Text: text, Records: names})
		pending[a.Node] = append(pending[a.Node], timeline.Point{At: a.At, Value: a.End - a.First})
		if until, ok := cluster.SettledAt(a.Partition, a.End-1, a.At); ok {
			pending[a.Node] = append(pending[a.Node], timeline.Point{At: until, Value: a.First - a.End})
		}
	}
	for _, node := range slices.Sorted(maps.Keys(pending)) {
		recording.DrawPending(recording.WALLane(chart, node), pending[node])
	}
}
