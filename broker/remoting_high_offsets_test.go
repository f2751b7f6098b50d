package broker_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/internal/importwire"
	"github.com/weirmq/weir/metadata"
	"github.com/weirmq/weir/metadata/metadatapb"
)

// highOffset is about where a partition continues after the loss of a WAL volume of the default size.
const highOffset int64 = 38_000_000_000_000_000

// pullHigh requires that a topic has so many messages from highOffset on.
func (k *remoter) pullHigh(topic string, want int) []pulledMessage {
	k.t.Helper()
	list := decodePulled(k.call(11, 0, "", "topic="+topic, fmt.Sprint("queueOffset=", highOffset), "sysFlag=4").Body)
	k.expect(len(list) == want, "%s has %d messages, not %d", topic, want, len(list))
	return list
}

func TestRemotingRetriesAtHighOffsets(t *testing.T) {
	r := rocketCluster(t, metadata.LevelNewest)
	r.do(r.broker(1), func(c *wire) {
		for _, name := range []string{wireTopic, ".RETRY.g"} {
			c.changeImport(importwire.Create, importwire.Change{Name: name, Starts: []int64{highOffset}})
			c.changeImport(importwire.Promote, importwire.Change{Name: name, Ends: []int64{highOffset}})
		}
		k := c.remoter(r.broker(1), "a")
		id := k.call(10, 0, "job").Fields.Get("msgId")
		m := k.pullHigh(wireTopic, 1)[0]
		k.sendBack(m, 0, "originMsgId="+id)
		c.remoter(r.broker(2), "a").sendBack(m, 0, "originTopic="+wireTopic)
		k.sendBack(k.pullHigh(retryTopic, 2)[0], 0, "maxReconsumeTimes=1")
		k.pullAll(deadTopic, "job")

		c.setRetryTopic("cleanup.policy", "compact")
		k.sendBack(m, noResponse)
		past := fmt.Sprint("commitOffset=", highOffset+1)
		assert.Contains(t, k.call(15, 29, "", past).Remark, fmt.Sprint("stays at offset ", highOffset))
		c.setRetryTopic("cleanup.policy", "delete")
		k.call(15, 0, "", past)
		c.idle(3 * time.Second)
		k.pullHigh(retryTopic, 3)
	})
}

func TestRemotingRetriesOnBothSidesOfAnAcceptedLoss(t *testing.T) {
	r := rocketCluster(t, metadata.LevelDelivery) // where low offsets have the same form of position as high ones
	r.do(r.broker(1), func(c *wire) { c.remoter(r.broker(1), "a").sendAndPull(wireTopic, "before") })
	dead := r.broker(r.partition(wireTopic, 0).Owner)
	alive := r.other(dead)
	r.do(dead, func(c *wire) {
		c.idle(30 * time.Second) // until it is uploaded
		k := c.remoter(dead, "a")
		k.call(10, 0, "corrupt")
		for queue := 1; queue < 4; queue++ { // a later write shows that the damage is no torn tail
			k.call(10, 0, "behind", fmt.Sprint("queueId=", queue))
		}
	})
	_, st := r.loseFromCorrupt(dead)
	accept := &metadatapb.AcceptLoss{
		Stream: st.ID, LeaderEpoch: st.Holes[0].LeaderEpoch, Operator: "test", NextStart: highOffset, To: &alive.id,
	}
	require.Zero(t, r.propose(alive, accept).GetRefusal())
	r.leads(alive, 0)
	r.do(alive, func(c *wire) {
		k := c.remoter(alive, "a")
		before := k.pullAll(wireTopic, "before")[0]
		k.call(10, 0, "after")
		for _, m := range []pulledMessage{before, k.pullHigh(wireTopic, 1)[0]} {
			k.sendBack(m, 0)
			c.remoter(alive, "a").sendBack(m, 0, "originTopic="+wireTopic)
		}
		k.pullAll(retryTopic, "before", "before", "after", "after")
	})
}
