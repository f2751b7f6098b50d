package remoting_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/weirmq/weir/broker/internal/testrig"
	"github.com/weirmq/weir/broker/messaging/remoting/remotingwire"
	"github.com/weirmq/weir/fault"
)

// responseText returns the body of the response to a request that must succeed.
func responseText(k *testrig.RemotingClient, code int16, fields ...string) string {
	k.T.Helper()
	return string(k.Call(code, remotingwire.Success, "", fields...).Body)
}

func updateTopic(k *testrig.RemotingClient, want int16, queues int, fields ...string) (remark string) {
	k.T.Helper()
	counts := []string{fmt.Sprint("readQueueNums=", queues), fmt.Sprint("writeQueueNums=", queues)}
	return k.Call(remotingwire.UpdateAndCreateTopic, want, "", append(counts, fields...)...).Remark
}

// pullFrom expects a code, and returns the next offset.
func pullFrom(k *testrig.RemotingClient, offset int, want int16) string {
	k.T.Helper()
	return k.Call(remotingwire.PullMessage, want, "", "sysFlag=4",
		fmt.Sprint("queueOffset=", offset)).Fields.Get("nextBeginOffset")
}

// administer runs a script with clients of two brokers, and with three messages in the one queue of testrig.Topic.
func administer(t *testing.T, script func(c *testrig.Client, admin, app *testrig.RemotingClient)) {
	r := testrig.NewRocketMQCluster(t)
	r.Do(r.Broker(1), func(c *testrig.Client) {
		admin, app := c.Remoting(r.Broker(1), "admin"), c.Remoting(r.Broker(2), "app")
		updateTopic(admin, remotingwire.Success, 1)
		for _, body := range []string{"a1", "a2", "a3"} {
			app.Call(remotingwire.SendMessage, remotingwire.Success, body)
		}
		script(c, admin, app)
	})
}

func TestRemotingAdministersTopics(t *testing.T) {
	administer(t, func(_ *testrig.Client, admin, app *testrig.RemotingClient) {
		updateTopic(admin, remotingwire.Success, 2, "order=true", "attributes=+message.type=FIFO")
		updateTopic(app, remotingwire.Success, 2)
		assert.Contains(t, updateTopic(admin, remotingwire.InvalidParameter, 1), "cannot reduce")
		for field, want := range map[string]string{
			"readQueueNums=8": "same number", "perm=4": "perm is 4", "perm=x": "integer", "topicSysFlag=1": "units",
			"topicFilterType=MULTI_TAG": "SINGLE_TAG", "attributes=+cleanup.policy=COMPACTION": "only DELETE",
			"attributes=+colour=red": "colour", "topic=a b": "letters", "topic=%RETRY%g": "one queue",
		} {
			assert.Contains(t, updateTopic(admin, remotingwire.InvalidParameter, 3, field), want)
		}
		const valid = `{"topicConfigList":[{"topicName":"eu%sales","readQueueNums":1,"writeQueueNums":1,"perm":6}`
		assert.Contains(t, admin.Call(remotingwire.UpdateAndCreateTopicList, remotingwire.InvalidParameter,
			valid+`,{"topicName":"bad"}]}`).Remark, `"bad"`)
		assert.JSONEq(t, `{"topicList":["orders"]}`, responseText(app, remotingwire.GetAllTopicListFromNameServer))
		admin.Call(remotingwire.UpdateAndCreateTopicList, remotingwire.Success, valid+"]}")
		assert.Contains(t, responseText(app, remotingwire.GetTopicConfig), `"writeQueueNums":2`)

		responseText(admin, remotingwire.DeleteTopicInNameSrv) // which deletes no messages
		assert.Regexp(t, `"queueId":0}:{"minOffset":0,"maxOffset":3,"lastUpdateTimestamp":[1-9]`,
			responseText(app, remotingwire.GetTopicStatsInfo))
		// The Go client asks for a route.
		for _, code := range []int16{
			remotingwire.DeleteTopicInBroker, remotingwire.DeleteTopicInBroker, remotingwire.GetRouteInfoByTopic,
			remotingwire.DeleteTopicInNameSrv,
		} {
			responseText(admin, code)
		}
		assert.JSONEq(t, `{"topicList":["eu%sales"]}`, responseText(app, remotingwire.GetAllTopicListFromNameServer))
		app.Call(remotingwire.GetTopicStatsInfo, remotingwire.TopicNotExist, "")
	})
}

func TestRemotingGroupSettingsApplyOrAreRefused(t *testing.T) {
	administer(t, func(c *testrig.Client, admin, app *testrig.RemotingClient) {
		update := func(want int16, setting string) string {
			defer c.Idle(time.Second)
			return admin.Call(remotingwire.UpdateAndCreateSubscriptionGroup, want, `{"groupName":"g",`+setting+"}").Remark
		}
		for _, setting := range []string{
			`"retryMaxTimes":25`, `"retryQueueNums":2`, `"groupRetryPolicy":{"type":"EXPONENTIAL"}`, `"brokerId":1`,
			`"notifyConsumerIdsChangedEnable":false`, `"consumeTimeoutMinute":1`, `"attributes":{"+a":"b"}`,
		} {
			assert.Contains(t, update(remotingwire.InvalidParameter, setting), strings.Split(setting, `"`)[1])
		}
		responseText(admin, remotingwire.GetRouteInfoByTopic, "topic=%RETRY%g") // as mqadmin asks before it looks at a group
		assert.JSONEq(t, `{"subscriptionGroupTable":{}}`, responseText(app, remotingwire.GetAllSubscriptionGroupConfig))

		update(remotingwire.Success, `"consumeEnable":false`)
		assert.Contains(t, responseText(app, remotingwire.GetAllSubscriptionGroupConfig),
			`"groupName":"g","consumeEnable":false`)
		pullFrom(app, 0, remotingwire.NoPermission)
		grpc := c.GRPC(testrig.GRPCPort)
		assert.Regexp(t, "^FORBIDDEN.*consumeEnable", grpc.StatusIn(grpc.Call("ReceiveMessage", grpc.ReceiveRequest(0))))

		update(remotingwire.Success, `"consumeBroadcastEnable":false,"retryMaxTimes":1`)
		pullFrom(app, 0, remotingwire.Success)
		app.Call(remotingwire.SendMessage, remotingwire.Success, "given up", "topic=%RETRY%g", "reconsumeTimes=2")
		assert.Contains(t, responseText(admin, remotingwire.GetTopicStatsInfo, "topic=%DLQ%g"), `"maxOffset":1`)
		app.Call(remotingwire.UpdateConsumerOffset, remotingwire.Success, "", "commitOffset=2")
		app.Call(remotingwire.Heartbeat, remotingwire.Success,
			`{"clientID":"app","consumerDataSet":[{"groupName":"g","messageModel":"BROADCASTING"}]}`)
		pullFrom(app, 0, remotingwire.NoPermission)
		assert.Contains(t, admin.Call(remotingwire.InvokeBrokerToResetOffset, remotingwire.InvalidParameter, "", "group=g",
			"timestamp=0").Remark, "broadcast")
		assert.Contains(t,
			admin.Call(remotingwire.DeleteSubscriptionGroup, remotingwire.InvalidParameter, "", "groupName=g").Remark,
			"stop them")

		responseText(app, remotingwire.UnregisterClient)
		responseText(admin, remotingwire.DeleteSubscriptionGroup, "groupName=g")
		assert.Contains(t, responseText(app, remotingwire.GetSubscriptionGroupConfig, "group=g"), `"retryMaxTimes":16`)
		assert.Equal(t, "2", storedOffset(app))
		responseText(admin, remotingwire.DeleteSubscriptionGroup, "groupName=g", "cleanOffset=true")
		assert.JSONEq(t, `{"subscriptionGroupTable":{}}`, responseText(app, remotingwire.GetAllSubscriptionGroupConfig))
		assert.Equal(t, "0", storedOffset(app))
	})
}

func TestRemotingShowsTheConsumersOfOtherBrokers(t *testing.T) {
	administer(t, func(c *testrig.Client, admin, app *testrig.RemotingClient) {
		admin.Call(remotingwire.GetConsumerConnectionList, remotingwire.ConsumerNotOnline, "")
		app.Subscribe("x || y", 1)
		assert.Regexp(t, `"clientId":"app","language":"JAVA".*"tagsSet":\["x","y"\]`,
			responseText(admin, remotingwire.GetConsumerConnectionList))
		assert.JSONEq(t, `{"groupList":["g"]}`, responseText(admin, remotingwire.QueryTopicConsumeByWho))
		pullFrom(app, 0, remotingwire.Success)
		app.Call(remotingwire.UpdateConsumerOffset, remotingwire.Success, "", "commitOffset=1")
		c.Idle(11 * time.Second)
		assert.Regexp(t, `"brokerOffset":3,"consumerOffset":1,"pullOffset":3,"lastTimestamp":[1-9].*"consumeTps":0.05`,
			responseText(admin, remotingwire.GetConsumeStats, "topic="))
		assert.Regexp(t, `"getTransferredTps":"0.05".*"putTps":"0.05"`,
			responseText(admin, remotingwire.GetBrokerRuntimeInfo))
		c.Idle(time.Minute)
		assert.Contains(t, responseText(admin, remotingwire.GetConsumeStats), `"consumeTps":0.00`)
		assert.Regexp(t, `"statsHour":{"sum":3.*"statsMinute":{"sum":0`,
			responseText(admin, remotingwire.ViewBrokerStatsData, "statsName=TOPIC_PUT_NUMS", "statsKey=orders"))
	})
}

func TestRemotingResetsARunningConsumer(t *testing.T) {
	administer(t, func(_ *testrig.Client, admin, app *testrig.RemotingClient) {
		admin.Call(remotingwire.InvokeBrokerToResetOffset, remotingwire.SubscriptionGroupNotExist, "", "group=g",
			"timestamp=0")
		app.Subscribe("*", 1)
		assert.True(t, app.Locks())
		app.Call(remotingwire.PullMessage, remotingwire.PullNotFound, "", "queueOffset=3", "sysFlag=1", "commitOffset=3")
		admin.Call(remotingwire.InvokeBrokerToResetOffset, remotingwire.InvalidParameter, "", "group=g", "offset=4")
		admin.Call(remotingwire.InvokeBrokerToResetOffset, remotingwire.InvalidParameter, "", "group=g")

		assert.Contains(t,
			responseText(admin, remotingwire.InvokeBrokerToResetOffset, "group=g", "timestamp=0", "queueId=-1"),
			`"queueId":0}:0}`)
		assert.Equal(t, "0", pullFrom(app, 3, remotingwire.PullOffsetMoved))
		app.Call(remotingwire.UpdateConsumerOffset, remotingwire.Success, "", "commitOffset=3")
		assert.Equal(t, "0", storedOffset(admin))
		assert.False(t, admin.Locks())
		pullFrom(app, 0, remotingwire.Success)
		app.Call(remotingwire.UpdateConsumerOffset, remotingwire.Success, "", "commitOffset=1")
		assert.Contains(t,
			responseText(admin, remotingwire.InvokeBrokerToResetOffset, "group=g", "timestamp=-1", "isForce=false"),
			`"queueId":0}:1}`)
		pullFrom(app, 3, remotingwire.PullNotFound)

		responseText(admin, remotingwire.InvokeBrokerToResetOffset, "group=g", "timestamp=-1", "isForce=true")
		assert.Equal(t, "3", pullFrom(app, 3, remotingwire.PullOffsetMoved), "it must drop the messages that it holds")
		pullFrom(app, 3, remotingwire.PullNotFound)

		app.Close() // it misses the news, and comes back with its old position
		responseText(admin, remotingwire.InvokeBrokerToResetOffset, "group=g", "offset=2")
		app.Call(remotingwire.UpdateConsumerOffset, remotingwire.Success, "", "commitOffset=3")
		assert.Equal(t, "2", pullFrom(app, 3, remotingwire.PullOffsetMoved))
	})
}

func TestRemotingAdministersAGroupOfGRPCClients(t *testing.T) {
	administer(t, func(c *testrig.Client, _, admin *testrig.RemotingClient) {
		grpc := c.GRPC(testrig.GRPCPort)
		for _, m := range grpc.Expect(2, "a1#1", "a2#1", "a3#1") {
			assert.Equal(t, testrig.GRPCOK, grpc.Ack(m))
		}
		c.Idle(6 * time.Second)
		assert.Contains(t, responseText(admin, remotingwire.GetAllSubscriptionGroupConfig), `"groupName":"g"`)
		assert.JSONEq(t, `{"groupList":["g"]}`, responseText(admin, remotingwire.QueryTopicConsumeByWho))
		assert.Contains(t, responseText(admin, remotingwire.GetConsumeStats, "topic="), `"consumerOffset":3`)
		responseText(admin, remotingwire.InvokeBrokerToResetOffset, "group=g", "offset=2")
		grpc.Expect(2, "a3#1")
		responseText(admin, remotingwire.DeleteSubscriptionGroup, "groupName=g", "cleanOffset=true")
		assert.JSONEq(t, `{"groupList":[]}`, responseText(admin, remotingwire.QueryTopicConsumeByWho))
	})
}

func TestRemotingAdministrationKeepsToTenantsAndACLs(t *testing.T) {
	r := testrig.NewRocketMQTenants(t)
	r.Do(r.Broker(1), func(c *testrig.Client) {
		as := func(key testrig.AccessKey) *testrig.RemotingClient {
			return &testrig.RemotingClient{Client: c.At(testrig.SignedRemotingPort), Key: key, ID: "x"}
		}
		key, _ := c.CreateKey("stranger")
		a, b, stranger := as(r.Keys["a"]), as(r.Keys["b"]), as(key)
		updateTopic(b, remotingwire.Success, 3)
		b.Call(remotingwire.UpdateConsumerOffset, remotingwire.Success, "", "commitOffset=0")
		b.Subscribe("*", 1)
		assert.NotContains(t, updateTopic(a, remotingwire.NoPermission, 3), "ns.") // beyond its limit
		a.Call(remotingwire.GetConsumerConnectionList, remotingwire.ConsumerNotOnline, "")
		a.Call(remotingwire.GetBrokerRuntimeInfo, remotingwire.NoPermission, "")
		responseText(a, remotingwire.DeleteTopicInBroker)
		for _, code := range []int16{
			remotingwire.GetAllTopicListFromNameServer, remotingwire.GetAllTopicConfig,
			remotingwire.GetAllSubscriptionGroupConfig,
		} {
			assert.NotRegexp(t, `orders|g"`, responseText(a, code)+responseText(stranger, code))
		}
		for _, code := range []int16{
			remotingwire.GetAllTopicListFromNameServer, remotingwire.GetAllTopicConfig,
			remotingwire.GetAllSubscriptionGroupConfig, remotingwire.GetConsumeStats, remotingwire.GetConsumerConnectionList,
			remotingwire.QueryTopicConsumeByWho,
		} {
			assert.Regexp(t, `"(orders|g)"`, responseText(b, code))
			assert.NotContains(t, responseText(b, code), "ns%")
		}
		updateTopic(stranger, remotingwire.NoPermission, 1)
		stranger.Call(remotingwire.UpdateAndCreateSubscriptionGroup, remotingwire.NoPermission, `{"groupName":"g"}`)
		for _, code := range []int16{
			remotingwire.DeleteTopicInBroker, remotingwire.DeleteTopicInNameSrv, remotingwire.GetTopicConfig,
			remotingwire.GetTopicStatsInfo, remotingwire.GetSubscriptionGroupConfig, remotingwire.DeleteSubscriptionGroup,
			remotingwire.GetConsumerConnectionList,
			remotingwire.GetConsumeStats, remotingwire.QueryTopicConsumeByWho, remotingwire.InvokeBrokerToResetOffset,
			remotingwire.GetBrokerRuntimeInfo, remotingwire.ViewBrokerStatsData,
		} {
			stranger.Call(code, remotingwire.NoPermission, "", "group=g", "groupName=g", "statsName=TOPIC_PUT_NUMS",
				"statsKey=orders")
		}
	})
}

func TestRemotingAdministrationIsLogged(t *testing.T) {
	g := testrig.NewACLCluster(t)
	g.WithClients(func(s testrig.ACLClients) {
		s.Rule("allow ann TOPIC orders", "allow ann GROUP g")
		g.Changes = nil
		k := s.AnnOnRemoting()
		updateTopic(k, remotingwire.Success, 1)
		for range 2 { // a repetition changes nothing
			updateTopic(k, remotingwire.Success, 2)
			k.Call(remotingwire.UpdateAndCreateSubscriptionGroup, remotingwire.Success, `{"groupName":"g","retryMaxTimes":3}`)
		}
		responseText(k, remotingwire.InvokeBrokerToResetOffset, "group=g", "timestamp=0")
		s.AssertLogged("SIGNED",
			"CreateTopic orders", "CreatePartitions orders", "CreateTopic .RETRY.g", "AlterGroup g", "ResetOffset g")
		responseText(k, remotingwire.DeleteSubscriptionGroup, "groupName=g", "cleanOffset=true")
		responseText(k, remotingwire.DeleteTopicInBroker)
		s.AssertLogged("SIGNED", "DeleteGroup g", "AlterGroup g", "DeleteTopic .RETRY.g", "DeleteTopic orders")
	})
}

func TestRemotingPullsFromOutsideTheLogAreMoved(t *testing.T) {
	administer(t, func(_ *testrig.Client, _, app *testrig.RemotingClient) {
		assert.Equal(t, "0", pullFrom(app, -1, remotingwire.PullOffsetMoved))
		app.Call(remotingwire.UpdateConsumerOffset, remotingwire.Success, "", "commitOffset=2")
		assert.Equal(t, "2", pullFrom(app, -1, remotingwire.PullOffsetMoved), "the client commits this offset")
		assert.Equal(t, "3", pullFrom(app, 1<<62, remotingwire.PullOffsetMoved))
	})
}

func TestRemotingThrottlesByDelay(t *testing.T) {
	administer(t, func(c *testrig.Client, app, _ *testrig.RemotingClient) {
		rates := []testrig.QuotaOp{{Key: "producer_byte_rate", Value: 1000}, {Key: "consumer_byte_rate", Value: 1000}}
		assert.Zero(t, c.AlterQuota([]testrig.QuotaEntity{{Type: "user"}}, rates...).ErrorCode)
		app.Call(remotingwire.SendMessage, remotingwire.Success, strings.Repeat("x", 13_500))
		assert.Greater(t, c.SecondsOf(func() {
			app.Call(remotingwire.SendMessage, remotingwire.Success, strings.Repeat("x", 60_000))
		}), 3.0)
		const retriedByAllProducers = remotingwire.SystemError
		assert.InDelta(t, 2, c.SecondsOf(func() { app.Call(remotingwire.SendMessage, retriedByAllProducers, "x") }), 0.1)
		pullFrom(app, 4, remotingwire.Success)
		assert.InDelta(t, 2, c.SecondsOf(func() {
			assert.Equal(t, "1", pullFrom(app, 1, remotingwire.PullRetryImmediately))
		}), 0.5)
	})
}

func TestALateRemotingCommitLeavesANewerOneAlone(t *testing.T) {
	r := testrig.NewRocketMQCluster(t)
	r.Do(r.Broker(1), func(c *testrig.Client) {
		a, b := c.Remoting(r.Broker(1), "a"), c.Remoting(r.Broker(2), "b")
		updateTopic(a, remotingwire.Success, 1)
		a.Call(remotingwire.UpdateConsumerOffset, remotingwire.Success, "", "commitOffset=1")
		r.World.Inject(fault.Step{
			At: r.World.Now(), Target: "remoting.offset-commit", Kind: fault.CallLate, For: 2 * time.Second,
		})
		a.Call(remotingwire.UpdateConsumerOffset, remotingwire.SystemError, "", "commitOffset=5")
		b.Call(remotingwire.UpdateConsumerOffset, remotingwire.Success, "", "commitOffset=9")
		c.Idle(3 * time.Second)
		assert.Equal(t, "9", storedOffset(b))
		b.Call(remotingwire.UpdateConsumerOffset, remotingwire.Success, "", "commitOffset=2") // on purpose
		assert.Equal(t, "2", storedOffset(a))
	})
}

func TestAnAbandonedRemotingConnectionLeavesANewerCommitAlone(t *testing.T) {
	administer(t, func(c *testrig.Client, abandoned, app *testrig.RemotingClient) {
		abandoned.Call(remotingwire.PullMessage, remotingwire.Success, "", "queueOffset=1", "sysFlag=5", "commitOffset=1")
		c.Idle(6 * time.Second)
		app.Call(remotingwire.UpdateConsumerOffset, remotingwire.Success, "", "commitOffset=3")
		abandoned.Close()
		c.Idle(2 * time.Second)
		assert.Equal(t, "3", storedOffset(app))
	})
}

func TestARemotingGroupThatKeepsItsOffsetsKeepsItsWaitingRetries(t *testing.T) {
	administer(t, func(c *testrig.Client, admin, app *testrig.RemotingClient) {
		app.Call(remotingwire.SendMessage, remotingwire.Success, "again", "topic=%RETRY%g", "properties=DELAY\x013")
		app.Call(remotingwire.UpdateConsumerOffset, remotingwire.Success, "", "commitOffset=3")
		responseText(admin, remotingwire.DeleteSubscriptionGroup, "groupName=g")
		c.Idle(15 * time.Second)
		assert.Contains(t, responseText(app, remotingwire.PullMessage, "topic=%RETRY%g", "sysFlag=4", "queueOffset=0"),
			"again")
	})
}

func TestAnUnforcedRemotingResetSkipsNothingForANewGroup(t *testing.T) {
	administer(t, func(_ *testrig.Client, admin, app *testrig.RemotingClient) {
		admin.Call(remotingwire.UpdateAndCreateSubscriptionGroup, remotingwire.Success, `{"groupName":"g"}`)
		assert.Contains(t,
			responseText(admin, remotingwire.InvokeBrokerToResetOffset, "group=g", "timestamp=-1", "isForce=false"),
			`"queueId":0}:0}`)
		assert.Equal(t, "0", storedOffset(app))
	})
}

func TestRemotingResetsAGroupOfGRPCClientsInATopicThatItHasNotRead(t *testing.T) {
	administer(t, func(c *testrig.Client, _, admin *testrig.RemotingClient) {
		c.GRPC(testrig.GRPCPort).Expect(2, "a1#1", "a2#1", "a3#1")
		updateTopic(admin, remotingwire.Success, 1, "topic=other")
		admin.Call(remotingwire.SendMessage, remotingwire.Success, "b1", "topic=other")
		responseText(admin, remotingwire.InvokeBrokerToResetOffset, "group=g", "topic=other", "offset=1")
		assert.Contains(t, admin.Call(remotingwire.UpdateConsumerOffset, remotingwire.InvalidParameter, "", "topic=other",
			"commitOffset=0").Remark, "gRPC clients read")
		assert.Contains(t, responseText(admin, remotingwire.GetConsumeStats, "topic=other"), `"consumerOffset":1`)
	})
}

func TestTheOffsetOfARemotingPullLeavesANewerCommitAlone(t *testing.T) {
	administer(t, func(_ *testrig.Client, leaving, app *testrig.RemotingClient) {
		app.Call(remotingwire.UpdateConsumerOffset, remotingwire.Success, "", "commitOffset=0")
		leaving.Call(remotingwire.PullMessage, remotingwire.Success, "", "queueOffset=1", "sysFlag=5", "commitOffset=1")
		app.Call(remotingwire.UpdateConsumerOffset, remotingwire.Success, "", "commitOffset=3")
		responseText(leaving, remotingwire.UnregisterClient)
		assert.Equal(t, "3", storedOffset(app))
	})
}

func TestTheOffsetOfARemotingPullLeavesAnUnwrittenCommitAlone(t *testing.T) {
	administer(t, func(c *testrig.Client, admin, app *testrig.RemotingClient) {
		app.Call(remotingwire.UpdateConsumerOffset, remotingwire.Success, "", "commitOffset=0")
		app.Post(remotingwire.UpdateConsumerOffset, "", "commitOffset=2") // the next commit waits for this write
		app.Post(remotingwire.UpdateConsumerOffset, "", "commitOffset=3")
		app.Post(remotingwire.PullMessage, "", "queueOffset=1", "sysFlag=5", "commitOffset=1")
		c.Idle(2 * time.Second)
		assert.Equal(t, "3", storedOffset(admin))
	})
}

func TestARemotingGroupIsListedFromItsFirstHeartbeat(t *testing.T) {
	administer(t, func(c *testrig.Client, admin, app *testrig.RemotingClient) {
		app.Call(remotingwire.Heartbeat, remotingwire.Success, `{"clientID":"app","consumerDataSet":[`+
			`{"groupName":"broadcast","messageModel":"BROADCASTING"},`+
			`{"groupName":"pull","subscriptionDataSet":[{"topic":"%RETRY%other"}]},`+
			`{"groupName":"push","subscriptionDataSet":[{"topic":"%RETRY%push"}]}]}`)
		assert.Regexp(t, `"broadcast".*"pull".*"push"`, responseText(admin, remotingwire.GetAllSubscriptionGroupConfig))
		app.Close()
		c.Idle(2 * time.Second)
		assert.Contains(t, responseText(admin, remotingwire.GetAllSubscriptionGroupConfig), `"push"`)
		assert.JSONEq(t, `{"topicList":["%RETRY%push","orders"]}`,
			responseText(admin, remotingwire.GetAllTopicListFromNameServer))
	})
}

func TestRemotingListsTheNamesThatClientsUse(t *testing.T) {
	administer(t, func(_ *testrig.Client, admin, app *testrig.RemotingClient) {
		updateTopic(admin, remotingwire.Success, 1, "topic=eu|sales")
		assert.Contains(t, responseText(app, remotingwire.GetAllTopicListFromNameServer), `"eu|sales"`)
		for _, group := range []string{strings.Repeat("g", 255), "eu|billing"} {
			admin.Call(remotingwire.UpdateAndCreateSubscriptionGroup, remotingwire.Success,
				fmt.Sprintf(`{"groupName":%q,"consumeEnable":false}`, group))
			assert.Contains(t, responseText(app, remotingwire.GetAllSubscriptionGroupConfig),
				fmt.Sprintf(`"groupName":%q,"consumeEnable":false`, group))
		}
		app.Call(remotingwire.Heartbeat, remotingwire.Success,
			`{"clientID":"app","consumerDataSet":[{"groupName":"g","subscriptionDataSet":[{"topic":"eu|sales"}]}]}`)
		for _, code := range []int16{
			remotingwire.GetAllTopicConfig, remotingwire.GetTopicStatsInfo, remotingwire.GetConsumeStats,
			remotingwire.GetConsumerConnectionList,
		} {
			text := responseText(admin, code, "topic=eu|sales")
			assert.Contains(t, text, `"eu|sales"`)
			assert.NotContains(t, text, "eu-")
		}
		assert.JSONEq(t, `{"groupList":["g"]}`, responseText(admin, remotingwire.QueryTopicConsumeByWho, "topic=eu|sales"))
	})
}

func TestRemotingCountsWhatAGroupHasFinishedInADay(t *testing.T) {
	administer(t, func(c *testrig.Client, admin, app *testrig.RemotingClient) {
		traffic := func() string {
			return responseText(admin, remotingwire.ViewBrokerStatsData, "statsName=GROUP_GET_NUMS", "statsKey=orders@g")
		}
		assert.Contains(t, traffic(), `"statsDay":{"sum":0,`)
		pullFrom(app, 0, remotingwire.Success)
		app.Call(remotingwire.UpdateConsumerOffset, remotingwire.Success, "", "commitOffset=2")
		app.Close()
		c.Idle(80 * time.Second)
		assert.Regexp(t, `"statsDay":{"sum":2,.*"statsHour":{"sum":2,.*"statsMinute":{"sum":0,`, traffic())
		admin.Call(remotingwire.UpdateConsumerOffset, remotingwire.Success, "", "commitOffset=9") // beyond the log
		assert.Contains(t, traffic(), `"statsDay":{"sum":3,`)
	})
}
