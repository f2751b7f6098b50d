package broker_test

import (
	"fmt"
	"log/slog"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/broker"
	"github.com/weirmq/weir/broker/batch"
	"github.com/weirmq/weir/broker/internal/testrig"
	"github.com/weirmq/weir/sim"
)

const topicDenied, groupDenied, clusterDenied, transactionalIDDenied = 29, 30, 31, 53

// withoutDenial has the APIs that serve a principal who has no ACLs. The listings among them come back empty.
var withoutDenial = []kmsg.Key{
	kmsg.SASLHandshake, kmsg.SASLAuthenticate, kmsg.ApiVersions, kmsg.DescribeCluster,
	kmsg.ListGroups, kmsg.ListTransactions,
	// These are disabled for everyone.
	kmsg.CreateDelegationToken, kmsg.RenewDelegationToken, kmsg.ExpireDelegationToken, kmsg.DescribeDelegationToken,
}

func TestEveryAPIDeniesAPrincipalWithoutACLs(t *testing.T) {
	r := aclCluster(t, testrig.Enforcing)
	r.do(r.Broker(1), func(admin *wire) {
		id, c := admin.CreateTopic("exists", 1), admin.as("mallory")
		for _, api := range ask[*kmsg.ApiVersionsResponse](c, &kmsg.ApiVersionsRequest{}).ApiKeys {
			if api.ApiKey == kmsg.Produce.Int16() {
				api.MinVersion = 3
			}
			for v := api.MinVersion; v <= api.MaxVersion && !slices.Contains(withoutDenial, kmsg.Key(api.ApiKey)); v++ {
				if api.ApiKey == kmsg.DescribeLogDirs.Int16() && v < 3 {
					continue // it has no error code yet
				}
				codes := testrig.ErrorCodesOf(ask[kmsg.Response](c, requestNaming(api.ApiKey, v, "exists", id)))
				if assert.Len(t, codes, 1, "%s v%d", kmsg.NameForKey(api.ApiKey), v) {
					assert.Contains(t, []int{topicDenied, groupDenied, clusterDenied, transactionalIDDenied}, codes[0],
						"%s v%d", kmsg.NameForKey(api.ApiKey), v)
				}
				assert.Equal(t, codes, testrig.ErrorCodesOf(ask[kmsg.Response](c, requestNaming(api.ApiKey, v, "absent", id))),
					"%s v%d discloses whether a name exists", kmsg.NameForKey(api.ApiKey), v)
			}
		}
		assert.Len(t, ask[*kmsg.MetadataResponse](admin, &kmsg.MetadataRequest{Version: 12}).Topics, 1,
			"no topic was created or deleted")
	})
}

func TestResponsesOmitWhatThePrincipalMayNotDescribe(t *testing.T) {
	r := aclCluster(t, testrig.Enforcing)
	r.do(r.Broker(1), func(admin *wire) {
		id := admin.CreateTopic("secret", 1)
		admin.StartGroupCoordinator()
		for _, group := range []string{"secret", "open"} {
			commit := requestNaming(kmsg.OffsetCommit.Int16(), 2, "secret", id).(*kmsg.OffsetCommitRequest)
			commit.Group, commit.MemberID = group, ""
			testrig.UntilNoError[kmsg.Response](admin.Client, commit)
		}
		testrig.UntilNoError[kmsg.Response](admin.Client, &kmsg.InitProducerIDRequest{
			TransactionalID: new("secret"), TransactionTimeoutMillis: 1000,
		})
		admin.allow("alice read group open")
		alice := admin.as("alice")
		for _, req := range []kmsg.Request{
			&kmsg.MetadataRequest{Version: 12}, &kmsg.DescribeTopicPartitionsRequest{ResponsePartitionLimit: 1000},
			&kmsg.MetadataRequest{Version: 12, Topics: []kmsg.MetadataRequestTopic{{TopicID: id}}},
			&kmsg.ListGroupsRequest{}, &kmsg.ListTransactionsRequest{}, &kmsg.DescribeLogDirsRequest{Version: 1},
			&kmsg.OffsetFetchRequest{Version: 7, Group: "open"},
			&kmsg.OffsetFetchRequest{Version: 8, Groups: []kmsg.OffsetFetchRequestGroup{{Group: "open", MemberEpoch: -1}}},
			&kmsg.DeleteTopicsRequest{Version: 6, Topics: []kmsg.DeleteTopicsRequestTopic{{TopicID: id}}},
		} {
			name := kmsg.NameForKey(req.Key())
			assert.NotContains(t, string(ask[kmsg.Response](alice, req).AppendTo(nil)), "secret", name)
			assert.Contains(t, string(testrig.UntilNoError[kmsg.Response](admin.Client, req).AppendTo(nil)), "secret", name)
		}
	})
}

func TestAutoCreationNeedsCreate(t *testing.T) {
	r := aclCluster(t, testrig.Enforcing)
	r.do(r.Broker(1), func(admin *wire) {
		admin.allow("alice write topic new")
		alice, req := admin.as("alice"), requestNaming(kmsg.Metadata.Int16(), 3, "new", [16]byte{})
		assert.Equal(t, []int{topicDenied}, testrig.ErrorCodesOf(ask[kmsg.Response](alice, req)))
		admin.allow("alice create topic new")
		assert.Len(t, testrig.UntilNoError[*kmsg.MetadataResponse](alice.Client, req).Topics[0].Partitions, 1)
	})
}

func TestFetchSessionsBelongToAPrincipalAndFollowRevocation(t *testing.T) {
	r := aclCluster(t, testrig.Enforcing)
	r.do(r.Broker(1), func(admin *wire) {
		admin.CreateTopic(wireTopic, 1)
		admin.allow("alice read topic orders", "bob read topic orders")
		alice, bob, open := admin.as("alice"), admin.as("bob"), fetchOf(0)
		open.SessionEpoch = 0
		next := fetchOf(0)
		next.SessionID, next.SessionEpoch, next.Topics = ask[*kmsg.FetchResponse](alice, open).SessionID, 1, nil
		assert.EqualValues(t, 70, ask[*kmsg.FetchResponse](bob, next).ErrorCode)
		closing := *next
		closing.SessionEpoch = -1
		ask[kmsg.Response](bob, &closing)

		next.MaxWaitMillis = 20_000
		alice.Send(next)
		admin.Must(admin.Host.Sleep(admin.Scope, time.Second))
		assert.Len(t, admin.revoke(new(wireTopic)).MatchingACLs, 2)
		admin.AppendValues("after the revocation")
		resp, err := alice.Receive()
		alice.Must(err)
		assert.Equal(t, []int{topicDenied}, testrig.ErrorCodesOf(resp))
		assert.NotContains(t, string(resp.AppendTo(nil)), "revocation")
	})
}

func TestShareSessionsBelongToAPrincipalAndFollowRevocation(t *testing.T) {
	r := aclCluster(t, testrig.Enforcing)
	r.do(r.Broker(1), func(admin *wire) {
		id := admin.CreateTopic(wireTopic, 1)
		admin.StartGroupCoordinator()
		admin.AppendValues("job")
		// This creates the group.
		testrig.UntilNoError[kmsg.Response](admin.Client, &kmsg.AlterShareGroupOffsetsRequest{GroupID: "g"})
		assert.Zero(t, admin.Alter(testrig.AlterOfGroup("g",
			testrig.Setting("share.auto.offset.reset", "earliest"))).ErrorCode)
		admin.allow("alice read topic orders", "* read group g")
		alice, bob := admin.as("alice"), admin.as("bob")
		req := requestNaming(kmsg.ShareFetch.Int16(), 1, "g", id).(*kmsg.ShareFetchRequest)
		req.MaxWaitMillis, req.MaxRecords, req.MaxBytes = 20_000, 10, 1<<20
		req.Topics[0].Partitions[0].AcknowledgementBatches = nil
		assert.Contains(t, string(ask[kmsg.Response](alice, req).AppendTo(nil)), "job")
		assert.Equal(t, []int{topicDenied}, testrig.ErrorCodesOf(ask[kmsg.Response](bob, req)))

		req.Topics, req.ShareSessionEpoch = nil, 1
		assert.Equal(t, []int{122}, testrig.ErrorCodesOf(ask[kmsg.Response](admin, req)))
		admin.revoke(new(wireTopic))
		assert.Equal(t, []int{topicDenied}, testrig.ErrorCodesOf(ask[kmsg.Response](alice, req)))
		ack := requestNaming(kmsg.ShareAcknowledge.Int16(), 1, "g", id).(*kmsg.ShareAcknowledgeRequest)
		ack.ShareSessionEpoch = 2
		assert.Equal(t, []int{topicDenied}, testrig.ErrorCodesOf(ask[kmsg.Response](alice, ack)))
		admin.allow("alice read topic orders")
		ack.ShareSessionEpoch = 3
		assert.Empty(t, testrig.ErrorCodesOf(ask[kmsg.Response](alice, ack)))
	})
}

func TestAPatternMatchesOnlyTopicsThatItsMemberMayDescribe(t *testing.T) {
	r := aclCluster(t, testrig.Enforcing)
	r.do(r.Broker(1), func(admin *wire) {
		a, b := admin.CreateTopic("a", 1), admin.CreateTopic("b", 1)
		admin.StartGroupCoordinator()
		admin.allow("alice read group g", "alice read topic a")
		alice, req := admin.as("alice"), &kmsg.ConsumerGroupHeartbeatRequest{
			Version: 1, Group: "g", MemberID: "m", RebalanceTimeoutMillis: 1000, SubscribedTopicRegex: new(".*"),
			Topics: []kmsg.ConsumerGroupHeartbeatRequestTopic{},
		}
		assigned := func() (ids [][16]byte) {
			resp := testrig.UntilNoError[*kmsg.ConsumerGroupHeartbeatResponse](alice.Client, req)
			req.MemberEpoch = resp.MemberEpoch
			for _, topic := range resp.Assignment.Topics {
				ids = append(ids, topic.TopicID)
			}
			return ids
		}
		assert.Equal(t, [][16]byte{a}, assigned())
		admin.allow("alice describe topic b")
		assert.ElementsMatch(t, [][16]byte{a, b}, assigned())
		admin.revoke(new("a"))
		describe := &kmsg.ConsumerGroupDescribeRequest{Groups: []string{"g"}}
		assert.Equal(t, []int{topicDenied}, testrig.ErrorCodesOf(ask[kmsg.Response](alice, describe)))
		assert.Equal(t, [][16]byte{b}, assigned())
	})
}

func TestATransactionalBatchNeedsItsTransactionalID(t *testing.T) {
	r := aclCluster(t, testrig.Enforcing)
	r.do(r.Broker(1), func(admin *wire) {
		admin.CreateTopic(wireTopic, 1)
		alice := admin.as("alice")
		assert.Equal(t, []int{clusterDenied}, testrig.ErrorCodesOf(ask[kmsg.Response](alice, &kmsg.InitProducerIDRequest{})))
		admin.allow("alice write topic orders")
		testrig.UntilNoError[kmsg.Response](alice.Client, &kmsg.InitProducerIDRequest{})
		alice.AppendValues("plain")
		req := produceOf(batchOf(batch.Options{ProducerID: 7, Transactional: true}, "x"))
		req.TransactionID = new("theirs")
		assert.EqualValues(t, transactionalIDDenied, alice.Produce(req).ErrorCode)
	})
}

func TestABrokerWithoutTheFlagEnforcesStoredACLs(t *testing.T) {
	r := aclCluster(t, testrig.Enforcing, broker.Authorization{}, broker.Authorization{IgnoreStored: true})
	codesAt := func(id int32) (codes []int) {
		r.do(r.Broker(id), func(c *wire) {
			codes = testrig.ErrorCodesOf(ask[kmsg.Response](c.as("bob"), &kmsg.DescribeLogDirsRequest{Version: 4}))
		})
		return codes
	}
	assert.Empty(t, codesAt(2))
	r.do(r.Broker(2), func(c *wire) {
		assert.Equal(t, []int{54}, testrig.ErrorCodesOf(ask[kmsg.Response](c, testrig.Allowing("alice read topic t"))))
	})
	r.do(r.Broker(1), func(admin *wire) {
		admin.allow("alice read topic t")
		admin.Must(admin.Host.Sleep(admin.Scope, time.Second))
	})
	assert.Equal(t, []int{clusterDenied}, codesAt(2))
	assert.Empty(t, codesAt(3))
	r.Kill(r.Broker(2))
	r.Start(r.Broker(2))
	r.AwaitServing(r.Broker(2))
	assert.Equal(t, []int{clusterDenied}, codesAt(2), "on its first request")
}

func TestACLChangesAreBounded(t *testing.T) {
	r := aclCluster(t, testrig.Enforcing)
	r.do(r.Broker(1), func(admin *wire) {
		list := make([]string, 10_001)
		for i := range list {
			list[i] = fmt.Sprint("alice read topic t", i)
		}
		assert.Equal(t, []int{44}, testrig.ErrorCodesOf(ask[kmsg.Response](admin, testrig.Allowing(list...))))
		admin.allow(list[0], list[0])
		assert.Len(t, admin.revoke(nil).MatchingACLs, 1)
	})
}

func TestLeaderHintsUseTheClientsListenerAndNeedAuthorization(t *testing.T) {
	r := aclCluster(t, testrig.Enforcing, testrig.Enforcing)
	r.do(r.Broker(1), func(admin *wire) { admin.CreateTopic(wireTopic, 1) })
	r.do(r.Other(r.Owner()), func(admin *wire) {
		alice, req := admin.as("alice"), produceOf(batchOf(batch.Plain(), "x"))
		req.Version = 10
		assert.Empty(t, ask[*kmsg.ProduceResponse](alice, req).Brokers)
		admin.allow("alice write topic orders")
		assert.EqualValues(t, 9094, ask[*kmsg.ProduceResponse](alice, req).Brokers[0].Port)
		assert.EqualValues(t, 9092, ask[*kmsg.ProduceResponse](admin, req).Brokers[0].Port)
	})
}

func TestTheLogTellsAProducerWithoutRightsToGetWrite(t *testing.T) {
	denial := map[string]string{}
	hooks := sim.Hooks{OnLog: func(_ string, r slog.Record) {
		if r.Message != "authorization denied" {
			return
		}
		for a := range r.Attrs {
			denial[a.Key] = a.Value.String()
		}
	}}
	r := &cluster{Cluster: testrig.NewClusterWith(t, 0, testrig.Options{World: sim.Config{Hooks: hooks}})}
	r.addAuthorizing(testrig.Enforcing)
	r.do(r.Broker(1), func(admin *wire) { ask[kmsg.Response](admin.as("alice"), &kmsg.InitProducerIDRequest{}) })
	assert.Subset(t, denial, map[string]string{"operation": "Write", "resource": "Topic:(any)"})
}
