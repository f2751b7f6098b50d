package broker_test

import (
	"encoding/binary"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/weirmq/weir/broker/internal/messaging/remoting/remotingwire"
	"github.com/weirmq/weir/metadata"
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
func (k *remoter) pullAll(topic string, want ...string) []pulledMessage {
	k.t.Helper()
	list := decodePulled(k.call(11, 0, "", "topic="+topic, "queueOffset=0", "sysFlag=4").Body)
	var got []string
	for _, m := range list {
		got = append(got, m.body)
	}
	k.expect(assert.Equal(k.t, want, got), "the expected messages are pulled")
	return list
}

// sendAndPull creates a topic with one message.
func (k *remoter) sendAndPull(topic, body string, fields ...string) pulledMessage {
	k.t.Helper()
	k.call(105, 0, "", "topic="+topic)
	k.call(10, 0, body, append(fields, "topic="+topic)...)
	return k.pullAll(topic, body)[0]
}

// sendBack has only the fields that RocketMQ requires, unless it is given more. It waits until the retry is due.
func (k *remoter) sendBack(m pulledMessage, want int16, fields ...string) {
	k.t.Helper()
	k.call(36, want, "", append([]string{"group=g", "delayLevel=1", fmt.Sprint("offset=", m.position)}, fields...)...)
	k.must(k.h.Sleep(k.sc, 3*time.Second))
}

func (k *remoter) storedOffset() string { return k.call(14, 0, "").Fields.Get("offset") }

func TestASendBackNeedsOnlyItsPosition(t *testing.T) {
	r := rocketCluster(t, metadata.LevelNewest)
	r.do(r.broker(1), func(c *wire) {
		k := c.remoter(r.broker(1), "a")
		first, second := k.sendAndPull("a|b", "first"), k.sendAndPull("shop%orders", "second")
		k.sendBack(first, 0)
		c.remoter(r.broker(2), "a").sendBack(second, 0)
		k.sendBack(second, 0, "originTopic=a|b", "originMsgId=wrong")
		retries := k.pullAll(retryTopic, "first", "second", "second")
		for i, topic := range []string{"a|b", "shop%orders", "shop%orders"} {
			assert.Equal(t, topic, retries[i].properties.Get("RETRY_TOPIC"))
			assert.EqualValues(t, 1, retries[i].retries)
		}
		k.sendBack(retries[0], 0, "maxReconsumeTimes=1")
		k.pullAll(deadTopic, "first")

		for _, position := range []int64{-1, second.position + 1, second.position + 1<<50} {
			k.sendBack(pulledMessage{position: position}, 29)
		}
		k.call(15, 0, "", "topic=shop%orders", "commitOffset=5")
	})
}

func TestASendBackWithoutATopicBesideOlderBrokers(t *testing.T) {
	r := rocketCluster(t, metadata.LevelDelivery)
	r.do(r.broker(1), func(c *wire) {
		k := c.remoter(r.broker(1), "a")
		m := k.sendAndPull("a", "of a")
		assert.Zero(t, m.position, "the form that version 0.4.0 reads")
		k.sendBack(m, 0)
		k.sendAndPull("b", "of b", "properties=UNIQ_KEY\x01B1")
		k.sendBack(m, 0, "originMsgId=B1")
		c.remoter(r.broker(2), "a").sendBack(m, noResponse)
		c.remoter(r.broker(2), "a").sendBack(m, 0, "originTopic=a")
		k.pullAll(retryTopic, "of a", "of b", "of a")
		k.sendBack(m, 0, "delayLevel=-1")
		assert.Equal(t, "2", k.call(30, 0, "", "topic="+deadTopic).Fields.Get("offset"), "either may be meant")
	})
}

func (c *wire) setRetryTopic(name, value string) {
	request := alterOf(setting(name, value))
	request.Resources[0].ResourceName = ".RETRY.g"
	assert.Zero(c.t, c.altered(request).ErrorCode)
}

func TestNoCommitPassesAFailedSendBack(t *testing.T) {
	body := strings.Repeat("x", 2000)
	for _, cause := range []struct{ setting, broken, repaired string }{
		{"max.message.bytes", "1000", "100000"}, {"cleanup.policy", "compact", "delete"},
	} {
		r := rocketCluster(t, metadata.LevelNewest)
		r.do(r.broker(1), func(c *wire) {
			k := c.remoter(r.broker(1), "a")
			m := k.sendAndPull(wireTopic, body)
			k.call(30, 0, "", "topic="+retryTopic)
			c.setRetryTopic(cause.setting, cause.broken)
			k.sendBack(m, noResponse)
			k.close() // as C++ clients do after a timeout
			assert.Contains(t, k.call(15, 29, "", "commitOffset=1").Remark, "stays at offset 0")
			k.call(11, 19, "", "queueOffset=1", "sysFlag=5", "commitOffset=1")
			assert.Equal(t, "0", k.storedOffset())
			k.call(15, 0, "", "commitOffset=1", "consumerGroup=other")

			c.setRetryTopic(cause.setting, cause.repaired)
			k.call(15, 0, "", "commitOffset=1")
			assert.Equal(t, "1", k.storedOffset())
			c.idle(3 * time.Second)
			k.pullAll(retryTopic, body)
		})
	}
}

func TestAFailedSendBackOutlastsItsBroker(t *testing.T) {
	r := rocketCluster(t, metadata.LevelNewest)
	r.do(r.broker(1), func(c *wire) {
		k := c.remoter(r.broker(1), "a")
		m := k.sendAndPull(wireTopic, "job")
		k.call(30, 0, "", "topic="+retryTopic)
		k.call(105, 0, "", "topic="+deadTopic)
		c.setRetryTopic("cleanup.policy", "compact")
		k.sendBack(m, noResponse, "maxReconsumeTimes=3")
	})
	for _, m := range r.members {
		r.kill(m)
		r.revive(m)
	}
	r.do(r.broker(2), func(c *wire) {
		c.idle(10 * time.Second)
		k := c.remoter(r.broker(2), "a")
		assert.Contains(t, k.call(15, 29, "", "commitOffset=1").Remark, "stays at offset 0")
		assert.Contains(t, c.remoter(r.broker(1), "a").call(15, 29, "", "commitOffset=1").Remark, "stays at offset 0")
		c.setRetryTopic("cleanup.policy", "delete")
		k.call(15, 0, "", "commitOffset=1")
		assert.Equal(t, "1", k.storedOffset())
		c.idle(3 * time.Second)
		k.pullAll(retryTopic, "job")
	})
}

func TestAFailedSendBackDoesNotMoveALaterOffsetBack(t *testing.T) {
	r := rocketCluster(t, metadata.LevelDelivery) // where another broker's commit can pass it
	r.do(r.broker(1), func(c *wire) {
		k := c.remoter(r.broker(1), "a")
		m := k.sendAndPull(wireTopic, "job")
		k.call(30, 0, "", "topic="+retryTopic)
		c.setRetryTopic("cleanup.policy", "compact")
		k.sendBack(m, noResponse)
		c.remoter(r.broker(2), "b").call(15, 0, "", "commitOffset=1")
		assert.Equal(t, "1", k.storedOffset())
		k.call(15, 0, "", "commitOffset=1")

		c.setRetryTopic("cleanup.policy", "delete")
		k.call(15, 0, "", "commitOffset=1")
		c.idle(3 * time.Second)
		k.pullAll(retryTopic, "job")
	})
}

func TestASendBackFindsItsTopicBesideAWaitingPullAtLevel7(t *testing.T) {
	r := rocketCluster(t, metadata.LevelDelivery)
	r.do(r.broker(1), func(c *wire) {
		k := c.remoter(r.broker(1), "a")
		m := k.sendAndPull(wireTopic, "job")
		k.close()
		k.call(11, noResponse, "", "queueOffset=1", "sysFlag=6", "suspendTimeoutMillis=20000")
		k.sendBack(m, 0)
		k.pullAll(retryTopic, "job")
	})
}

func TestAClientsOwnCopyEndsAFailedSendBack(t *testing.T) {
	r := rocketCluster(t, metadata.LevelNewest)
	r.do(r.broker(1), func(c *wire) {
		k := c.remoter(r.broker(1), "a")
		k.sendBack(k.sendAndPull(wireTopic, "job"), 29, "originMsgId=A1", "maxReconsumeTimes=many")
		k.call(10, 0, "copy", "topic="+retryTopic, "properties=ORIGIN_MESSAGE_ID\x01A1")
		k.call(15, 0, "", "commitOffset=1")
		c.idle(3 * time.Second)
		k.pullAll(retryTopic, "copy")
	})
}

func TestASendBackKeepsToTenantsAndSurvivesAFailedLogin(t *testing.T) {
	r := rocketTenants(t)
	r.do(r.broker(1), func(c *wire) {
		as := func(key accessKey) *remoter { return &remoter{wire: c.rocket(signedRemotingPort).wire, key: key} }
		root, b := c.remoter(r.broker(1), "root"), as(r.keys["b"])
		foreign := root.sendAndPull(wireTopic, "of no tenant")
		b.sendBack(foreign, 29)
		key, _ := c.createKey("stranger")
		as(key).sendBack(foreign, noResponse)
		root.call(15, 0, "", "commitOffset=1")

		own := b.sendAndPull(wireTopic, "its own")
		b.key.secret = "wrong"
		b.sendBack(own, noResponse)
		b.key = r.keys["b"]
		b.call(15, 0, "", "commitOffset=1")
		c.idle(3 * time.Second)
		b.pullAll(retryTopic, "its own")
		assert.Equal(t, "0", root.call(30, 0, "", "topic="+retryTopic).Fields.Get("offset"))
	})
}
