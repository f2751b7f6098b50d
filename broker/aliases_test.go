package broker_test

import (
	"fmt"
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/broker/internal/testrig"
)

const (
	aliasedSoftware = "librdkafka-weir-aliases"
	aliasesEach     = 31
)

func aliasesOf(broker int32) (ids []int32) {
	for i := range int32(aliasesEach) {
		ids = append(ids, 2_000_000_000+100*broker+i)
	}
	return ids
}

func (c *wire) askForAliases() { ask[*kmsg.ApiVersionsResponse](c, apiVersionsOf(aliasedSoftware)) }

func (c *wire) describeWireTopic() *kmsg.MetadataResponse {
	topics := []kmsg.MetadataRequestTopic{{Topic: new(wireTopic)}}
	return ask[*kmsg.MetadataResponse](c, &kmsg.MetadataRequest{Version: 12, Topics: topics})
}

func TestOnlyAClientThatAsksIsGivenAliases(t *testing.T) {
	r := newCluster(t, 2)
	r.do(r.Broker(1), func(c *wire) { c.CreateTopic(wireTopic, 12) })
	for n := range int32(12) {
		r.AwaitLeader(r.Broker(r.Partition(wireTopic, n).Owner), n)
	}
	var views []*kmsg.MetadataResponse
	for _, through := range []*testrig.Node{r.Broker(1), r.Broker(2)} {
		r.do(through, func(c *wire) {
			ask[*kmsg.ApiVersionsResponse](c, apiVersionsOf(librdkafkaSoftware))
			plain := c.describeWireTopic()
			assert.Len(t, plain.Brokers, 2)
			c.Close()
			c.askForAliases()
			aliased := c.describeWireTopic()
			views = append(views, aliased)
			assert.Equal(t, plain.ControllerID, aliased.ControllerID)
			leaders := map[int32]bool{}
			for i, p := range aliased.Topics[0].Partitions {
				direct := plain.Topics[0].Partitions[i]
				assert.Contains(t, aliasesOf(direct.Leader), p.Leader)
				assert.Equal(t, direct.LeaderEpoch, p.LeaderEpoch)
				assert.Equal(t, p.Leader, p.Replicas[0])
				assert.Equal(t, p.Replicas, p.ISR)
				leaders[p.Leader] = true
			}
			assert.Len(t, leaders, 12)
			noTopics := &kmsg.MetadataRequest{Version: 12, Topics: []kmsg.MetadataRequestTopic{}}
			assert.Equal(t, aliased.Brokers, ask[*kmsg.MetadataResponse](c, noTopics).Brokers)
			allTopics := &kmsg.MetadataRequest{Version: 12}
			assert.Equal(t, aliased.Brokers, ask[*kmsg.MetadataResponse](c, allTopics).Brokers)
		})
	}
	assert.Equal(t, views[0], views[1], "a client may ask any broker")
}

func TestAnAliasHasTheAddressThatItsClientIsGivenForTheBroker(t *testing.T) {
	r := newZonedCluster(t, 1)
	want := map[int32]string{1: "b2:9702", 2: "b2:9092", 1_000_000_001: "b1:9700"}
	for _, broker := range []int32{1, 2} {
		for _, id := range aliasesOf(broker) {
			want[id] = want[broker]
		}
	}
	for _, address := range []string{"b1:9092", "b2:9092", "b2:9702", "b1:9700"} {
		r.at(address, func(c *wire) {
			c.askForAliases()
			assert.Equal(t, want, listedAddresses(c), address)
		})
	}
}

func TestALeaderHintNamesTheAliasThatMetadataNames(t *testing.T) {
	r := newCluster(t, 2)
	r.do(r.Broker(1), func(c *wire) { c.CreateTopic(wireTopic, 1) })
	owner := r.Partition(wireTopic, 0).Owner
	r.AwaitLeader(r.Broker(owner), 0)
	r.do(r.Broker(3-owner), func(c *wire) {
		c.askForAliases()
		topic := c.describeWireTopic().Topics[0]
		alias := topic.Partitions[0].Leader
		assert.Contains(t, aliasesOf(owner), alias)

		produced := ask[*kmsg.ProduceResponse](c, produceV12(7, 0))
		assert.Equal(t, alias, produced.Topics[0].Partitions[0].CurrentLeader.LeaderID)
		if assert.Len(t, produced.Brokers, 1) {
			assert.Equal(t, alias, produced.Brokers[0].NodeID)
			assert.Equal(t, fmt.Sprint("b", owner), produced.Brokers[0].Host)
		}

		fetch := fetchOf(0)
		fetch.SetVersion(16)
		fetch.Topics[0].TopicID = topic.TopicID
		assert.Equal(t, alias, c.Fetch(fetch).CurrentLeader.LeaderID)
	})
}

func TestAFailoverWithdrawsEveryAliasOfTheLostBroker(t *testing.T) {
	loseThirdBroker(t, 2).client(aliasedSoftware, func(c *wire) {
		alias := c.describeWireTopic().Topics[0].Partitions[0].Leader
		var withdrawn []int32
		for sequence := range int32(50) {
			resp := ask[*kmsg.ProduceResponse](c, produceV12(7, sequence))
			partition := resp.Topics[0].Partitions[0]
			assert.Zero(t, partition.ErrorCode)
			assert.Equal(t, len(resp.Brokers) > 0, partition.CurrentLeader.LeaderID == alias)
			for _, b := range resp.Brokers {
				assert.Zero(t, b.Port)
				withdrawn = append(withdrawn, b.NodeID)
			}
			c.staysQuiet(untilHinted / 50)
		}
		assert.Equal(t, slices.Concat([]int32{3}, aliasesOf(3)), withdrawn)
		after := c.describeWireTopic()
		assert.Len(t, after.Brokers, 2*(1+aliasesEach))
		assert.Equal(t, alias, after.Topics[0].Partitions[0].Leader)
	})
}

func TestAClientMayAddressABrokerByAnAlias(t *testing.T) {
	r := newCluster(t, 2)
	r.do(r.Broker(1), func(c *wire) {
		cluster := ask[*kmsg.MetadataResponse](c, &kmsg.MetadataRequest{Version: 12}).ClusterID
		for id, want := range map[int32]int16{
			1: 0, aliasesOf(1)[5]: 0, 2: rebootstrapRequired, aliasesOf(2)[5]: rebootstrapRequired,
		} {
			req := apiVersionsOf(aliasedSoftware)
			req.ClusterID = cluster
			req.NodeID = id
			assert.Equal(t, want, ask[*kmsg.ApiVersionsResponse](c, req).ErrorCode, "id %d", id)
		}
	})
}

func TestAShareConsumerIsToldToRemoveTheAliases(t *testing.T) {
	const invalidRequest = 42
	r := newCluster(t, 1)
	r.do(r.Broker(1), func(c *wire) {
		c.askForAliases()
		resp := ask[*kmsg.ShareGroupHeartbeatResponse](c, &kmsg.ShareGroupHeartbeatRequest{
			Version: 1, GroupID: "jobs", MemberID: "worker", SubscribedTopicNames: []string{wireTopic},
		})
		if assert.EqualValues(t, invalidRequest, resp.ErrorCode) {
			assert.Contains(t, *resp.ErrorMessage, "remove client.software.name="+aliasedSoftware)
		}
	})
}
