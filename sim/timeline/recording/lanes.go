package recording

import (
	"fmt"
	"math"
	"time"

	"github.com/weirmq/weir/sim/timeline"
)

// RecordsAt returns the names of the records from the offset first up to end.
type RecordsAt func(partition string, first, end int64) []string

// Draw adds the lanes of the partitions, of the nodes, and of the commits of uploads. The partitions' lanes are minor.
func (c *Cluster) Draw(chart *timeline.Chart, recordsAt RecordsAt) {
	for _, p := range c.partitions {
		lane := chart.Lane(timeline.Partitions, p.name)
		lane.IsMinor = true
		c.drawLeaders(lane, p, chart.Whole.To)
		for _, e := range p.events {
			lane.Add(timeline.Item{From: e.at, Style: timeline.Event, Text: e.text})
		}
		for _, s := range p.seals {
			text := fmt.Sprintf("leader epoch %d of %s is sealed, and the next leader will write from offset %d on",
				s.LeaderEpoch, p.name, s.End)
			lane.Add(timeline.Item{From: s.At, Style: timeline.Event, Text: text})
		}
		for _, s := range p.settlements {
			drawSettlement(chart, p.name, s, recordsAt)
		}
	}
	c.drawLives(chart)
	for _, e := range c.nodeEvents {
		chart.Lane(timeline.Nodes, e.node).Add(timeline.Item{From: e.at, Style: timeline.Event, Text: e.text})
	}
}

// drawLeaders ends a leader's period when its machine goes down, although the metadata learns that later.
func (c *Cluster) drawLeaders(lane *timeline.Lane, p *partition, end time.Duration) {
	var leaderless *timeline.Item
	closeLeaderless := func() {
		if leaderless != nil && leaderless.To > leaderless.From {
			length := timeline.Length(leaderless.To - leaderless.From)
			leaderless.Text = fmt.Sprintf("%s has no running leader for %s", p.name, length)
			lane.Add(*leaderless)
		}
		leaderless = nil
	}
	for i, t := range p.terms {
		until := end
		if i+1 < len(p.terms) {
			until = p.terms[i+1].at
		}
		if t.isDeleted {
			closeLeaderless()
			continue
		}
		ledUntil := t.at
		if t.node != "" {
			closeLeaderless()
			ledUntil = min(until, c.downAfter(t.node, t.at))
			text := fmt.Sprintf("%s becomes the leader of %s, in leader epoch %d", t.node, p.name, t.leaderEpoch)
			lane.Add(timeline.Item{From: t.at, To: ledUntil, Style: timeline.Leader, Label: t.node, Text: text})
		}
		if leaderless == nil {
			leaderless = &timeline.Item{From: ledUntil, Style: timeline.Leaderless}
		}
		leaderless.To = until
	}
	closeLeaderless()
}

// downAfter returns the first time, from a time on, at which a node is down.
func (c *Cluster) downAfter(node string, from time.Duration) time.Duration {
	isDown := false
	for _, l := range c.lives {
		switch {
		case l.node != node:
		case l.at <= from:
			isDown = !l.isUp
		case !isDown && !l.isUp:
			return l.at
		}
	}
	if isDown {
		return from
	}
	return math.MaxInt64
}

func drawSettlement(chart *timeline.Chart, partition string, s settlement, recordsAt RecordsAt) {
	item := timeline.Item{From: s.at, Style: timeline.Delete}
	offsets := timeline.Offsets(s.first, s.end)
	switch {
	case s.end == math.MaxInt64:
		item.Text = fmt.Sprintf("the metadata deletes %s with its topic", partition)
	case s.object == "":
		item.Text = fmt.Sprintf("the metadata drops %s of %s", offsets, partition)
		item.Records = recordsAt(partition, s.first, s.end)
	default:
		item.Style = timeline.Commit
		item.Text = fmt.Sprintf("the metadata commits object %s as the place of %s of %s", s.object, offsets, partition)
		item.Records = recordsAt(partition, s.first, s.end)
	}
	chart.Lane(timeline.Store, "commits to metadata").Add(item)
}

func (c *Cluster) drawLives(chart *timeline.Chart) {
	for _, l := range c.lives {
		lane := chart.Lane(timeline.Nodes, l.node)
		if !l.isUp {
			lane.Add(timeline.Item{From: l.at, Style: timeline.Death, Text: l.node + " goes down"})
			continue
		}
		// A supervisor can start a machine in the instant of its death.
		until := min(chart.Whole.To, c.downAfter(l.node, l.at+1))
		lane.Add(timeline.Item{From: l.at, To: until, Style: timeline.Running, Text: l.node + " runs"})
		lane.Add(timeline.Item{From: l.at, Style: timeline.Event, Text: l.node + " starts"})
	}
}

// WALLane returns the lane of a node's WAL.
func WALLane(chart *timeline.Chart, node string) *timeline.Lane {
	return chart.Lane(timeline.Nodes, node+" WAL")
}

// DrawPending shows how many records of a node's WAL are pending upload, given the changes of that number.
func DrawPending(wal *timeline.Lane, changes []timeline.Point) {
	wal.Level = &timeline.Level{Style: timeline.Pending, Unit: "records pending upload", Points: timeline.Sum(changes)}
}
