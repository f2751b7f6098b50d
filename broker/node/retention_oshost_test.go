package node_test

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

func TestKadmDeletesRecordsAndChangesRetention(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	cl, err := kgo.NewClient(kgo.SeedBrokers(realCrowd(t)[2].Advertised()), kgo.ProducerLinger(0),
		kgo.MetadataMinAge(20*time.Millisecond))
	require.NoError(t, err)
	defer cl.Close()
	adm := kadm.NewClient(cl)
	_, err = adm.CreateTopic(ctx, 1, -1, map[string]*string{"segment.bytes": kadm.StringPtr("52428800")}, testTopic)
	require.NoError(t, err)
	for _, days := range []int{-4, -3, -2, 0} {
		record := &kgo.Record{Topic: testTopic, Timestamp: time.Now().AddDate(0, 0, days)}
		require.NoError(t, cl.ProduceSync(ctx, record).FirstErr())
	}

	deleted, err := adm.DeleteRecords(ctx, kadm.Offsets{testTopic: {0: {Topic: testTopic, At: 1}}})
	require.NoError(t, err)
	require.NoError(t, deleted.Error())
	require.EqualValues(t, 1, deleted[testTopic][0].LowWatermark)

	altered, err := adm.AlterTopicConfigsState(ctx,
		[]kadm.AlterConfig{{Name: "segment.ms", Value: kadm.StringPtr("1000")}}, testTopic)
	require.NoError(t, err)
	require.NoError(t, altered[0].Err)
	altered, err = adm.AlterTopicConfigs(ctx,
		[]kadm.AlterConfig{{Name: "retention.ms", Value: kadm.StringPtr("86400000")}}, testTopic)
	require.NoError(t, err)
	require.NoError(t, altered[0].Err)
	require.Eventually(t, func() bool {
		starts, err := adm.ListStartOffsets(ctx, testTopic)
		return err == nil && starts[testTopic][0].Offset == 3
	}, time.Minute, 20*time.Millisecond)

	described, err := adm.DescribeTopicConfigs(ctx, testTopic)
	require.NoError(t, err)
	values := map[string]string{}
	for _, c := range described[0].Configs {
		values[c.Key] = c.MaybeValue()
	}
	require.Subset(t, values,
		map[string]string{"segment.bytes": "1073741824", "segment.ms": "1000", "retention.ms": "86400000"})

	cl.AddConsumeTopics(testTopic)
	fetches := cl.PollFetches(ctx)
	require.NoError(t, fetches.Err())
	require.EqualValues(t, 3, fetches.Records()[0].Offset)
}
