package node_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/fault"
	"github.com/weirmq/weir/sim"
)

// A controller sends no heartbeat while it syncs its log. If that takes longer than an election timeout, it loses its
// term with the proposal in hand, and nobody can say whether the move has begun.
// Tests on real disks have ticks of 20 ms.
func TestAReassignmentTimesOutIfItsSyncOutlastsAnElectionTimeout(t *testing.T) {
	const slowSync = 600 * time.Millisecond
	for tick, wantTimeout := range map[time.Duration]bool{20 * time.Millisecond: true, 100 * time.Millisecond: false} {
		t.Run(tick.String(), func(t *testing.T) {
			var c *crowd
			slow := false
			c = newCrowdIn(t, sim.Config{Seed: 1, OnInternalCall: func(_ *sim.Machine, site string) {
				if slow && site == "propose.begin-move" {
					slow = false
					c.w.Inject(fault.Step{At: c.w.Now(), Nth: 1, Target: "n1:meta", Kind: fault.DiskSlow, For: slowSync})
				}
			}}, 3)
			for _, p := range c.list {
				p.cfg.Tick = tick
				p.cfg.Lease = 3 * time.Second
			}
			c.form()
			c.fill(1)
			c.pass(2 * time.Second)
			first := c.list[0]
			leads, before := first.node.Controller().Leads()
			require.True(t, leads)
			to := c.owner(first, 0).id%3 + 1

			slow = true
			resp := adminCall[*kmsg.AlterPartitionAssignmentsResponse](c, first, &kmsg.AlterPartitionAssignmentsRequest{
				TimeoutMillis: 15_000, Topics: []kmsg.AlterPartitionAssignmentsRequestTopic{{
					Topic: testTopic, Partitions: []kmsg.AlterPartitionAssignmentsRequestTopicPartition{{Replicas: []int32{to}}},
				}},
			})
			_, after := first.node.Controller().Leads()
			require.Equal(t, wantTimeout, resp.Topics[0].Partitions[0].ErrorCode == kerr.RequestTimedOut.Code)
			require.Equal(t, wantTimeout, after > before)

			c.reassign(0, to)
			c.until(time.Minute, "the partition has moved", func() bool { return pinnedLeaders(first, testTopic)[0] == to })
		})
	}
}
