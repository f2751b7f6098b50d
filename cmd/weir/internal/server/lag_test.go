package server

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirmq/weir/broker/console"
	"github.com/weirmq/weir/broker/kafkaops"
	"github.com/weirmq/weir/broker/node"
	"github.com/weirmq/weir/cmd/weir/internal/clitest"
)

func offsetsOfEvents(offsets ...int64) (all kadm.Offsets) {
	for partition, offset := range offsets {
		all.AddOffset("events", int32(partition), offset, -1)
	}
	return all
}

// kafkaops.DescribeGroup serves both weir group describe and the console of a user who is logged in.
func TestEveryViewShowsTheSameLag(t *testing.T) {
	n, addr := startMeteredNode(t, func(cfg *node.Config) { cfg.GroupInitialDelay = 0 })
	seeds := []string{n.Advertised()}
	client := clitest.NewClient(t, seeds, kgo.RecordPartitioner(kgo.ManualPartitioner()))
	admin := kadm.NewClient(client)
	_, err := admin.CreateTopic(t.Context(), 3, -1, nil, "events")
	require.NoError(t, err)
	var records []*kgo.Record
	for i := range int32(300) {
		records = append(records, &kgo.Record{Topic: "events", Partition: i % 3})
	}
	require.NoError(t, client.ProduceSync(t.Context(), records...).FirstErr())
	require.NoError(t, admin.CommitAllOffsets(t.Context(), "one-partition", offsetsOfEvents(100)))
	require.NoError(t, admin.CommitAllOffsets(t.Context(), "overtaken", offsetsOfEvents(10, 10, 10)))
	_, err = admin.AlterShareGroupOffsets(t.Context(), "share", offsetsOfEvents(10, 10, 10))
	require.NoError(t, err)
	silent := []kgo.Opt{kgo.ConsumeTopics("events"), kgo.DisableAutoCommit()}
	clitest.NewClient(t, seeds, append(silent, kgo.ConsumerGroup("classic"))...)
	clitest.NewClient(t, seeds, append(silent, kgo.ConsumerGroup("consumer"), kgo.ServerSideBalancer())...)
	_, err = admin.DeleteRecords(t.Context(), offsetsOfEvents(90, 100)) // 10, 0 and 100 records remain
	require.NoError(t, err)

	require.EventuallyWithT(t, func(c *assert.CollectT) {
		_, scrape := clitest.HTTPText(c, "http://"+addr+"/metrics")
		for name, want := range map[string]int64{
			"one-partition": 100, "overtaken": 100, "share": 100, "classic": 110, "consumer": 110,
		} {
			require.Regexp(c, fmt.Sprintf(`\nweir_group_lag\{group=%q.*\} %d\n`, name, want), scrape)
			g, err := kafkaops.DescribeGroup(t.Context(), client, name)
			require.NoError(c, err)
			require.Equal(c, want, g.TotalLag(), name)
			rows := clitest.GetConsole[console.Page[console.GroupRow]](c, addr, "groups?group="+name).Rows
			require.Len(c, rows, 1)
			require.NotNil(c, rows[0].Lag, name)
			require.Equal(c, want, *rows[0].Lag, name)
		}
		require.Regexp(c, `\nweir_group_progress\{group="overtaken".*\} 30\n`, scrape)
		require.Regexp(c, `\nweir_group_assigned\{group="overtaken".*\} 0\n`, scrape)
		require.Regexp(c, `\nweir_group_assigned\{group="classic".*\} 1\n`, scrape)
	}, time.Minute, 200*time.Millisecond)
}
