package remoting_test

import (
	"encoding/binary"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/weirmq/weir/broker/internal/testrig"
	"github.com/weirmq/weir/broker/messaging/remoting/remotingwire"
)

const retryTopic, deadTopic = "%RETRY%g", "%DLQ%g"

// pulledMessage is one of the messages in the response to a pull.
type pulledMessage struct {
	position, born int64
	flag, retries  uint32
	body           string
	properties     remotingwire.Properties
}

func decodePulled(b []byte) (list []pulledMessage) {
	const flagAt, positionAt, bornAt, retriesAt, bodyAt = 16, 28, 40, 72, 88
	order := binary.BigEndian
	for ; len(b) > 0; b = b[order.Uint32(b):] {
		topicAt := bodyAt + order.Uint32(b[bodyAt-4:])
		list = append(list, pulledMessage{
			position: int64(order.Uint64(b[positionAt:])), born: int64(order.Uint64(b[bornAt:])),
			flag: order.Uint32(b[flagAt:]), retries: order.Uint32(b[retriesAt:]), body: string(b[bodyAt:topicAt]),
			properties: remotingwire.Properties(b[topicAt+1+uint32(b[topicAt])+2 : order.Uint32(b)]),
		})
	}
	return list
}

// pullAll requires that queue 0 of a topic has exactly these bodies.
func pullAll(k *testrig.RemotingClient, topic string, want ...string) []pulledMessage {
	k.T.Helper()
	list := decodePulled(k.Call(remotingwire.PullMessage, remotingwire.Success, "", "topic="+topic, "queueOffset=0",
		"sysFlag=4").Body)
	var got []string
	for _, m := range list {
		got = append(got, m.body)
	}
	k.Expect(assert.Equal(k.T, want, got), "the expected messages are pulled")
	return list
}

// sendAndPull creates a topic with one message.
func sendAndPull(k *testrig.RemotingClient, topic, body string, fields ...string) pulledMessage {
	k.T.Helper()
	k.Call(remotingwire.GetRouteInfoByTopic, remotingwire.Success, "", "topic="+topic)
	k.Call(remotingwire.SendMessage, remotingwire.Success, body, append(fields, "topic="+topic)...)
	return pullAll(k, topic, body)[0]
}

// sendBack has only the fields that RocketMQ requires, unless it is given more. It waits until the retry is due.
func sendBack(k *testrig.RemotingClient, m pulledMessage, want int16, fields ...string) {
	k.T.Helper()
	k.Call(remotingwire.ConsumerSendMsgBack, want, "",
		append([]string{"group=g", "delayLevel=1", fmt.Sprint("offset=", m.position)}, fields...)...)
	k.Must(k.Host.Sleep(k.Scope, 3*time.Second))
}

func storedOffset(k *testrig.RemotingClient) string {
	return k.Call(remotingwire.QueryConsumerOffset, remotingwire.Success, "").Fields.Get("offset")
}

func TestASendBackNeedsOnlyItsPosition(t *testing.T) {
	r := testrig.NewRocketMQCluster(t)
	r.Do(r.Broker(1), func(c *testrig.Client) {
		k := c.Remoting(r.Broker(1), "a")
		first, second := sendAndPull(k, "a|b", "first"), sendAndPull(k, "shop%orders", "second")
		sendBack(k, first, remotingwire.Success)
		sendBack(c.Remoting(r.Broker(2), "a"), second, remotingwire.Success)
		sendBack(k, second, remotingwire.Success, "originTopic=a|b", "originMsgId=wrong")
		retries := pullAll(k, retryTopic, "first", "second", "second")
		for i, topic := range []string{"a|b", "shop%orders", "shop%orders"} {
			assert.Equal(t, topic, retries[i].properties.Get("RETRY_TOPIC"))
			assert.EqualValues(t, 1, retries[i].retries)
		}
		sendBack(k, retries[0], remotingwire.Success, "maxReconsumeTimes=1")
		pullAll(k, deadTopic, "first")

		for _, position := range []int64{-1, second.position + 1, second.position + 1<<50} {
			sendBack(k, pulledMessage{position: position}, remotingwire.InvalidParameter)
		}
		k.Call(remotingwire.UpdateConsumerOffset, remotingwire.Success, "", "topic=shop%orders", "commitOffset=5")
	})
}

// withoutStream is the first message of queue 0 in the form of position that names no topic. Brokers give that form to
// high offsets, and gave it to all below feature level 8.
var withoutStream = pulledMessage{position: 0}

func TestASendBackWhosePositionNamesNoTopic(t *testing.T) {
	r := testrig.NewRocketMQCluster(t)
	r.Do(r.Broker(1), func(c *testrig.Client) {
		k := c.Remoting(r.Broker(1), "a")
		sendAndPull(k, "a", "of a")
		m := withoutStream
		sendBack(k, m, remotingwire.Success)
		sendAndPull(k, "b", "of b", "properties=UNIQ_KEY\x01B1")
		sendBack(k, m, remotingwire.Success, "originMsgId=B1")
		sendBack(c.Remoting(r.Broker(2), "a"), m, testrig.NoResponse)
		sendBack(c.Remoting(r.Broker(2), "a"), m, remotingwire.Success, "originTopic=a")
		pullAll(k, retryTopic, "of a", "of b", "of a")
		sendBack(k, m, remotingwire.Success, "delayLevel=-1")
		assert.Equal(t, "2",
			k.Call(remotingwire.GetMaxOffset, remotingwire.Success, "", "topic="+deadTopic).Fields.Get("offset"),
			"either may be meant")
	})
}

func setRetryTopic(c *testrig.Client, name, value string) {
	request := testrig.AlterOf(testrig.Setting(name, value))
	request.Resources[0].ResourceName = ".RETRY.g"
	assert.Zero(c.T, c.Alter(request).ErrorCode)
}

func TestNoCommitPassesAFailedSendBack(t *testing.T) {
	body := strings.Repeat("x", 2000)
	for _, cause := range []struct{ setting, broken, repaired string }{
		{"max.message.bytes", "1000", "100000"}, {"cleanup.policy", "compact", "delete"},
	} {
		r := testrig.NewRocketMQCluster(t)
		r.Do(r.Broker(1), func(c *testrig.Client) {
			k := c.Remoting(r.Broker(1), "a")
			m := sendAndPull(k, testrig.Topic, body)
			k.Call(remotingwire.GetMaxOffset, remotingwire.Success, "", "topic="+retryTopic)
			setRetryTopic(c, cause.setting, cause.broken)
			sendBack(k, m, testrig.NoResponse)
			k.Close() // as C++ clients do after a timeout
			assert.Contains(t,
				k.Call(remotingwire.UpdateConsumerOffset, remotingwire.InvalidParameter, "", "commitOffset=1").Remark,
				"stays at offset 0")
			k.Call(remotingwire.PullMessage, remotingwire.PullNotFound, "", "queueOffset=1", "sysFlag=5", "commitOffset=1")
			assert.Equal(t, "0", storedOffset(k))
			k.Call(remotingwire.UpdateConsumerOffset, remotingwire.Success, "", "commitOffset=1", "consumerGroup=other")

			setRetryTopic(c, cause.setting, cause.repaired)
			k.Call(remotingwire.UpdateConsumerOffset, remotingwire.Success, "", "commitOffset=1")
			assert.Equal(t, "1", storedOffset(k))
			c.Idle(3 * time.Second)
			pullAll(k, retryTopic, body)
		})
	}
}

func TestAFailedSendBackOutlastsItsBroker(t *testing.T) {
	r := testrig.NewRocketMQCluster(t)
	r.Do(r.Broker(1), func(c *testrig.Client) {
		k := c.Remoting(r.Broker(1), "a")
		m := sendAndPull(k, testrig.Topic, "job")
		k.Call(remotingwire.GetMaxOffset, remotingwire.Success, "", "topic="+retryTopic)
		k.Call(remotingwire.GetRouteInfoByTopic, remotingwire.Success, "", "topic="+deadTopic)
		setRetryTopic(c, "cleanup.policy", "compact")
		sendBack(k, m, testrig.NoResponse, "maxReconsumeTimes=3")
	})
	for _, m := range r.Nodes {
		r.Kill(m)
		r.Revive(m)
	}
	r.Do(r.Broker(2), func(c *testrig.Client) {
		c.Idle(10 * time.Second)
		k := c.Remoting(r.Broker(2), "a")
		assert.Contains(t,
			k.Call(remotingwire.UpdateConsumerOffset, remotingwire.InvalidParameter, "", "commitOffset=1").Remark,
			"stays at offset 0")
		assert.Contains(t, c.Remoting(r.Broker(1), "a").Call(remotingwire.UpdateConsumerOffset, remotingwire.InvalidParameter,
			"", "commitOffset=1").Remark, "stays at offset 0")
		setRetryTopic(c, "cleanup.policy", "delete")
		k.Call(remotingwire.UpdateConsumerOffset, remotingwire.Success, "", "commitOffset=1")
		assert.Equal(t, "1", storedOffset(k))
		c.Idle(3 * time.Second)
		pullAll(k, retryTopic, "job")
	})
}

func TestASendBackFindsItsTopicBesideAWaitingPull(t *testing.T) {
	r := testrig.NewRocketMQCluster(t)
	r.Do(r.Broker(1), func(c *testrig.Client) {
		k := c.Remoting(r.Broker(1), "a")
		sendAndPull(k, testrig.Topic, "job")
		k.Close()
		k.Call(remotingwire.PullMessage, testrig.NoResponse, "", "queueOffset=1", "sysFlag=6", "suspendTimeoutMillis=20000")
		sendBack(k, withoutStream, remotingwire.Success)
		pullAll(k, retryTopic, "job")
	})
}

func TestAClientsOwnCopyEndsAFailedSendBack(t *testing.T) {
	r := testrig.NewRocketMQCluster(t)
	r.Do(r.Broker(1), func(c *testrig.Client) {
		k := c.Remoting(r.Broker(1), "a")
		sendBack(k, sendAndPull(k, testrig.Topic, "job"), remotingwire.InvalidParameter, "originMsgId=A1",
			"maxReconsumeTimes=many")
		k.Call(remotingwire.SendMessage, remotingwire.Success, "copy", "topic="+retryTopic,
			"properties=ORIGIN_MESSAGE_ID\x01A1")
		k.Call(remotingwire.UpdateConsumerOffset, remotingwire.Success, "", "commitOffset=1")
		c.Idle(3 * time.Second)
		pullAll(k, retryTopic, "copy")
	})
}

func TestASendBackKeepsToTenantsAndSurvivesAFailedLogin(t *testing.T) {
	r := testrig.NewRocketMQTenants(t)
	r.Do(r.Broker(1), func(c *testrig.Client) {
		as := func(key testrig.AccessKey) *testrig.RemotingClient {
			return &testrig.RemotingClient{Client: c.At(testrig.SignedRemotingPort), Key: key}
		}
		root, b := c.Remoting(r.Broker(1), "root"), as(r.Keys["b"])
		foreign := sendAndPull(root, testrig.Topic, "of no tenant")
		sendBack(b, foreign, remotingwire.InvalidParameter)
		key, _ := c.CreateKey("stranger")
		sendBack(as(key), foreign, testrig.NoResponse)
		root.Call(remotingwire.UpdateConsumerOffset, remotingwire.Success, "", "commitOffset=1")

		own := sendAndPull(b, testrig.Topic, "its own")
		b.Key.Secret = "wrong"
		sendBack(b, own, testrig.NoResponse)
		b.Key = r.Keys["b"]
		b.Call(remotingwire.UpdateConsumerOffset, remotingwire.Success, "", "commitOffset=1")
		c.Idle(3 * time.Second)
		pullAll(b, retryTopic, "its own")
		assert.Equal(t, "0",
			root.Call(remotingwire.GetMaxOffset, remotingwire.Success, "", "topic="+retryTopic).Fields.Get("offset"))
	})
}
