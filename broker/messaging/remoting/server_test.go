package remoting_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/broker"
	"github.com/weirmq/weir/broker/internal/testrig"
	"github.com/weirmq/weir/broker/manage"
	"github.com/weirmq/weir/broker/messaging/remoting/remotingwire"
	"github.com/weirmq/weir/broker/usage"
	"github.com/weirmq/weir/internal/host"
)

func TestRemotingPullsSayWhereToGoOn(t *testing.T) {
	r := testrig.NewRocketMQCluster(t)
	r.Do(r.Broker(1), func(c *testrig.Client) {
		k := c.Remoting(r.Broker(1), "a")
		assert.Contains(t, string(k.Call(remotingwire.GetRouteInfoByTopic, remotingwire.Success, "").Body),
			`"readQueueNums":4`)
		k.Call(remotingwire.SendMessage, remotingwire.Success, "first", "properties=TAGS\x01x")
		k.Call(remotingwire.PullMessage, remotingwire.SubscriptionNotExist, "", "queueOffset=0")
		k.Subscribe("y", 1)
		k.Call(remotingwire.PullMessage, remotingwire.SubscriptionNotLatest, "", "queueOffset=0", "subVersion=2")
		for offset, code := range []int16{
			remotingwire.PullRetryImmediately, remotingwire.PullNotFound, remotingwire.PullOffsetMoved,
		} {
			assert.Equal(t, "1",
				k.Call(remotingwire.PullMessage, code, "", fmt.Sprint("queueOffset=", offset)).Fields.Get("nextBeginOffset"))
		}
		k.Subscribe("x", 2)
		assert.Contains(t,
			string(k.Call(remotingwire.PullMessage, remotingwire.Success, "", "queueOffset=0", "subVersion=2").Body), "first")

		k.Call(remotingwire.UpdateBrokerConfig, remotingwire.RequestCodeNotSupported, "a body to skip")
		k.Call(remotingwire.SendMessage, remotingwire.MessageIllegal, strings.Repeat("x", 4<<20+1))
		k.Call(remotingwire.SendMessage, remotingwire.MessageIllegal, "not compressed", "sysFlag=1")
		k.Call(remotingwire.SendMessage, remotingwire.MessageIllegal, "x", "properties=TIMER_DELAY_SEC\x01700000")
		k.Call(remotingwire.SendBatchMessage, remotingwire.MessageIllegal, "no batch")
		k.Call(remotingwire.SendMessage, remotingwire.InvalidParameter, "x", "queueId=4")
		k.Call(remotingwire.UpdateConsumerOffset, remotingwire.InvalidParameter, "", "commitOffset=soon")
		k.Call(remotingwire.CheckClientConfig, remotingwire.SubscriptionParseFailed,
			`{"subscriptionData":{"expressionType":"SQL92","subString":"a >"}}`)
		assert.Equal(t, "1", k.Call(remotingwire.GetMaxOffset, remotingwire.Success, "").Fields.Get("offset"))
	})
}

func TestRemotingMembersAndLocksOutliveTheirCoordinator(t *testing.T) {
	r := testrig.NewRocketMQCluster(t)
	r.Do(r.Broker(1), func(c *testrig.Client) {
		a := c.Remoting(r.Broker(1), "a")
		a.Call(remotingwire.GetRouteInfoByTopic, remotingwire.Success, "")
		assert.True(t, a.Locks())
		a.Call(remotingwire.UpdateConsumerOffset, remotingwire.Success, "", "commitOffset=7")
		c.Idle(15 * time.Second) // until it is uploaded
	})
	next := r.Other(r.Coordinator("g"))
	r.MoveGroup(&next.ID)
	r.Until(time.Minute, "it moves", func() bool { return r.NewestCoordinator() == next.ID })
	r.Do(next, func(c *testrig.Client) {
		a, b := c.Remoting(r.Other(next), "a"), c.Remoting(next, "b")
		assert.False(t, b.Locks())
		assert.True(t, a.Locks())
		assert.Equal(t, "7", b.Call(remotingwire.QueryConsumerOffset, remotingwire.Success, "").Fields.Get("offset"))
		a.Subscribe("*", 1)
		b.Subscribe("*", 1)
		c.Idle(61 * time.Second)
		assert.True(t, b.Locks())
		assert.Contains(t, string(a.Call(remotingwire.GetConsumerListByGroup, remotingwire.Success, "").Body), `["a","b"]`)
		a.Notices = 0
		b.Close()
		c.Idle(time.Second)
		assert.Contains(t, string(a.Call(remotingwire.GetConsumerListByGroup, remotingwire.Success, "").Body), `["a"]`)
		assert.Equal(t, 1, a.Notices)

		const unknownMember = 25
		reset := testrig.CommitOf(8, "g", "", -1, 0, broker.ResetMetadata)
		assert.EqualValues(t, unknownMember, c.Commit(reset))
		a.Call(remotingwire.UnregisterClient, remotingwire.Success, "")
		assert.Zero(t, c.Commit(reset))
		assert.Equal(t, "0", a.Call(remotingwire.QueryConsumerOffset, remotingwire.Success, "").Fields.Get("offset"))
	})
}

func TestARocketMQGroupHasRemotingOrGRPCClients(t *testing.T) {
	r := testrig.NewRocketMQCluster(t)
	r.Do(r.Broker(1), func(c *testrig.Client) {
		k, grpc := c.Remoting(r.Broker(1), "a"), c.GRPC(testrig.GRPCPort)
		k.Call(remotingwire.GetRouteInfoByTopic, remotingwire.Success, "")
		k.Call(remotingwire.SendMessage, remotingwire.Success, "a1")
		grpc.Expect(2, "a1#1")
		assert.Contains(t,
			k.Call(remotingwire.PullMessage, remotingwire.InvalidParameter, "", "queueOffset=0", "sysFlag=4").Remark,
			"gRPC clients read")
		k.Call(remotingwire.UpdateConsumerOffset, remotingwire.InvalidParameter, "", "commitOffset=0")
		k.Call(remotingwire.UpdateConsumerOffset, remotingwire.Success, "", "commitOffset=0", "consumerGroup=other")
		grpc.Group.Name = "other"
		assert.Contains(t, grpc.StatusIn(grpc.Call("ReceiveMessage", grpc.ReceiveRequest(0))), "remoting clients read")
	})
}

func TestRemotingKeepsToTenantsAndACLs(t *testing.T) {
	r := testrig.NewRocketMQTenants(t)
	r.Do(r.Broker(1), func(c *testrig.Client) {
		as := func(key testrig.AccessKey) *testrig.RemotingClient {
			return &testrig.RemotingClient{Client: c.At(testrig.SignedRemotingPort), Key: key}
		}
		key, _ := c.CreateKey("stranger")
		a, b, stranger := as(r.Keys["a"]), as(r.Keys["b"]), as(key)
		b.Call(remotingwire.GetRouteInfoByTopic, remotingwire.Success, "")
		assert.NotContains(t, a.Call(remotingwire.SendMessage, remotingwire.TopicNotExist, "x").Remark, "ns.")
		a.Call(remotingwire.GetRouteInfoByTopic, remotingwire.NoPermission, "") // four partitions exceed its limit
		for _, code := range []int16{
			remotingwire.GetRouteInfoByTopic, remotingwire.SendMessage, remotingwire.PullMessage, remotingwire.GetMaxOffset,
			remotingwire.GetConsumerListByGroup,
		} {
			stranger.Call(code, remotingwire.NoPermission, "")
			stranger.Call(code, remotingwire.NoPermission, "", "topic=%RETRY%g")
		}
		// An error would make a client of RocketMQ 4 skip its backlog.
		stranger.Call(remotingwire.QueryConsumerOffset, testrig.NoResponse, "")
		as(testrig.AccessKey{}).Call(remotingwire.QueryConsumerOffset, testrig.NoResponse, "")
		a.Call(remotingwire.QueryConsumerOffset, testrig.NoResponse, "")
		as(testrig.AccessKey{}).Call(remotingwire.GetRouteInfoByTopic, remotingwire.NoPermission, "")
		b.Key.Secret = "wrong"
		b.Call(remotingwire.GetRouteInfoByTopic, remotingwire.NoPermission, "")

		// The groups share a coordinator, at which the tenant may have two.
		a.Call(remotingwire.GetRouteInfoByTopic, remotingwire.Success, "", "topic=%RETRY%g")
		for n, codes := 0, []int16{
			remotingwire.Success, remotingwire.Success, remotingwire.InvalidParameter,
		}; len(codes) > 0; n++ {
			if c.CoordinatorFrom(fmt.Sprint("ns.a.g", n)) == 1 {
				a.Call(remotingwire.UpdateConsumerOffset, codes[0], "", "topic=%RETRY%g", "commitOffset=0",
					fmt.Sprint("consumerGroup=g", n))
				codes = codes[1:]
			}
		}
	})
}

func TestANewRemotingGroupStartsAnUntrimmedQueueAtZero(t *testing.T) {
	r := testrig.NewRocketMQCluster(t)
	r.Do(r.Broker(1), func(c *testrig.Client) {
		k := c.Remoting(r.Broker(1), "a")
		k.Call(remotingwire.GetRouteInfoByTopic, remotingwire.Success, "")
		k.Call(remotingwire.SendMessage, remotingwire.Success, "sent before the consumer starts")
		assert.Equal(t, "0", k.Call(remotingwire.QueryConsumerOffset, remotingwire.Success, "").Fields.Get("offset"))
		k.Call(remotingwire.QueryConsumerOffset, remotingwire.QueryNotFound, "", "setZeroIfNotFound=false")
	})
	r.Do(r.Broker(r.Partition(testrig.Topic, 0).Owner), func(c *testrig.Client) {
		testrig.Ask[*kmsg.DeleteRecordsResponse](c, &kmsg.DeleteRecordsRequest{
			TimeoutMillis: 30_000, Topics: []kmsg.DeleteRecordsRequestTopic{
				{Topic: testrig.Topic, Partitions: []kmsg.DeleteRecordsRequestTopicPartition{{Offset: 1}}},
			},
		})
		c.Remoting(r.Broker(1), "a").Call(remotingwire.QueryConsumerOffset, remotingwire.QueryNotFound, "")
	})
}

func TestRemotingTenantsAreSeparateAndMetered(t *testing.T) {
	r := testrig.NewRocketMQTenants(t)
	used := usage.Counts{ConnectionMs: 5000}
	r.Do(r.Broker(1), func(c *testrig.Client) {
		root := c.Remoting(r.Broker(1), "root")
		root.Call(remotingwire.GetRouteInfoByTopic, remotingwire.Success, "")
		root.Call(remotingwire.SendMessage, remotingwire.Success, "of no tenant")
		root.Call(remotingwire.UpdateConsumerOffset, remotingwire.Success, "", "commitOffset=1")
		b := &testrig.RemotingClient{Client: c.Counted(testrig.SignedRemotingPort, &used), Key: r.Keys["b"]}
		hangUp := c.Host.Now().Add(5 * time.Second)
		b.Call(remotingwire.GetRouteInfoByTopic, remotingwire.Success, "")
		b.Call(remotingwire.SendMessage, remotingwire.Success, "its own")
		assert.Equal(t, "0", b.Call(remotingwire.QueryConsumerOffset, remotingwire.Success, "").Fields.Get("offset"))
		assert.Contains(t, string(b.Call(remotingwire.PullMessage, remotingwire.Success, "", "queueOffset=0", "sysFlag=4",
			"maxMsgNums=1").Body), "its own")
		c.Idle(hangUp.Sub(c.Host.Now()))
		b.Close()
		c.Idle(11 * time.Second)
	})
	r.RequireTraffic("b", used)
}

func TestRemotingSubscriptionsTakeClientMemory(t *testing.T) {
	q := testrig.WithClientMemory(t, 1<<20)
	q.Do(q.Broker(1), func(c *testrig.Client) {
		heartbeat := func(groups int) string {
			var list []string
			for i := range groups {
				list = append(list, fmt.Sprintf(`{"groupName":"g%d","messageModel":"BROADCASTING"}`, i))
			}
			return `{"clientID":"a","consumerDataSet":[` + strings.Join(list, ",") + "]}"
		}
		greedy, other := c.Remoting(q.Broker(1), "a"), c.Remoting(q.Broker(1), "b")
		assert.Contains(t, greedy.Call(remotingwire.Heartbeat, remotingwire.SystemBusy, heartbeat(120)).Remark, "--memory")
		other.Call(remotingwire.GetRouteInfoByTopic, remotingwire.Success, "")
		other.Call(remotingwire.SendMessage, remotingwire.Success, "producers go on")
		greedy.Close()
		c.Idle(2 * time.Second)
		other.Call(remotingwire.Heartbeat, remotingwire.Success, heartbeat(10))
	})
}

func TestGRPCGroupsAreListedForThoseWhoMaySeeThem(t *testing.T) {
	r := testrig.NewRocketMQTenants(t)
	r.Do(r.Broker(1), func(c *testrig.Client) {
		c.CreateKey("stranger")
		for _, user := range []string{"a", "b"} {
			k := c.GRPC(testrig.SignedGRPCPort)
			k.Sign(r.Keys[user], c.Host.Wall())
			k.Group.Name = "of-" + user
			k.Route()
			k.Expect(0)
		}
		list := func(k *testrig.Client) (names []string) {
			request := kmsg.NewPtrDescribeClusterRequest()
			request.UnknownTags.Set(manage.Tag, (&manage.Request{Op: manage.ListGroups}).Encode())
			testrig.Ask[*kmsg.DescribeClusterResponse](k, request).UnknownTags.Each(func(_ uint32, body []byte) {
				page, err := manage.DecodeResponse[manage.Page[manage.ListedGroup]](body)
				c.Must(err)
				for _, g := range page.Rows {
					names = append(names, g.Name)
				}
			})
			return names
		}
		as := func(user string) *testrig.Client {
			k := c.GRPC("9095").Client
			assert.Zero(t, k.LogIn("PLAIN", testrig.SASLPlain(2, user, "pw")).ErrorCode)
			return k
		}
		assert.Equal(t, []string{"ns.a.of-a", "ns.b.of-b"}, list(c))
		assert.Equal(t, []string{"of-a"}, list(as("a")))
		assert.Empty(t, list(as("stranger")))
	})
}

func TestASuspendedBrokerClosesItsRemotingPort(t *testing.T) {
	r := testrig.NewRocketMQCluster(t)
	m := r.Broker(1)
	r.Do(m, func(c *testrig.Client) {
		m.On(0, func(*host.Scope) { m.Broker.SuspendClients("a test") })
		c.Idle(time.Second)
		k := c.Remoting(m, "a")
		k.Connect()
		assert.Empty(t, k.Rest(c.Host.Now().Add(2*time.Second)))
		_, err := c.Host.Network().Dial(c.Scope, k.Addr)
		assert.ErrorIs(t, err, host.ErrRefused)
		m.On(0, func(*host.Scope) { m.Broker.ResumeClients() })
		c.Idle(time.Second)
		c.Remoting(m, "a").Call(remotingwire.GetRouteInfoByTopic, remotingwire.Success, "")
	})
}
