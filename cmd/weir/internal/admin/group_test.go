package admin

import (
	"encoding/json"
	"fmt"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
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
	require.Contains(t, out, "group g  state Stable  protocol uniform  members 1  lag 2\n")
	require.Regexp(t, `\nt +0 +1 +3 +2 +\Q`+member+`\E +127\.0\.0\.1 +\w+s\n`, out)
}

func TestGroupCommandsHandleAShareGroup(t *testing.T) {
	t.Parallel()
	_, addr := startCLI(t)
	c := newCLI(t, "-b", addr)
	c.Write("1\n2\n3\n", "produce", "t")
	member, err := kgo.NewClient(kgo.SeedBrokers(addr), kgo.ShareGroup("jobs"), kgo.ConsumeTopics("t"))
	require.NoError(t, err)
	defer member.Close()
	assigned := regexp.MustCompile(`^share group jobs  state Stable  members 1  lag 0\n.*\nt +0 +3 +3 +0 +[\w-]{8}`)
	require.Eventually(t, func() bool {
		out, _ := c.Try("", "group", "describe", "jobs")
		return assigned.MatchString(out)
	}, time.Minute, 50*time.Millisecond)
	c.Fails("group reset jobs --to start", "the group has members")
	member.Close()

	require.JSONEq(t, `[{"topic":"t","partition":0,"previous":3,"offset":1}]`, c.Run("group reset jobs --to 1 --json"))
	require.JSONEq(t, `{"name":"jobs","state":"Empty","protocol":"share","members":0,"lag":2,"offsets":
		[{"topic":"t","partition":0,"committed":1,"highWatermark":3,"lag":2,"member":"","oldestUnread":"TIME"}]}`,
		withoutTimes(c.Run("group describe jobs --json")))
	require.Regexp(t, `\njobs +Empty +share +2\n`, c.Run("group list"))
	c.Run("group delete jobs")
	c.Fails("group describe jobs", "describe group jobs")
}

func withoutTimes(text string) string {
	return regexp.MustCompile(`\d{4}-\d\d-\d\dT[\d:.]+Z`).ReplaceAllString(text, "TIME")
}

func TestGroupDescribeShowsTheOldestUnreadRecord(t *testing.T) {
	s := startTenantServer(t)
	s.admin.Run("topic create t")
	first := time.Date(2026, 1, 8, 21, 20, 0, 0, time.UTC)
	var records []*kgo.Record
	for minute := range 3 {
		records = append(records, &kgo.Record{Topic: "t", Timestamp: first.Add(time.Duration(minute) * time.Minute)})
	}
	require.NoError(t, s.client("admin").ProduceSync(s.context(), records...).FirstErr())
	_, notes := s.run("admin", "group", "reset", "g", "--topic", "t", "--create", "--to", "2026-01-08 21:21")
	require.Contains(t, notes, "those of 2026-01-08 21:21:00 UTC")
	require.Contains(t, s.admin.Run("group describe g --json"), `"oldestUnread": "2026-01-08T21:21:00Z"`)

	s.admin.Write(tenantTestPassword, "user", "set", "viewer")
	s.admin.Run("acl create --principal viewer --operation describe --topic t --group g")
	require.Regexp(t, `\nt +0 +1 +3 +2 +- +- +-\n`, s.as("viewer").Run("group describe g"), "the time needs Read")
}

func TestGroupListShowsTheLagThatAUserMaySee(t *testing.T) {
	s := startTenantServer(t)
	const groups = 150 // several requests
	s.admin.Write(strings.Repeat("x\n", groups), "produce", "t")
	adm := kadm.NewClient(s.client("admin"))
	for i := range groups {
		var offsets kadm.Offsets
		offsets.AddOffset("t", 0, int64(i), -1)
		require.NoError(t, adm.CommitAllOffsets(s.context(), fmt.Sprintf("g%03d", i), offsets))
	}
	s.admin.Write(tenantTestPassword, "user", "set", "viewer")
	s.admin.Run("acl create --principal viewer --operation describe --cluster --topic t")
	s.admin.Run("acl create --principal viewer --operation describe --group g0 --prefixed")
	for _, c := range []struct {
		user, note string
		known      int
	}{
		{"admin", "^$", groups},
		{"viewer", "the lag of 50 groups is unknown: GROUP_AUTHORIZATION_FAILED", 100},
	} {
		out, notes := s.run(c.user, "group", "list", "--json")
		require.Regexp(t, c.note, notes)
		var rows []groupRow
		require.NoError(t, json.Unmarshal([]byte(out), &rows))
		require.Len(t, rows, groups)
		for i, row := range rows {
			want := int64(groups - i)
			if i >= c.known {
				want = -1
			}
			require.Equal(t, want, row.Lag, "%s sees %s", c.user, row.Name)
		}
	}
}
