package kafkaops

import (
	"context"
	"errors"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirmq/weir/internal/lag"
)

// partition names a partition of a topic.
type partition struct {
	topic string
	index int32
}

// TotalLag returns the sum over all partitions, or -1 if the lag of one is unknown: a partial sum would look like
// consumers catching up.
func (g *Group) TotalLag() (total int64) {
	for _, o := range g.Offsets {
		if o.Lag < 0 {
			return -1
		}
		total += o.Lag
	}
	return total
}

// measureLag sets Offsets from the commits of a group that has its Members.
func (g *Group) measureLag(ctx context.Context, client *kgo.Client) error {
	adm := kadm.NewClient(client)
	commits, err := adm.FetchOffsets(ctx, g.Name)
	if err != nil {
		return err
	}
	commits.KeepFunc(func(c kadm.OffsetResponse) bool { return c.At >= 0 })
	partitions, owners := kadm.TopicsSet{}, map[partition]string{}
	commits.Each(func(c kadm.OffsetResponse) { partitions.Add(c.Topic, c.Partition) })
	for _, m := range g.Members {
		m.Assignment.Each(func(topic string, p int32) {
			partitions.Add(topic, p)
			owners[partition{topic, p}] = m.ID
		})
	}
	if len(partitions) == 0 {
		return nil // the requests below would list every topic
	}
	starts, err := adm.ListStartOffsets(ctx, partitions.Topics()...)
	if isTotalFailure(err) {
		return err
	}
	ends, err := adm.ListEndOffsets(ctx, partitions.Topics()...)
	if isTotalFailure(err) {
		return err
	}
	ends.Each(func(end kadm.ListedOffset) {
		if end.Partition >= 0 { // -1 stands for a topic that does not exist
			partitions.Add(end.Topic, end.Partition)
		}
	})
	gaps := fetchGaps(ctx, client, ends)
	for _, t := range partitions.Sorted() {
		for _, p := range t.Partitions {
			id := partition{t.Topic, p}
			row := Lag{t.Topic, p, lag.NoCommit, -1, -1, owners[id]}
			if c, ok := commits.Lookup(t.Topic, p); ok {
				row.Committed = c.At
			}
			start, hasStart := starts.Lookup(t.Topic, p)
			if end, ok := ends.Lookup(t.Topic, p); ok && end.Err == nil && hasStart && start.Err == nil {
				row.HighWatermark = end.Offset
				row.Lag = lag.Of(start.Offset, end.Offset, row.Committed, gaps[id].count)
			}
			g.Offsets = append(g.Offsets, row)
		}
	}
	return nil
}

// isTotalFailure is false if only some leaders have not responded, whose partitions then have an unknown lag.
func isTotalFailure(err error) bool {
	_, partial := errors.AsType[*kadm.ShardErrors](err)
	return err != nil && !partial
}
