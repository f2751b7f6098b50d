package admin

import (
	"regexp"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirmq/weir/broker/node"
	"github.com/weirmq/weir/cmd/weir/internal/clitest"
)

func TestGroupDescribeShowsAConsumerProtocolGroup(t *testing.T) {
	n := clitest.StartNode(t, func(*node.Config) {})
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

func TestGroupCommandsHandleAShareGroup(t *testing.T) {
	t.Parallel()
	_, addr := startCLI(t)
	c := newCLI(t, "-b", addr)
	c.Write("1\n2\n3\n", "produce", "t")
	member, err := kgo.NewClient(kgo.SeedBrokers(addr), kgo.ShareGroup("jobs"), kgo.ConsumeTopics("t"))
	require.NoError(t, err)
	defer member.Close()
	assigned := regexp.MustCompile(`^share group jobs  state Stable  members 1\n.*\nt +0 +3 +3 +0 +[\w-]{8}`)
	require.Eventually(t, func() bool {
		out, _ := c.Try("", "group", "describe", "jobs")
		return assigned.MatchString(out)
	}, time.Minute, 50*time.Millisecond)
	c.Fails("group reset jobs --to start", "the group has members")
	member.Close()

	require.JSONEq(t, `[{"topic":"t","partition":0,"previous":3,"offset":1}]`, c.Run("group reset jobs --to 1 --json"))
	require.JSONEq(t, `{"name":"jobs","state":"Empty","protocol":"share","members":0,"offsets":
		[{"topic":"t","partition":0,"committed":1,"highWatermark":3,"lag":2,"member":""}]}`,
		c.Run("group describe jobs --json"))
	c.Run("group delete jobs")
	c.Fails("group describe jobs", "describe group jobs")
}
