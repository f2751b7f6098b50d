package remoting_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/broker/importwire"
	"github.com/weirmq/weir/broker/internal/testrig"
	"github.com/weirmq/weir/broker/messaging/remoting/remotingwire"
	"github.com/weirmq/weir/controller/metadata/metadatapb"
)

// highOffset is about where a partition continues after the loss of a WAL volume of the default size.
const highOffset int64 = 38_000_000_000_000_000

// pullHigh requires that a topic has so many messages from highOffset on.
func pullHigh(k *testrig.RemotingClient, topic string, want int) []pulledMessage {
	k.T.Helper()
	list := decodePulled(k.Call(remotingwire.PullMessage, remotingwire.Success, "", "topic="+topic,
		fmt.Sprint("queueOffset=", highOffset), "sysFlag=4").Body)
	k.Expect(len(list) == want, "%s has %d messages, not %d", topic, want, len(list))
	return list
}

func TestRemotingRetriesAtHighOffsets(t *testing.T) {
	r := testrig.NewRocketMQCluster(t)
	r.Do(r.Broker(1), func(c *testrig.Client) {
		for _, name := range []string{testrig.Topic, ".RETRY.g"} {
			c.ChangeImport(importwire.Create, importwire.Change{Name: name, Starts: []int64{highOffset}})
			c.ChangeImport(importwire.Promote, importwire.Change{Name: name, Ends: []int64{highOffset}})
		}
		k := c.Remoting(r.Broker(1), "a")
		id := k.Call(remotingwire.SendMessage, remotingwire.Success, "job").Fields.Get("msgId")
		m := pullHigh(k, testrig.Topic, 1)[0]
		sendBack(k, m, remotingwire.Success, "originMsgId="+id)
		sendBack(c.Remoting(r.Broker(2), "a"), m, remotingwire.Success, "originTopic="+testrig.Topic)
		sendBack(k, pullHigh(k, retryTopic, 2)[0], remotingwire.Success, "maxReconsumeTimes=1")
		pullAll(k, deadTopic, "job")

		setRetryTopic(c, "cleanup.policy", "compact")
		sendBack(k, m, testrig.NoResponse)
		past := fmt.Sprint("commitOffset=", highOffset+1)
		assert.Contains(t, k.Call(remotingwire.UpdateConsumerOffset, remotingwire.InvalidParameter, "", past).Remark,
			fmt.Sprint("stays at offset ", highOffset))
		setRetryTopic(c, "cleanup.policy", "delete")
		k.Call(remotingwire.UpdateConsumerOffset, remotingwire.Success, "", past)
		c.Idle(3 * time.Second)
		pullHigh(k, retryTopic, 3)
	})
}

func TestRemotingRetriesOnBothSidesOfAnAcceptedLoss(t *testing.T) {
	r := testrig.NewRocketMQCluster(t)
	r.Do(r.Broker(1), func(c *testrig.Client) { sendAndPull(c.Remoting(r.Broker(1), "a"), testrig.Topic, "before") })
	dead := r.Broker(r.Partition(testrig.Topic, 0).Owner)
	alive := r.Other(dead)
	r.Do(dead, func(c *testrig.Client) {
		c.Idle(30 * time.Second) // until it is uploaded
		k := c.Remoting(dead, "a")
		k.Call(remotingwire.SendMessage, remotingwire.Success, "corrupt")
		for queue := 1; queue < 4; queue++ { // a later write shows that the damage is no torn tail
			k.Call(remotingwire.SendMessage, remotingwire.Success, "behind", fmt.Sprint("queueId=", queue))
		}
	})
	_, st := r.LoseFromCorrupt(dead)
	accept := &metadatapb.AcceptLoss{
		Stream: st.ID, LeaderEpoch: st.Holes[0].LeaderEpoch, Operator: "test", NextStart: highOffset, To: &alive.ID,
	}
	require.Zero(t, r.Propose(alive, accept).GetRefusal())
	r.AwaitLeader(alive, 0)
	r.Do(alive, func(c *testrig.Client) {
		k := c.Remoting(alive, "a")
		pullAll(k, testrig.Topic, "before")
		k.Call(remotingwire.SendMessage, remotingwire.Success, "after")
		// Both positions lack a stream, so they have only the low bits of their offsets.
		for _, m := range []pulledMessage{withoutStream, pullHigh(k, testrig.Topic, 1)[0]} {
			sendBack(k, m, remotingwire.Success)
			sendBack(c.Remoting(alive, "a"), m, remotingwire.Success, "originTopic="+testrig.Topic)
		}
		pullAll(k, retryTopic, "before", "before", "after", "after")
	})
}
