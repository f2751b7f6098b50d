package broker_test

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/broker/batch"
	"github.com/weirmq/weir/broker/internal/testrig"
)

// kafkaRights has the rights that Kafka requires for the request that requestNaming builds, as "OPERATION TYPE".
var kafkaRights = map[kmsg.Key][]string{
	kmsg.Produce:                 {"write topic"},
	kmsg.Fetch:                   {"read topic"},
	kmsg.ListOffsets:             {"describe topic"},
	kmsg.Metadata:                {"describe topic"},
	kmsg.DescribeTopicPartitions: {"describe topic"},
	kmsg.DescribeProducers:       {"read topic"},
	kmsg.OffsetForLeaderEpoch:    {"describe topic"},
	kmsg.CreateTopics:            {"create topic"},
	kmsg.CreatePartitions:        {"alter topic"},
	kmsg.DeleteTopics:            {"delete topic"},
	kmsg.DeleteRecords:           {"delete topic"},
	kmsg.DescribeConfigs:         {"describe_configs topic"},
	kmsg.AlterConfigs:            {"alter_configs topic"},
	kmsg.IncrementalAlterConfigs: {"alter_configs topic"},

	kmsg.FindCoordinator:           {"describe group"},
	kmsg.OffsetCommit:              {"read group", "read topic"},
	kmsg.OffsetFetch:               {"describe group", "describe topic"},
	kmsg.OffsetDelete:              {"delete group", "read topic"},
	kmsg.JoinGroup:                 {"read group"},
	kmsg.SyncGroup:                 {"read group"},
	kmsg.Heartbeat:                 {"read group"},
	kmsg.LeaveGroup:                {"read group"},
	kmsg.DescribeGroups:            {"describe group"},
	kmsg.DeleteGroups:              {"delete group"},
	kmsg.ConsumerGroupHeartbeat:    {"read group", "describe topic"},
	kmsg.ConsumerGroupDescribe:     {"describe group"},
	kmsg.ShareGroupHeartbeat:       {"read group", "describe topic"},
	kmsg.ShareGroupDescribe:        {"describe group"},
	kmsg.DescribeShareGroupOffsets: {"describe group", "describe topic"},
	kmsg.AlterShareGroupOffsets:    {"read group", "read topic"},
	kmsg.DeleteShareGroupOffsets:   {"delete group", "read topic"},

	kmsg.InitProducerID:       {"write transactional_id"},
	kmsg.AddPartitionsToTxn:   {"write transactional_id", "write topic"},
	kmsg.AddOffsetsToTxn:      {"write transactional_id", "read group"},
	kmsg.TxnOffsetCommit:      {"write transactional_id", "read group", "read topic"},
	kmsg.EndTxn:               {"write transactional_id"},
	kmsg.DescribeTransactions: {"describe transactional_id"},

	kmsg.DescribeLogDirs:              {"describe cluster"},
	kmsg.DescribeQuorum:               {"describe cluster"},
	kmsg.ListPartitionReassignments:   {"describe cluster"},
	kmsg.ListConfigResources:          {"describe_configs cluster"},
	kmsg.AlterPartitionAssignments:    {"alter cluster"},
	kmsg.AlterReplicaLogDirs:          {"alter cluster"},
	kmsg.ElectLeaders:                 {"alter cluster"},
	kmsg.UpdateFeatures:               {"alter cluster"},
	kmsg.UnregisterBroker:             {"alter cluster"},
	kmsg.AddRaftVoter:                 {"alter cluster"},
	kmsg.RemoveRaftVoter:              {"alter cluster"},
	kmsg.DescribeACLs:                 {"describe cluster"},
	kmsg.CreateACLs:                   {"alter cluster"},
	kmsg.DeleteACLs:                   {"alter cluster"},
	kmsg.DescribeUserSCRAMCredentials: {"describe cluster"},
	kmsg.AlterUserSCRAMCredentials:    {"alter cluster"},
	kmsg.DescribeClientQuotas:         {"describe_configs cluster"},
	kmsg.AlterClientQuotas:            {"alter_configs cluster"},
}

var denialOfResource = map[string]int{
	"topic": topicDenied, "group": groupDenied, "cluster": clusterDenied, "transactional_id": transactionalIDDenied,
}

// comparableVersions returns the served versions of an API whose requests need kafkaRights, and can show a denial.
func comparableVersions(api kmsg.ApiVersionsResponseApiKey) (versions []int16) {
	first, last := api.MinVersion, api.MaxVersion
	switch kmsg.Key(api.ApiKey) {
	case kmsg.Produce, kmsg.DescribeLogDirs:
		first = 3
	case kmsg.AddPartitionsToTxn:
		last = 3 // later versions are for brokers
	}
	for v := first; v <= last; v++ {
		versions = append(versions, v)
	}
	return versions
}

// userWith creates a user who has the rights on the resources of one name, and returns the user's name.
func (c *wire) userWith(name string, rights []string) string {
	user := name + "-with-" + strings.ReplaceAll(strings.Join(rights, "-"), " ", "-")
	for _, right := range rights {
		resource := name
		if strings.HasSuffix(right, " cluster") {
			resource = "kafka-cluster"
		}
		c.allow(user + " " + right + " " + resource)
	}
	return user
}

// createGroupFor creates the group of the APIs that say nothing of their topics if it does not exist.
func (c *wire) createGroupFor(api kmsg.Key, name string, topic [16]byte) {
	switch api {
	case kmsg.OffsetDelete:
		commit := requestNaming(kmsg.OffsetCommit.Int16(), 2, name, topic).(*kmsg.OffsetCommitRequest)
		commit.MemberID = ""
		testrig.UntilNoError[kmsg.Response](c.Client, commit)
	case kmsg.DeleteShareGroupOffsets:
		testrig.UntilNoError[kmsg.Response](c.Client, &kmsg.AlterShareGroupOffsetsRequest{GroupID: name})
	}
}

// denialsOf returns the error codes of a user's request that are denials.
func (c *wire) denialsOf(user string, req kmsg.Request) []int {
	conn := c.as(user)
	defer conn.Close()
	denials := slices.Collect(maps.Values(denialOfResource))
	codes := testrig.ErrorCodesOf(ask[kmsg.Response](conn, req))
	return slices.DeleteFunc(codes, func(code int) bool { return !slices.Contains(denials, code) })
}

// Each version of each API must be served with Kafka's rights, and denied without any one of them. Later versions name
// their topics by id.
func TestEachRequestNeedsExactlyKafkasRights(t *testing.T) {
	r := aclCluster(t, testrig.Enforcing)
	r.do(r.Broker(1), func(admin *wire) {
		admin.StartGroupCoordinator()
		checked := 0
		for _, api := range ask[*kmsg.ApiVersionsResponse](admin, &kmsg.ApiVersionsRequest{}).ApiKeys {
			rights := kafkaRights[kmsg.Key(api.ApiKey)]
			if rights == nil {
				continue
			}
			checked++
			name := kmsg.NameForKey(api.ApiKey)
			id := admin.CreateTopic(name, 1)
			admin.createGroupFor(kmsg.Key(api.ApiKey), name, id)
			for i, right := range rights {
				_, resource, _ := strings.Cut(right, " ")
				user := admin.userWith(name, slices.Concat(rights[:i], rights[i+1:]))
				for _, v := range comparableVersions(api) {
					denials := admin.denialsOf(user, requestNaming(api.ApiKey, v, name, id))
					assert.Equal(t, []int{denialOfResource[resource]}, denials, "%s v%d without %s", name, v, right)
				}
			}
			user := admin.userWith(name, rights)
			for _, v := range comparableVersions(api) {
				assert.Empty(t, admin.denialsOf(user, requestNaming(api.ApiKey, v, name, id)), "%s v%d", name, v)
			}
		}
		assert.Len(t, kafkaRights, checked, "the broker serves every API of the table")
	})
}

// The requests name a topic that the user may use, and then one that it may not.
func TestADeniedPartOfARequestHasNoEffect(t *testing.T) {
	const open, secret = "open", wireTopic
	produce := produceOf(batchOf(batch.Plain(), "x"))
	produce.Topics = slices.Repeat(produce.Topics, 2)
	produce.Topics[0].Topic = open
	commit := testrig.CommitOf(8, "g", "", -1, 1, "")
	commit.Topics = slices.Repeat(commit.Topics, 2)
	commit.Topics[0].Topic = open
	grow := &kmsg.CreatePartitionsRequest{TimeoutMillis: 1000, Topics: []kmsg.CreatePartitionsRequestTopic{
		{Topic: open, Count: 2}, {Topic: secret, Count: 2},
	}}
	end := func(c *wire, topic string) int64 {
		req := fetchOf(0)
		req.Topics[0].Topic = topic
		return c.Fetch(req).HighWatermark
	}
	committed := func(c *wire, topic string) int64 {
		req := &kmsg.OffsetFetchRequest{
			Version: 7, Group: "g", Topics: []kmsg.OffsetFetchRequestTopic{{Topic: topic, Partitions: []int32{0}}},
		}
		return ask[*kmsg.OffsetFetchResponse](c, req).Topics[0].Partitions[0].Offset
	}
	partitions := func(c *wire, topic string) int64 { return int64(len(c.MetadataOf(topic).Topics[0].Partitions)) }

	r := aclCluster(t, testrig.Enforcing)
	r.do(r.Broker(1), func(admin *wire) {
		admin.CreateTopic(open, 1)
		admin.CreateTopic(secret, 1)
		admin.StartGroupCoordinator()
		admin.allow("alice all topic "+open, "alice describe topic "+secret, "alice read group g")
		for _, tc := range []struct {
			req             kmsg.Request
			observe         func(*wire, string) int64
			changed, intact int64
		}{
			{produce, end, 1, 0},
			{commit, committed, 1, -1},
			{grow, partitions, 2, 1},
		} {
			api := kmsg.NameForKey(tc.req.Key())
			assert.Equal(t, []int{topicDenied}, admin.denialsOf("alice", tc.req), api)
			assert.Equal(t, tc.changed, tc.observe(admin, open), api)
			assert.Equal(t, tc.intact, tc.observe(admin, secret), api)
		}
	})
}

// The changes are made at one broker. Both must apply them, also after the controller and the brokers were killed.
func TestUsersACLsAndQuotasApplyEverywhereAndSurviveARestart(t *testing.T) {
	g := testrig.NewACLCluster(t)
	ann := []testrig.QuotaEntity{{Type: "user", Name: new("ann")}}
	g.WithClients(func(s testrig.ACLClients) {
		s.Rule("allow ann topic team-…", "deny ann topic team-secret", "allow ann topic revoked")
		assert.Len(t, s.Revoke(new("revoked")).MatchingACLs, 1)
		assert.Zero(t, s.AlterQuota(ann, testrig.QuotaOp{Key: "producer_byte_rate", Value: 1000}).ErrorCode)
		s.Wait(time.Second)
	})
	check := func(s testrig.ACLClients) {
		wrong := s.Dial(testrig.LoginKafkaPort).LogIn("PLAIN", testrig.SASLPlain(2, "ann", "guess"))
		assert.EqualValues(t, saslAuthenticationFailed, wrong.ErrorCode)
		conn := s.AnnOnKafka()
		for topic, denied := range map[string]bool{"team-": false, "team-a": false, "team-secret": true, "revoked": true} {
			assert.Equal(t, denied, conn.MetadataOf(topic).Topics[0].ErrorCode == topicDenied, topic)
		}
		var quotas []string
		described := testrig.Ask[*kmsg.DescribeClientQuotasResponse](s.Client, &kmsg.DescribeClientQuotasRequest{})
		for _, e := range described.Entries {
			quotas = append(quotas, fmt.Sprint(*e.Entity[0].Name, " ", e.Values[0].Key, " ", e.Values[0].Value))
		}
		assert.Equal(t, []string{"ann producer_byte_rate 1000"}, quotas)
	}
	checkBoth := func(s testrig.ACLClients) {
		check(s)
		check(s.Elsewhere())
	}
	g.WithClients(checkBoth)

	g.Control.Kill()
	for _, m := range g.Nodes {
		g.Kill(m)
	}
	g.StartController()
	for _, m := range g.Nodes {
		g.Start(m)
		g.AwaitServing(m)
	}
	g.WithClients(checkBoth)
}
