package broker_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/weirmq/weir/fault"
	"github.com/weirmq/weir/metadata"
)

// The codes of administrators' requests.
const (
	mqUpdateTopic, mqUpdateTopics, mqDeleteTopic, mqDeleteRoute = 17, 18, 215, 216
	mqTopics, mqTopicConfigs, mqTopicConfig, mqTopicStatus      = 206, 21, 351, 202
	mqUpdateGroup, mqGroups, mqGroupConfig, mqDeleteGroup       = 200, 201, 352, 207
	mqConsumers, mqProgress, mqReaders, mqReset                 = 203, 208, 300, 222
	mqBrokerStatus, mqStatistics                                = 28, 315
)

// text returns the body of the response to a request that must succeed.
func (k *remoter) text(code int16, fields ...string) string {
	k.t.Helper()
	return string(k.call(code, 0, "", fields...).Body)
}

func (k *remoter) updateTopic(want int16, queues int, fields ...string) (remark string) {
	k.t.Helper()
	counts := []string{fmt.Sprint("readQueueNums=", queues), fmt.Sprint("writeQueueNums=", queues)}
	return k.call(mqUpdateTopic, want, "", append(counts, fields...)...).Remark
}

// pullFrom expects a code, and returns the next offset.
func (k *remoter) pullFrom(offset int, want int16) string {
	k.t.Helper()
	return k.call(11, want, "", "sysFlag=4", fmt.Sprint("queueOffset=", offset)).Fields.Get("nextBeginOffset")
}

// administer runs a script with clients of two brokers, and with three messages in the one queue of wireTopic.
func administer(t *testing.T, script func(c *wire, admin, app *remoter)) {
	r := rocketCluster(t, metadata.LevelNewest)
	r.do(r.broker(1), func(c *wire) {
		admin, app := c.remoter(r.broker(1), "admin"), c.remoter(r.broker(2), "app")
		admin.updateTopic(0, 1)
		for _, body := range []string{"a1", "a2", "a3"} {
			app.call(10, 0, body)
		}
		script(c, admin, app)
	})
}

func TestRemotingAdministersTopics(t *testing.T) {
	administer(t, func(_ *wire, admin, app *remoter) {
		admin.updateTopic(0, 2, "order=true", "attributes=+message.type=FIFO")
		app.updateTopic(0, 2)
		assert.Contains(t, admin.updateTopic(29, 1), "cannot reduce")
		for field, want := range map[string]string{
			"readQueueNums=8": "same number", "perm=4": "perm is 4", "perm=x": "integer", "topicSysFlag=1": "units",
			"topicFilterType=MULTI_TAG": "SINGLE_TAG", "attributes=+cleanup.policy=COMPACTION": "only DELETE",
			"attributes=+colour=red": "colour", "topic=a b": "letters", "topic=%RETRY%g": "one queue",
		} {
			assert.Contains(t, admin.updateTopic(29, 3, field), want)
		}
		const valid = `{"topicConfigList":[{"topicName":"eu%sales","readQueueNums":1,"writeQueueNums":1,"perm":6}`
		assert.Contains(t, admin.call(mqUpdateTopics, 29, valid+`,{"topicName":"bad"}]}`).Remark, `"bad"`)
		assert.JSONEq(t, `{"topicList":["orders"]}`, app.text(mqTopics))
		admin.call(mqUpdateTopics, 0, valid+"]}")
		assert.Contains(t, app.text(mqTopicConfig), `"writeQueueNums":2`)

		admin.text(mqDeleteRoute) // which deletes no messages
		assert.Regexp(t, `"queueId":0}:{"minOffset":0,"maxOffset":3,"lastUpdateTimestamp":[1-9]`, app.text(mqTopicStatus))
		for _, code := range []int16{mqDeleteTopic, mqDeleteTopic, 105, mqDeleteRoute} { // the Go client asks for a route
			admin.text(code)
		}
		assert.JSONEq(t, `{"topicList":["eu%sales"]}`, app.text(mqTopics))
		app.call(mqTopicStatus, 17, "")
	})
}

func TestRemotingGroupSettingsApplyOrAreRefused(t *testing.T) {
	administer(t, func(c *wire, admin, app *remoter) {
		update := func(want int16, setting string) string {
			defer c.idle(time.Second)
			return admin.call(mqUpdateGroup, want, `{"groupName":"g",`+setting+"}").Remark
		}
		for _, setting := range []string{
			`"retryMaxTimes":25`, `"retryQueueNums":2`, `"groupRetryPolicy":{"type":"EXPONENTIAL"}`, `"brokerId":1`,
			`"notifyConsumerIdsChangedEnable":false`, `"consumeTimeoutMinute":1`, `"attributes":{"+a":"b"}`,
		} {
			assert.Contains(t, update(29, setting), strings.Split(setting, `"`)[1])
		}
		admin.text(105, "topic=%RETRY%g") // as mqadmin asks before it looks at a group
		assert.JSONEq(t, `{"subscriptionGroupTable":{}}`, app.text(mqGroups))

		update(0, `"consumeEnable":false`)
		assert.Contains(t, app.text(mqGroups), `"groupName":"g","consumeEnable":false`)
		app.pullFrom(0, 16)
		grpc := c.rocket(rocketPort)
		assert.Regexp(t, "^FORBIDDEN.*consumeEnable", grpc.statusIn(grpc.call("ReceiveMessage", grpc.receiveRequest(0))))

		update(0, `"consumeBroadcastEnable":false,"retryMaxTimes":1`)
		app.pullFrom(0, 0)
		app.call(10, 0, "given up", "topic=%RETRY%g", "reconsumeTimes=2")
		assert.Contains(t, admin.text(mqTopicStatus, "topic=%DLQ%g"), `"maxOffset":1`)
		app.call(15, 0, "", "commitOffset=2")
		app.call(34, 0, `{"clientID":"app","consumerDataSet":[{"groupName":"g","messageModel":"BROADCASTING"}]}`)
		app.pullFrom(0, 16)
		assert.Contains(t, admin.call(mqReset, 29, "", "group=g", "timestamp=0").Remark, "broadcast")
		assert.Contains(t, admin.call(mqDeleteGroup, 29, "", "groupName=g").Remark, "stop them")

		app.text(35)
		admin.text(mqDeleteGroup, "groupName=g")
		assert.Contains(t, app.text(mqGroupConfig, "group=g"), `"retryMaxTimes":16`)
		assert.Equal(t, "2", app.storedOffset())
		admin.text(mqDeleteGroup, "groupName=g", "cleanOffset=true")
		assert.JSONEq(t, `{"subscriptionGroupTable":{}}`, app.text(mqGroups))
		assert.Equal(t, "0", app.storedOffset())
	})
}

func TestRemotingShowsTheConsumersOfOtherBrokers(t *testing.T) {
	administer(t, func(c *wire, admin, app *remoter) {
		admin.call(mqConsumers, 206, "")
		app.subscribe("x || y", 1)
		assert.Regexp(t, `"clientId":"app","language":"JAVA".*"tagsSet":\["x","y"\]`, admin.text(mqConsumers))
		assert.JSONEq(t, `{"groupList":["g"]}`, admin.text(mqReaders))
		app.pullFrom(0, 0)
		app.call(15, 0, "", "commitOffset=1")
		c.idle(11 * time.Second)
		assert.Regexp(t, `"brokerOffset":3,"consumerOffset":1,"pullOffset":3,"lastTimestamp":[1-9].*"consumeTps":0.05`,
			admin.text(mqProgress, "topic="))
		assert.Regexp(t, `"getTransferredTps":"0.05".*"putTps":"0.05"`, admin.text(mqBrokerStatus))
		c.idle(time.Minute)
		assert.Contains(t, admin.text(mqProgress), `"consumeTps":0.00`)
		assert.Regexp(t, `"statsHour":{"sum":3.*"statsMinute":{"sum":0`,
			admin.text(mqStatistics, "statsName=TOPIC_PUT_NUMS", "statsKey=orders"))
	})
}

func TestRemotingResetsARunningConsumer(t *testing.T) {
	administer(t, func(_ *wire, admin, app *remoter) {
		admin.call(mqReset, 26, "", "group=g", "timestamp=0")
		app.subscribe("*", 1)
		assert.True(t, app.locks())
		app.call(11, 19, "", "queueOffset=3", "sysFlag=1", "commitOffset=3")
		admin.call(mqReset, 29, "", "group=g", "offset=4")
		admin.call(mqReset, 29, "", "group=g")

		assert.Contains(t, admin.text(mqReset, "group=g", "timestamp=0", "queueId=-1"), `"queueId":0}:0}`)
		assert.Equal(t, "0", app.pullFrom(3, 21))
		app.call(15, 0, "", "commitOffset=3")
		assert.Equal(t, "0", admin.storedOffset())
		assert.False(t, admin.locks())
		app.pullFrom(0, 0)
		app.call(15, 0, "", "commitOffset=1")
		assert.Contains(t, admin.text(mqReset, "group=g", "timestamp=-1", "isForce=false"), `"queueId":0}:1}`)
		app.pullFrom(3, 19)

		admin.text(mqReset, "group=g", "timestamp=-1", "isForce=true")
		assert.Equal(t, "3", app.pullFrom(3, 21), "it must drop the messages that it holds")
		app.pullFrom(3, 19)

		app.close() // it misses the news, and comes back with its old position
		admin.text(mqReset, "group=g", "offset=2")
		app.call(15, 0, "", "commitOffset=3")
		assert.Equal(t, "2", app.pullFrom(3, 21))
	})
}

func TestRemotingAdministersAGroupOfGRPCClients(t *testing.T) {
	administer(t, func(c *wire, _, admin *remoter) {
		grpc := c.rocket(rocketPort)
		for _, m := range grpc.expect(2, "a1#1", "a2#1", "a3#1") {
			assert.Equal(t, rocketOK, grpc.ack(m))
		}
		c.idle(6 * time.Second)
		assert.Contains(t, admin.text(mqGroups), `"groupName":"g"`)
		assert.JSONEq(t, `{"groupList":["g"]}`, admin.text(mqReaders))
		assert.Contains(t, admin.text(mqProgress, "topic="), `"consumerOffset":3`)
		admin.text(mqReset, "group=g", "offset=2")
		grpc.expect(2, "a3#1")
		admin.text(mqDeleteGroup, "groupName=g", "cleanOffset=true")
		assert.JSONEq(t, `{"groupList":[]}`, admin.text(mqReaders))
	})
}

func TestRemotingAdministrationKeepsToTenantsAndACLs(t *testing.T) {
	r := rocketTenants(t)
	r.do(r.broker(1), func(c *wire) {
		as := func(key accessKey) *remoter {
			return &remoter{wire: c.rocket(signedRemotingPort).wire, key: key, id: "x"}
		}
		key, _ := c.createKey("stranger")
		a, b, stranger := as(r.keys["a"]), as(r.keys["b"]), as(key)
		b.updateTopic(0, 3)
		b.call(15, 0, "", "commitOffset=0")
		b.subscribe("*", 1)
		assert.NotContains(t, a.updateTopic(16, 3), "ns.") // beyond its limit
		a.call(mqConsumers, 206, "")
		a.call(mqBrokerStatus, 16, "")
		a.text(mqDeleteTopic)
		for _, code := range []int16{mqTopics, mqTopicConfigs, mqGroups} {
			assert.NotRegexp(t, `orders|g"`, a.text(code)+stranger.text(code))
		}
		for _, code := range []int16{mqTopics, mqTopicConfigs, mqGroups, mqProgress, mqConsumers, mqReaders} {
			assert.Regexp(t, `"(orders|g)"`, b.text(code))
			assert.NotContains(t, b.text(code), "ns%")
		}
		stranger.updateTopic(16, 1)
		stranger.call(mqUpdateGroup, 16, `{"groupName":"g"}`)
		for _, code := range []int16{
			mqDeleteTopic, mqDeleteRoute, mqTopicConfig, mqTopicStatus, mqGroupConfig, mqDeleteGroup, mqConsumers,
			mqProgress, mqReaders, mqReset, mqBrokerStatus, mqStatistics,
		} {
			stranger.call(code, 16, "", "group=g", "groupName=g", "statsName=TOPIC_PUT_NUMS", "statsKey=orders")
		}
	})
}

func TestRemotingAdministrationIsLogged(t *testing.T) {
	g := newGuarded(t, metadata.LevelNewest)
	g.play(func(s scene) {
		s.rule("allow ann TOPIC orders", "allow ann GROUP g")
		g.changes = nil
		k := s.annOnRemoting()
		k.updateTopic(0, 1)
		for range 2 { // a repetition changes nothing
			k.updateTopic(0, 2)
			k.call(mqUpdateGroup, 0, `{"groupName":"g","retryMaxTimes":3}`)
		}
		k.text(mqReset, "group=g", "timestamp=0")
		s.assertLogged("SIGNED",
			"CreateTopic orders", "CreatePartitions orders", "CreateTopic .RETRY.g", "AlterGroup g", "ResetOffset g")
		k.text(mqDeleteGroup, "groupName=g", "cleanOffset=true")
		k.text(mqDeleteTopic)
		s.assertLogged("SIGNED", "DeleteGroup g", "AlterGroup g", "DeleteTopic .RETRY.g", "DeleteTopic orders")
	})
}

func TestRemotingAdministrationWaitsForItsFeatureLevel(t *testing.T) {
	r := rocketCluster(t, metadata.LevelDelivery)
	r.do(r.broker(1), func(c *wire) {
		assert.Contains(t, c.remoter(r.broker(1), "a").updateTopic(3, 1), "weir cluster upgrade")
	})
}

func TestRemotingPullsFromOutsideTheLogAreMoved(t *testing.T) {
	administer(t, func(_ *wire, _, app *remoter) {
		assert.Equal(t, "0", app.pullFrom(-1, 21))
		app.call(15, 0, "", "commitOffset=2")
		assert.Equal(t, "2", app.pullFrom(-1, 21), "the client commits this offset")
		assert.Equal(t, "3", app.pullFrom(1<<62, 21))
	})
}

func TestRemotingThrottlesByDelay(t *testing.T) {
	administer(t, func(c *wire, app, _ *remoter) {
		rates := []quotaOp{{Key: "producer_byte_rate", Value: 1000}, {Key: "consumer_byte_rate", Value: 1000}}
		assert.Zero(t, c.alterQuota([]quotaEntity{{Type: "user"}}, rates...).ErrorCode)
		app.call(10, 0, strings.Repeat("x", 13_500))
		assert.Greater(t, c.secondsOf(func() { app.call(10, 0, strings.Repeat("x", 60_000)) }), 3.0)
		const retriedByAllProducers = 1
		assert.InDelta(t, 2, c.secondsOf(func() { app.call(10, retriedByAllProducers, "x") }), 0.1)
		app.pullFrom(4, 0)
		assert.InDelta(t, 2, c.secondsOf(func() { assert.Equal(t, "1", app.pullFrom(1, 20)) }), 0.5)
	})
}

func TestALateRemotingCommitLeavesANewerOneAlone(t *testing.T) {
	r := rocketCluster(t, metadata.LevelNewest)
	r.do(r.broker(1), func(c *wire) {
		a, b := c.remoter(r.broker(1), "a"), c.remoter(r.broker(2), "b")
		a.updateTopic(0, 1)
		a.call(15, 0, "", "commitOffset=1")
		r.w.Inject(fault.Step{At: r.w.Now(), Target: "remoting.offset-commit", Kind: fault.CallLate, For: 2 * time.Second})
		a.call(15, 1, "", "commitOffset=5")
		b.call(15, 0, "", "commitOffset=9")
		c.idle(3 * time.Second)
		assert.Equal(t, "9", b.storedOffset())
		b.call(15, 0, "", "commitOffset=2") // on purpose
		assert.Equal(t, "2", a.storedOffset())
	})
}

func TestAnAbandonedRemotingConnectionLeavesANewerCommitAlone(t *testing.T) {
	administer(t, func(c *wire, abandoned, app *remoter) {
		abandoned.call(11, 0, "", "queueOffset=1", "sysFlag=5", "commitOffset=1")
		c.idle(6 * time.Second)
		app.call(15, 0, "", "commitOffset=3")
		abandoned.close()
		c.idle(2 * time.Second)
		assert.Equal(t, "3", app.storedOffset())
	})
}

func TestARemotingGroupThatKeepsItsOffsetsKeepsItsWaitingRetries(t *testing.T) {
	administer(t, func(c *wire, admin, app *remoter) {
		app.call(10, 0, "again", "topic=%RETRY%g", "properties=DELAY\x013")
		app.call(15, 0, "", "commitOffset=3")
		admin.text(mqDeleteGroup, "groupName=g")
		c.idle(15 * time.Second)
		assert.Contains(t, app.text(11, "topic=%RETRY%g", "sysFlag=4", "queueOffset=0"), "again")
	})
}

func TestAnUnforcedRemotingResetSkipsNothingForANewGroup(t *testing.T) {
	administer(t, func(_ *wire, admin, app *remoter) {
		admin.call(mqUpdateGroup, 0, `{"groupName":"g"}`)
		assert.Contains(t, admin.text(mqReset, "group=g", "timestamp=-1", "isForce=false"), `"queueId":0}:0}`)
		assert.Equal(t, "0", app.storedOffset())
	})
}

func TestRemotingResetsAGroupOfGRPCClientsInATopicThatItHasNotRead(t *testing.T) {
	administer(t, func(c *wire, _, admin *remoter) {
		c.rocket(rocketPort).expect(2, "a1#1", "a2#1", "a3#1")
		admin.updateTopic(0, 1, "topic=other")
		admin.call(10, 0, "b1", "topic=other")
		admin.text(mqReset, "group=g", "topic=other", "offset=1")
		assert.Contains(t, admin.call(15, 29, "", "topic=other", "commitOffset=0").Remark, "gRPC clients read")
		assert.Contains(t, admin.text(mqProgress, "topic=other"), `"consumerOffset":1`)
	})
}
