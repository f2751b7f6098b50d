package admin

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/plain"

	"github.com/weirmq/weir/broker/node"
	"github.com/weirmq/weir/cmd/weir/internal/clitest"
	"github.com/weirmq/weir/cmd/weir/internal/server"
)

const tenantTestPassword = "test-password"

// tenantServer is a server whose users all have the same password.
type tenantServer struct {
	t                  *testing.T
	addr, passwordFile string
	admin              clitest.CLI
}

func startTenantServer(t *testing.T, flags ...string) *tenantServer {
	t.Parallel()
	s := &tenantServer{t: t, passwordFile: filepath.Join(t.TempDir(), "password")}
	require.NoError(t, os.WriteFile(s.passwordFile, []byte(tenantTestPassword), 0o600))
	args := append([]string{
		"--listen", "127.0.0.1:0", "--acls", "--acl-super-users", "User:admin", "--sasl-mechanisms", "PLAIN",
		"--sasl-bootstrap-user", "admin", "--sasl-bootstrap-password-file", s.passwordFile,
	}, flags...)
	dir := t.TempDir()
	n := clitest.StartNode(t, func(cfg *node.Config) {
		cfg.GroupInitialDelay, cfg.UsageEvery = 0, 200*time.Millisecond
		require.NoError(t, server.ApplyClientSettings(clitest.Host(t, dir, dir), args, cfg))
	})
	s.addr = n.Advertised()
	s.admin = s.as("admin")
	return s
}

func (s *tenantServer) as(user string) clitest.CLI {
	return newCLI(s.t, "-b", s.addr, "--user", user, "--password-file", s.passwordFile, "--sasl-mechanism", "PLAIN")
}

// create makes a tenant and a user of the same name.
func (s *tenantServer) create(name, limits string) clitest.CLI {
	s.admin.Run("tenant create " + name + " " + limits)
	s.admin.Run("tenant add-user " + name + " " + name)
	s.admin.Write(tenantTestPassword, "user", "set", name)
	return s.as(name)
}

func (s *tenantServer) client(user string, opts ...kgo.Opt) *kgo.Client {
	client, err := kgo.NewClient(append(opts,
		kgo.SeedBrokers(s.addr), kgo.SASL(plain.Auth{User: user, Pass: tenantTestPassword}.AsMechanism()))...)
	require.NoError(s.t, err)
	s.t.Cleanup(client.Close)
	return client
}

func (s *tenantServer) context() context.Context {
	ctx, cancel := context.WithTimeout(s.t.Context(), time.Minute)
	s.t.Cleanup(cancel)
	return ctx
}

func TestTenantsWithTheSameNamesAreSeparate(t *testing.T) {
	s := startTenantServer(t)
	ctx := s.context()
	s.admin.Run("acl create --principal * --operation all --topic * --group *") // confinement comes first
	s.admin.Run("topic create orders")
	for _, name := range []string{"a", "a-b"} {
		user := s.create(name, "")
		user.Run("topic create orders")
		user.Fails("topic create orders", "topic orders already exists")
		user.Fails("user list", "CLUSTER_AUTHORIZATION_FAILED")
		user.Fails("tenant list", "log in as an operator")
		user.Fails("tenant alter "+name+" --max-groups 9", "log in as an operator")
		producer := s.client(name, kgo.TransactionalID("tx"))
		require.NoError(t, producer.BeginTransaction())
		require.NoError(t, producer.ProduceSync(ctx, &kgo.Record{Topic: "orders", Value: []byte(name)}).FirstErr())
		require.NoError(t, producer.EndTransaction(ctx, kgo.TryCommit))
	}
	for _, name := range []string{"a", "a-b"} {
		consumer := s.client(name, kgo.ConsumerGroup("g"), kgo.ConsumeRegex(), kgo.ConsumeTopics("^ord.*"))
		records := consumer.PollFetches(ctx).Records()
		require.Len(t, records, 1)
		require.Equal(t, []string{"orders", name}, []string{records[0].Topic, string(records[0].Value)})
		require.NoError(t, consumer.CommitRecords(ctx, records...))

		adm := kadm.NewClient(consumer)
		topics, err := adm.ListTopicsWithInternal(ctx)
		require.NoError(t, err)
		require.Equal(t, []string{"orders"}, topics.Names())
		groups, err := adm.DescribeGroups(ctx)
		require.NoError(t, err)
		require.Equal(t, []string{"g"}, groups.Names())
		require.Equal(t, []string{"orders"}, groups.AssignedPartitions().Topics())
		transactions, err := (&kmsg.ListTransactionsRequest{DurationFilterMillis: -1, TransactionalIDPattern: new("t.")}).
			RequestWith(ctx, consumer)
		require.NoError(t, err)
		require.Len(t, transactions.TransactionStates, 1)
		require.Equal(t, "tx", transactions.TransactionStates[0].TransactionalID)
		deleted, err := adm.DeleteOffsets(ctx, "g", kadm.TopicsSet{"orders": {0: {}}})
		require.NoError(t, err)
		require.ErrorIs(t, deleted["orders"][0], kerr.GroupSubscribedToTopic, "the coordinator knows the subscription")
	}
	groups, err := kadm.NewClient(s.client("admin")).DescribeGroups(ctx)
	require.NoError(t, err)
	require.Equal(t, []string{"ns.a-b.g", "ns.a.g"}, groups.Names())
	require.ElementsMatch(t, []string{"ns.a-b.orders", "ns.a.orders"}, groups.AssignedPartitions().Topics())
}

func TestATenantsPatternsAndTopicIDsStayInItsNamespace(t *testing.T) {
	s := startTenantServer(t)
	ctx := s.context()
	s.create("a", "").Run("topic create orders")
	s.create("b", "").Run("topic create orders")
	topics, err := kadm.NewClient(s.client("admin")).ListTopics(ctx)
	require.NoError(t, err)
	own, foreign, client := topics["ns.a.orders"].ID, topics["ns.b.orders"].ID, s.client("a")

	for i, pattern := range []string{"^orders$", ".*", "(^x)|(^o.*)", "ns.*"} {
		join := kmsg.NewPtrConsumerGroupHeartbeatRequest()
		join.Group, join.MemberID, join.RebalanceTimeoutMillis = fmt.Sprint("g", i), "m", 1000
		join.SubscribedTopicRegex, join.Topics = &pattern, []kmsg.ConsumerGroupHeartbeatRequestTopic{}
		joined, err := join.RequestWith(ctx, client)
		require.NoError(t, err)
		require.Zero(t, joined.ErrorCode)
		if pattern == "ns.*" {
			require.Empty(t, joined.Assignment.Topics)
			continue
		}
		require.Len(t, joined.Assignment.Topics, 1)
		require.EqualValues(t, own, joined.Assignment.Topics[0].TopicID)
		described, err := (&kmsg.ConsumerGroupDescribeRequest{Groups: []string{join.Group}}).RequestWith(ctx, client)
		require.NoError(t, err)
		require.Equal(t, pattern, *described.Groups[0].Members[0].SubscribedTopicRegex)
	}

	byID := &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{TopicID: foreign}}}
	described, err := byID.RequestWith(ctx, client)
	require.NoError(t, err)
	require.Equal(t, kerr.UnknownTopicID.Code, described.Topics[0].ErrorCode)
	deletion := &kmsg.DeleteTopicsRequest{Topics: []kmsg.DeleteTopicsRequestTopic{{TopicID: foreign}}}
	deleted, err := deletion.RequestWith(ctx, client)
	require.NoError(t, err)
	require.Equal(t, kerr.UnknownTopicID.Code, deleted.Topics[0].ErrorCode)
}

func TestTenantLimits(t *testing.T) {
	s := startTenantServer(t)
	ctx := s.context()
	user := s.create("a", "--max-partitions 3 --max-groups 1 --max-storage 1KiB")
	adm := kadm.NewClient(s.client("a"))
	created, err := adm.CreateTopics(ctx, 1, 1, nil, "t1", "t2", "t3", "t4", "t5", "t6", "t7", "t8")
	require.NoError(t, err)
	var topics []string
	for _, c := range created {
		if c.Err == nil {
			topics = append(topics, c.Topic)
		} else {
			require.Contains(t, c.ErrMessage, "tenant a is limited to 3 partitions")
		}
	}
	require.Len(t, topics, 3)
	grown, err := adm.CreatePartitions(ctx, 1, topics[0])
	require.NoError(t, err)
	require.ErrorIs(t, grown.Error(), kerr.PolicyViolation)
	user.Run("topic delete " + topics[2])
	user.Run("topic create again --partitions 1")

	offsets := kadm.Offsets{topics[0]: {0: {Topic: topics[0], LeaderEpoch: -1}}}
	require.NoError(t, adm.CommitAllOffsets(ctx, "first", offsets))
	require.ErrorIs(t, adm.CommitAllOffsets(ctx, "second", offsets), kerr.PolicyViolation)
	require.NoError(t, adm.CommitAllOffsets(ctx, "first", offsets))
	_, err = adm.DeleteGroup(ctx, "first")
	require.NoError(t, err)
	require.NoError(t, adm.CommitAllOffsets(ctx, "second", offsets))

	producer := s.client("a", kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.ProducerLinger(0))
	produce := func() error {
		return producer.ProduceSync(ctx, &kgo.Record{Topic: topics[0], Value: make([]byte, 2048)}).FirstErr()
	}
	require.Eventually(t, func() bool { return produce() != nil }, time.Minute, 100*time.Millisecond)
	require.ErrorIs(t, produce(), kerr.PolicyViolation)
	_, err = user.Try("x\n", "produce", topics[0])
	require.ErrorContains(t, err, "--max-storage")
	require.NotEmpty(t, user.Run("consume -e "+topics[0]), "reading goes on")
	s.admin.Run("tenant alter a --max-storage 0 --max-connections 1")
	require.NoError(t, produce())
	user.Fails("topic list", "limited to 1 connection to each broker")
	require.Regexp(t, `max-connections +1\n`, s.admin.Run("tenant describe a"))
}

func TestTenantUsersAndDeletion(t *testing.T) {
	s := startTenantServer(t)
	ctx := s.context()
	user := s.create("a", "")
	s.create("b", "").Run("topic create of-b")
	user.Run("topic create of-a")
	connected := s.client("a")
	listed := func() string {
		resp, err := (&kmsg.MetadataRequest{}).RequestWith(ctx, connected)
		if err != nil {
			return err.Error()
		}
		var names []string
		for _, topic := range resp.Topics {
			names = append(names, *topic.Topic)
		}
		return strings.Join(names, " ")
	}
	require.Equal(t, "of-a", listed())

	s.admin.Fails("tenant add-user b a", "run weir tenant remove-user first")
	s.admin.Fails("tenant add-user b admin", "administers the cluster")
	s.admin.Fails("tenant remove-user b a", "does not belong to tenant b")
	s.admin.Fails("tenant delete a", "has 1 topic or queue; add --delete-data")
	s.admin.Run("tenant delete a --delete-data")
	require.NotEqual(t, "of-a", listed())
	require.NotContains(t, s.admin.Run("topic list"), "of-a")
	user.Fails("topic list", "tenant a was deleted")
	s.admin.Fails("tenant create a", "cannot be used again")
	s.admin.Fails("topic create ns.a.late", "tenant a was deleted")
	require.Regexp(t, `a +deleted +1 +0 .*\nb +active +1 +1 `, s.admin.Run("tenant list"))

	s.admin.Run("tenant add-user b a --acls-only")
	require.NotContains(t, user.Run("topic list"), "of-b")
	s.admin.Run("acl create --principal a --operation describe --topic ns.b. --prefixed")
	require.Eventually(t, func() bool { return listed() == "of-b" }, time.Minute, 50*time.Millisecond)
	s.admin.Run("acl create --principal b --operation write --topic ns.b.of-b --deny")
	_, err := s.as("b").Try("x\n", "produce", "of-b")
	require.ErrorContains(t, err, "TOPIC_AUTHORIZATION_FAILED")
}

func TestCreatingATenantChecksThePrefix(t *testing.T) {
	s := startTenantServer(t)
	s.admin.Run("topic create ns_a_orders")
	s.admin.Fails("tenant create a", `in use by "ns_a_orders"`)
	offsets := kadm.Offsets{"ns_a_orders": {0: {Topic: "ns_a_orders", LeaderEpoch: -1}}}
	require.NoError(t, kadm.NewClient(s.client("admin")).CommitAllOffsets(s.context(), "ns.b.g", offsets))
	s.admin.Fails("tenant create b", `in use by "ns.b.g"`)
	s.admin.Fails("tenant create c --max-storage lots", "--max-storage")
	s.admin.Fails("tenant alter c --max-groups 1", "does not exist")
	require.JSONEq(t, "[]", s.admin.Run("tenant list --json"))
}

func TestTenantsNeedACLs(t *testing.T) {
	startTenantServer(t, "--acl-allow-if-no-acl").admin.Fails("tenant create a", "without --acl-allow-if-no-acl")
}

func TestTenantsNeedLogins(t *testing.T) {
	t.Parallel()
	open, _ := startCLI(t)
	open.Fails("tenant create a", "--sasl-mechanisms")
}

func TestAQueueWithACollidingNameMeetsTheTenantsLimit(t *testing.T) {
	s := startTenantServer(t)
	user := s.create("a", "--max-partitions 1")
	require.Equal(t, "created topic jobs_eu with 1 partition\n", user.Run("topic create jobs_eu"))
	user.Fails("queue create jobs.eu", "tenant a is limited to 1 partition;")
	s.admin.Run("tenant alter a --max-partitions 0")
	require.Equal(t, "created queue jobs.eu\n", user.Run("queue create jobs.eu"))
}
