package kafkaops

import (
	"cmp"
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

// TotalLags returns the TotalLag of each group, and the first reason why a group could not be described. Of RocketMQ's
// gRPC groups it knows only those in grpcGroups.
func TotalLags(ctx context.Context, client *kgo.Client, names []string, grpcGroups map[string]bool) ([]int64, error) {
	lags := make([]int64, len(names))
	var reason error
	for i, d := range describeGroups(ctx, client, names, func(name string) bool { return grpcGroups[name] }) {
		lags[i] = -1
		reason = cmp.Or(reason, d.Err)
		if d.Err == nil {
			lags[i] = d.Group.TotalLag()
		}
	}
	return lags, reason
}

// progress is what a group has committed, and what its members read.
type progress struct {
	*Described
	commits    kadm.OffsetResponses
	partitions kadm.TopicsSet
	owners     map[partition]string
}

func progressOf(d *Described, commits kadm.OffsetResponses) progress {
	p := progress{d, commits, kadm.TopicsSet{}, map[partition]string{}}
	commits.KeepFunc(func(c kadm.OffsetResponse) bool { return c.At >= 0 })
	commits.Each(func(c kadm.OffsetResponse) { p.partitions.Add(c.Topic, c.Partition) })
	for _, m := range d.Group.Members {
		m.Assignment.Each(func(topic string, index int32) {
			p.partitions.Add(topic, index)
			p.owners[partition{topic, index}] = m.ID
		})
	}
	return p
}

// fetchProgress returns the progress of the groups that commit offsets, or sets their Err.
func fetchProgress(ctx context.Context, client *kgo.Client, groups []Described) (list []progress) {
	var committing []*Described
	var names []string
	for i, d := range groups {
		if d.Err == nil && d.Group.Type != TypeShare && d.Group.State != stateDead {
			committing = append(committing, &groups[i])
			names = append(names, d.Group.Name)
		}
	}
	fetched := kadm.NewClient(client).FetchManyOffsets(ctx, names...)
	for _, d := range committing {
		d.Err = fetched[d.Group.Name].Err
		if d.Err == nil {
			list = append(list, progressOf(d, fetched[d.Group.Name].Fetched))
		}
	}
	return list
}

// compareWithLogs sets Offsets or Err of each group.
func compareWithLogs(ctx context.Context, client *kgo.Client, list []progress) {
	all := kadm.TopicsSet{}
	for _, p := range list {
		all.Merge(p.partitions)
	}
	if len(all) == 0 {
		return // the requests would list every topic
	}
	logs, err := listLogs(ctx, client, all.Topics())
	if isDenial(err) && len(list) > 1 { // one topic that the user may not describe must not hide the other groups
		compareWithLogs(ctx, client, list[:len(list)/2])
		compareWithLogs(ctx, client, list[len(list)/2:])
		return
	}
	for _, p := range list {
		p.Err = err
		if err == nil {
			p.Group.Offsets = logs.lagsOf(p)
		}
	}
}

// logBounds has the offsets of some topics.
type logBounds struct {
	starts, ends kadm.ListedOffsets
	gaps         map[partition]gapList
}

func listLogs(ctx context.Context, client *kgo.Client, topics []string) (logBounds, error) {
	adm := kadm.NewClient(client)
	starts, err := adm.ListStartOffsets(ctx, topics...)
	if isTotalFailure(err) {
		return logBounds{}, err
	}
	ends, err := adm.ListEndOffsets(ctx, topics...)
	if isTotalFailure(err) {
		return logBounds{}, err
	}
	return logBounds{starts, ends, fetchGaps(ctx, client, ends)}, nil
}

// lagsOf returns a row for every partition of a group's topics.
func (l logBounds) lagsOf(p progress) (rows []Lag) {
	for _, topic := range p.partitions.Topics() {
		for index := range l.ends[topic] {
			if index >= 0 { // -1 stands for a topic that does not exist
				p.partitions.Add(topic, index)
			}
		}
	}
	for _, t := range p.partitions.Sorted() {
		for _, index := range t.Partitions {
			id := partition{t.Topic, index}
			row := Lag{t.Topic, index, lag.NoCommit, -1, -1, p.owners[id]}
			if c, ok := p.commits.Lookup(t.Topic, index); ok {
				row.Committed = c.At
			}
			start, hasStart := l.starts.Lookup(t.Topic, index)
			if end, ok := l.ends.Lookup(t.Topic, index); ok && end.Err == nil && hasStart && start.Err == nil {
				row.HighWatermark = end.Offset
				row.Lag = lag.Of(start.Offset, end.Offset, row.Committed, l.gaps[id].count)
			}
			rows = append(rows, row)
		}
	}
	return rows
}

// isTotalFailure is false if only some leaders have not responded, whose partitions then have an unknown lag.
func isTotalFailure(err error) bool {
	_, partial := errors.AsType[*kadm.ShardErrors](err)
	return err != nil && !partial
}
