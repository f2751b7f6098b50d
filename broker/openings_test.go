package broker_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/broker/batch"
	"github.com/weirmq/weir/controller/metadata/metadatapb"
	"github.com/weirmq/weir/sim"
)

// TestPartitionsThatCannotOpenKeepNoOtherClosed: they wait for the store, and others need none.
func TestPartitionsThatCannotOpenKeepNoOtherClosed(t *testing.T) {
	r := newCluster(t, 3)
	to := r.broker(2)
	to.b.LookForFewStates(1)
	stuck, open := r.strand(24)
	waiting, moving := 0, int32(-1)
	for _, n := range stuck {
		if r.partition(wireTopic, n).Owner == to.id {
			waiting++
		}
	}
	for _, n := range open {
		if r.partition(wireTopic, n).Owner == 3 {
			moving = n
		}
	}
	require.Greater(t, waiting, 2)
	r.hand(moving, to)
	r.do(to, func(c *wire) {
		req := produceOf(batchOf(batch.Plain(), "b"))
		req.Topics[0].Partitions[0].Partition = moving
		c.expect(c.produced(req).ErrorCode == 0, "it has its state from the broker that had it before")
		c.topic("new", 6)
		c.must(c.h.Sleep(c.sc, time.Second))
		for n := range int32(6) {
			if r.partition("new", n).Owner == to.id {
				req.Topics[0].Topic, req.Topics[0].Partitions[0].Partition = "new", n
				c.expect(c.produced(req).ErrorCode == 0, "a new partition has none")
			}
		}
	})
}

// unuploaded strands partitions with the store away and returns a batch for a partition of another topic, of which one
// record is in the WAL of from and nowhere else. Who asks the store hears nothing for long.
func (r *cluster) unuploaded(from, to *member) *kmsg.ProduceRequest {
	r.strand(24)
	r.w.SetFaults(sim.Faults{})
	r.storeGone(from)
	r.storeGone(to)
	req := produceOf(batchOf(batch.Plain(), "b"))
	req.Topics[0].Topic = "new"
	n := &req.Topics[0].Partitions[0].Partition
	r.do(from, func(c *wire) {
		c.topic("new", 6)
		for r.partition("new", *n).Owner != from.id {
			*n++
		}
		c.must(c.h.Sleep(c.sc, 5*time.Second))
		c.expect(c.produced(req).ErrorCode == 0, "it has a record")
	})
	return req
}

// takesSoon produces to the new owner of a partition until that takes it.
func (r *cluster) takesSoon(to *member, req *kmsg.ProduceRequest) {
	n := req.Topics[0].Partitions[0].Partition
	r.until(time.Minute, "it has another owner", func() bool { return r.partition("new", n).Owner == to.id })
	r.w.Unblock("b3", "b2")
	r.do(to, func(c *wire) {
		began := c.h.Now()
		for c.produced(req).ErrorCode != 0 && c.h.Now().Sub(began) < time.Minute {
			c.must(c.h.Sleep(c.sc, 100*time.Millisecond))
		}
		took := c.h.Now().Sub(began)
		c.expect(took < 6*time.Second, "it is open after %v", took)
	})
}

// TestAStateThatAPeerHasDoesNotWaitForTheStore: others do, for as long as it takes.
func TestAStateThatAPeerHasDoesNotWaitForTheStore(t *testing.T) {
	r := newCluster(t, 3)
	from, to := r.broker(3), r.broker(2)
	to.b.LookForFewStates(1)
	req := r.unuploaded(from, to)
	r.w.Block("b3", "b2") // until it is too late for its state to come with it
	v := r.partition("new", req.Topics[0].Partitions[0].Partition)
	res := r.propose(to, &metadatapb.BeginMove{Stream: v.Stream, LeaderEpoch: v.LeaderEpoch, To: &to.id})
	require.Zero(t, res.GetRefusal(), res.GetDetail())
	r.takesSoon(to, req)
}

// TestAStateInARecoveredWALDoesNotWaitForTheStore: others do, for as long as it takes.
func TestAStateInARecoveredWALDoesNotWaitForTheStore(t *testing.T) {
	r := newCluster(t, 3)
	from, to := r.broker(3), r.broker(2)
	to.b.LookForFewStates(1)
	req := r.unuploaded(from, to)
	r.kill(from)
	r.takesSoon(to, req)
}
