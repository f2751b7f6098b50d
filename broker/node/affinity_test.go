package node_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/internal/rpc"
)

// threeZones returns nodes 1 to 3 in zones a to c, and brokers 4 to 6 in the same.
func threeZones(t *testing.T) *crowd {
	c := newCrowd(t, 1, 3)
	for _, p := range c.list {
		p.cfg.Rack = zoneOfBroker(p.id)
	}
	c.form()
	for id := int32(4); id <= 6; id++ {
		p := c.peer(fmt.Sprint("n", id), id)
		p.cfg.Roles, p.cfg.Join, p.cfg.Rack = rpc.RoleBroker, c.list[0].cfg.Join, zoneOfBroker(id)
		c.list = append(c.list, p)
		c.boot(p)
	}
	c.until(time.Minute, "all serve", c.serve)
	c.fill(18)
	return c
}

func zoneOfBroker(id int32) string { return []string{"c", "a", "b"}[id%3] }

func (c *crowd) partitionsByZone() map[string][]int32 {
	zones := map[string][]int32{}
	for partition, id := range c.leaders() {
		zones[zoneOfBroker(id)] = append(zones[zoneOfBroker(id)], int32(partition))
	}
	return zones
}

func TestPartitionsLeaveTheirZoneOnlyWhileItIsLost(t *testing.T) {
	c := threeZones(t)
	placed := c.partitionsByZone()
	lose := func(p *peer) {
		c.kill(p)
		c.until(time.Minute, "the failover", func() bool {
			return !slices.Contains(c.leaders(), p.id) && !slices.Contains(c.leaders(), 0)
		})
	}
	c.restart(c.list[4])
	require.Equal(t, placed, c.partitionsByZone(), "after a drain")
	lose(c.list[5])
	require.Equal(t, placed, c.partitionsByZone(), "after a failover")
	lose(c.list[2])
	c.boot(c.list[2])
	c.boot(c.list[5])
	c.until(2*time.Minute, "the zone has its share again", c.spreadIs(3))
}

// heartbeatAnywhere sends a member's heartbeat to each broker, and prepares the next from the coordinator's response.
func (c *crowd) heartbeatAnywhere(req *kmsg.ConsumerGroupHeartbeatRequest) {
	for _, p := range c.list {
		var resp kmsg.Response
		require.NoError(c.t, c.client(p, func(k *client) (err error) {
			resp, err = k.do(req)
			return err
		}))
		r := resp.(*kmsg.ConsumerGroupHeartbeatResponse)
		if r.ErrorCode != 0 {
			continue
		}
		req.MemberEpoch, req.RackID, req.Topics = r.MemberEpoch, nil, req.Topics[:0]
		for _, topic := range r.Assignment.Topics {
			req.Topics = append(req.Topics,
				kmsg.ConsumerGroupHeartbeatRequestTopic{TopicID: topic.TopicID, Partitions: topic.Partitions})
		}
	}
}

func TestConsumersGetThePartitionsOfTheirZone(t *testing.T) {
	c := threeZones(t)
	require.NoError(t, c.client(c.list[0], func(k *client) error {
		_, err := k.do(&kmsg.FindCoordinatorRequest{CoordinatorKey: "g", CoordinatorKeys: []string{"g"}})
		return err
	}))
	var members []*kmsg.ConsumerGroupHeartbeatRequest
	for _, group := range []string{"racks", "plain"} {
		for _, zone := range []string{"b", "c", "a"} {
			req := &kmsg.ConsumerGroupHeartbeatRequest{
				Group: group, MemberID: zone, RebalanceTimeoutMillis: 60_000, SubscribedTopicNames: []string{testTopic},
				Topics: []kmsg.ConsumerGroupHeartbeatRequestTopic{},
			}
			if group == "racks" {
				req.RackID = &zone
			}
			members = append(members, req)
		}
	}
	settle := func() (racks, plain int32) {
		for range 5 {
			c.pass(time.Second)
			for _, req := range members {
				c.heartbeatAnywhere(req)
			}
		}
		for _, req := range members[:3] {
			require.Equal(t, c.partitionsByZone()[req.MemberID], req.Topics[0].Partitions)
		}
		return members[0].MemberEpoch, members[3].MemberEpoch
	}
	racks, plain := settle()
	c.reassign(int32(slices.Index(c.leaders(), 1)), 4)
	now, _ := settle()
	require.Equal(t, racks, now, "a move within a zone")
	zones := c.partitionsByZone()
	c.reassign(zones["a"][0], 2)
	c.reassign(zones["b"][0], 1)
	now, still := settle()
	require.Greater(t, now, racks)
	require.Equal(t, plain, still, "a group without racks")
}
