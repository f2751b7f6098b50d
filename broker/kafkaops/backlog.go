package kafkaops

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// backlogWait bounds OldestUnread, whose reads may each go to the object store.
const backlogWait = 3 * time.Second

// OldestUnread returns for each of g.Offsets the timestamp of the first record that the group has yet to commit. That
// is the zero time without a lag, if the user may not read the topic, or if the record does not arrive soon. The
// partitions with the largest lag are read first.
func (g *Group) OldestUnread(ctx context.Context, client *kgo.Client) []time.Time {
	times := make([]time.Time, len(g.Offsets))
	var behind []int
	var topics kadm.TopicsSet
	for i, o := range g.Offsets {
		if o.Lag > 0 {
			behind = append(behind, i)
			topics.Add(o.Topic, o.Partition)
		}
	}
	if len(behind) == 0 {
		return times
	}
	slices.SortStableFunc(behind, func(a, b int) int { return cmp.Compare(g.Offsets[b].Lag, g.Offsets[a].Lag) })
	ctx, cancel := context.WithTimeout(ctx, backlogWait)
	defer cancel()
	adm := kadm.NewClient(client)
	details, _ := adm.ListTopics(ctx, topics.Topics()...) // what these two lack stays unknown
	starts, _ := adm.ListStartOffsets(ctx, topics.Topics()...)
	inParallel(len(behind), func(i int) {
		o := g.Offsets[behind[i]]
		start, listed := starts.Lookup(o.Topic, o.Partition)
		if listed && start.Err == nil {
			times[behind[i]] = timestampAt(ctx, client, details[o.Topic], o.Partition, max(o.Committed, start.Offset))
		}
	})
	return times
}

// timestampAt reads one batch, and returns the timestamp of its first record at or after offset, or the zero time.
func timestampAt(ctx context.Context, client *kgo.Client, t kadm.TopicDetail, index int32, offset int64) time.Time {
	detail, exists := t.Partitions[index]
	if !exists || detail.Leader < 0 {
		return time.Time{}
	}
	p := kmsg.NewFetchRequestTopicPartition()
	p.Partition = index
	p.FetchOffset = offset
	p.PartitionMaxBytes = 1 // a broker always sends the first batch
	req := kmsg.NewPtrFetchRequest()
	req.MinBytes = 1
	req.MaxWaitMillis = int32(backlogWait.Milliseconds())
	req.Topics = []kmsg.FetchRequestTopic{{Topic: t.Topic, TopicID: t.ID}}
	req.Topics[0].Partitions = append(req.Topics[0].Partitions, p)
	resp, err := req.RequestWith(ctx, client.Broker(int(detail.Leader)))
	if err != nil || len(resp.Topics) != 1 || len(resp.Topics[0].Partitions) != 1 {
		return time.Time{}
	}
	options := kgo.ProcessFetchPartitionOpts{KeepControlRecords: true, Offset: offset, Topic: t.Topic, Partition: index}
	fetched, _ := kgo.ProcessFetchPartition(options, &resp.Topics[0].Partitions[0], kgo.DefaultDecompressor(), nil)
	if len(fetched.Records) == 0 || fetched.Records[0].Timestamp.UnixMilli() <= 0 {
		return time.Time{}
	}
	return fetched.Records[0].Timestamp
}
