package node_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/controller/elastic/balance"
	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/internal/rpc"
)

// leaders returns the leader of each partition of testTopic; 0 for none.
func (c *crowd) leaders() (ids []int32) {
	c.list[0].node.Metadata().Read(func(s *metadata.State) {
		topic, _ := s.TopicByName(testTopic)
		for _, stream := range topic.Streams {
			p, _ := s.PartitionOf(stream)
			ids = append(ids, p.Owner)
		}
	})
	return ids
}

// spreadIs returns a condition: every node leads so many partitions of testTopic.
func (c *crowd) spreadIs(each int) func() bool {
	return func() bool {
		counts := map[int32]int{}
		for _, id := range c.leaders() {
			counts[id]++
		}
		return !slices.ContainsFunc(c.list, func(p *peer) bool { return counts[p.id] != each })
	}
}

func (c *crowd) explain() balance.Status {
	for _, p := range c.list {
		if e, leads := p.node.Explain(); leads {
			return e.Balancer
		}
	}
	c.t.Fatal("no controller leader")
	return balance.Status{}
}

func (c *crowd) reassign(partition, to int32) {
	c.t.Helper()
	req := kmsg.NewPtrAlterPartitionAssignmentsRequest()
	req.Topics = []kmsg.AlterPartitionAssignmentsRequestTopic{{
		Topic:      testTopic,
		Partitions: []kmsg.AlterPartitionAssignmentsRequestTopicPartition{{Partition: partition, Replicas: []int32{to}}},
	}}
	require.NoError(c.t, c.client(c.list[0], func(k *client) error {
		resp, err := k.do(req)
		if err != nil {
			return err
		}
		return answered(resp.(*kmsg.AlterPartitionAssignmentsResponse).Topics[0].Partitions[0].ErrorCode)
	}))
}

func (c *crowd) restart(p *peer) {
	c.t.Helper()
	require.NoError(c.t, c.stop(p)[0])
	c.boot(p)
	c.until(time.Minute, "the node serves", c.serve)
}

func TestRestartedAndNewBrokersGetTheirShareWithinAMinute(t *testing.T) {
	c := newCrowd(t, 1, 3)
	c.form()
	c.fill(12)
	for _, p := range c.list {
		c.restart(p)
	}
	c.until(time.Minute, "4/4/4 after a rolling restart", c.spreadIs(4))

	added := c.peer("n4", 4)
	added.cfg.Roles, added.cfg.Join = rpc.RoleBroker, c.list[0].cfg.Join
	c.list = append(c.list, added)
	c.boot(added)
	c.until(time.Minute, "3/3/3/3 with a fourth broker", c.spreadIs(3))

	settled := c.leaders()
	c.pass(time.Minute)
	require.Equal(t, settled, c.leaders())
	status := c.explain()
	require.Equal(t, "balanced", status.State)
	last := status.Moves[len(status.Moves)-1]
	require.Equal(t, testTopic, last.Topic)
	require.Regexp(t, `^partition count: broker \d had 4, broker 4 had 0$`, last.Reason)
}

func TestBalancerSpreadsBusyPartitions(t *testing.T) {
	c := newCrowd(t, 2, 3)
	for _, p := range c.list {
		p.cfg.Capacity = 100 << 10
	}
	c.form()
	c.fill(9)
	var busy []int32
	for partition, leader := range c.leaders() {
		if leader == 1 {
			busy = append(busy, int32(partition))
		}
	}
	for range 90 {
		for _, partition := range busy {
			c.produce(c.list[0], partition, strings.Repeat("x", 2000))
		}
		c.pass(time.Second)
	}
	require.True(t, c.spreadIs(3)(), "%v", c.leaders())
	for _, b := range c.explain().Brokers {
		require.InDelta(t, 2000, b.BytesIn, 300, "broker %d leads one of the three", b.ID)
	}
}

func TestOperatorsPlacementSurvivesTheBalancerAndARestart(t *testing.T) {
	c := newCrowd(t, 3, 3)
	c.form()
	c.fill(6)
	want := []int32{3, 3, 3, 3}
	for partition, to := range want {
		c.reassign(int32(partition), to) // at least one of them is there already
	}
	c.pass(time.Minute)
	require.Equal(t, want, c.leaders()[:4])
	require.ElementsMatch(t, []int32{1, 2}, c.leaders()[4:])
	require.Len(t, c.explain().Pins, 4)

	c.restart(c.list[2])
	c.until(time.Minute, "pinned partitions return", func() bool { return slices.Equal(want, c.leaders()[:4]) })
}

func TestBalancerIsOffWhenDisabled(t *testing.T) {
	c := newCrowd(t, 4, 3)
	for _, p := range c.list {
		p.cfg.Balance.Disabled = true
	}
	c.form()
	c.fill(6)
	c.restart(c.list[2])
	c.pass(time.Minute)
	require.NotContains(t, c.leaders(), int32(3))
	require.Contains(t, c.explain().State, "--balance=false")
}
