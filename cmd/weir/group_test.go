package main

import (
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirmq/weir/node"
)

func TestGroupDescribeShowsAConsumerProtocolGroup(t *testing.T) {
	n, _ := startMeteredNode(t, func(*node.Config) {})
	seed := kgo.SeedBrokers(n.Advertised())
	producer, err := kgo.NewClient(seed, kgo.DefaultProduceTopic("t"), kgo.AllowAutoTopicCreation())
	require.NoError(t, err)
	defer producer.Close()
	require.NoError(t, producer.ProduceSync(t.Context(), &kgo.Record{}, &kgo.Record{}, &kgo.Record{}).FirstErr())
	consumer, err := kgo.NewClient(seed, kgo.ConsumerGroup("g"), kgo.ConsumeTopics("t"), kgo.ServerSideBalancer(),
		kgo.DisableAutoCommit())
	require.NoError(t, err)
	defer consumer.Close()
	require.NoError(t, consumer.CommitRecords(t.Context(), consumer.PollRecords(t.Context(), 1).Records()...))
	member, _ := consumer.GroupMetadata()

	out, err := runWeir("group", "describe", "g", "--broker", n.Advertised())
	require.NoError(t, err)
	require.Contains(t, out, "group g  state Stable  protocol uniform  members 1")
	require.Regexp(t, `\nt +0 +1 +3 +2 +\Q`+member+`\E\n`, out)
}
