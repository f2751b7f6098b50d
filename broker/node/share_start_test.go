package node_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func (r *deliveryRig) subscribe() {
	join := &kmsg.ShareGroupHeartbeatRequest{
		Version: 1, GroupID: deliveryGroup, MemberID: "member", SubscribedTopicNames: []string{testTopic},
	}
	require.Zero(r.t, atCoordinator(r, join, func(x *kmsg.ShareGroupHeartbeatResponse) int16 { return x.ErrorCode }).
		ErrorCode)
}

// growAndFill adds two partitions, and writes 10 records to each of those from first on.
func (r *deliveryRig) growAndFill(first int32) {
	grow := &kmsg.CreatePartitionsRequest{
		TimeoutMillis: 5000, Topics: []kmsg.CreatePartitionsRequestTopic{{Topic: testTopic, Count: tablePartitions + 2}},
	}
	require.Zero(r.t, r.reader("admin").do(grow).(*kmsg.CreatePartitionsResponse).Topics[0].ErrorCode)
	r.pass(time.Second)
	for part := first; part < tablePartitions+2; part++ {
		r.appendWithoutLedger(part, 10)
	}
}

// firstFetch returns what a new member acquires from a partition.
func (r *deliveryRig) firstFetch(part int32) []acquiredRange {
	return r.readerOf(part, fmt.Sprint("member-", part)).fetch(func(req *kmsg.ShareFetchRequest) {
		req.Topics[0].Partitions[0].Partition = part
	})
}

func TestAShareGroupReadsPartitionsAddedBetweenItsSubscriptionAndItsFirstFetch(t *testing.T) {
	for _, nodes := range []int{1, 3} {
		r := newDeliveryRig(t, 1, nodes, nodes > 1)
		r.configureGroup("share.auto.offset.reset", "latest")
		r.subscribe()
		require.Empty(t, r.offsets(), "the first fetch chooses the start offsets")
		r.growAndFill(0)
		r.kill(r.stateOwner())
		r.revive()
		r.pass(10 * time.Second)
		r.subscribe()
		for part := range int32(tablePartitions) {
			r.requireAcquired(r.firstFetch(part))
		}
		r.requireAcquired(r.firstFetch(tablePartitions+1), [3]int64{0, 9, 1})
		r.requireAcquired(r.firstFetch(tablePartitions), [3]int64{0, 9, 1})
	}
}

func TestAResetOfSomeSharePartitionsDoesNotMoveTheOthers(t *testing.T) {
	r := newDeliveryRig(t, 1, 1, false)
	r.configureGroup("share.auto.offset.reset", "latest")
	require.Zero(t, r.alter(resetTo(0)).Topics[0].Partitions[0].ErrorCode)
	r.growAndFill(1)
	last := resetTo(5)
	last.Partitions[0].Partition = tablePartitions + 1
	require.Zero(t, r.alter(last).Topics[0].Partitions[0].ErrorCode)
	r.requireAcquired(r.firstFetch(tablePartitions - 1))
	r.requireAcquired(r.firstFetch(tablePartitions), [3]int64{0, 9, 1})
	r.requireAcquired(r.firstFetch(tablePartitions+1), [3]int64{5, 9, 1})
}

func TestARecreatedTopicIsNewToAShareGroup(t *testing.T) {
	r := newDeliveryRig(t, 1, 1, false)
	r.configureGroup("share.auto.offset.reset", "latest")
	r.subscribe()
	require.NoError(t, r.client(r.list[0], func(k *client) error { return k.deleteTopic(testTopic) }))
	require.NoError(t, r.client(r.list[0], func(k *client) error { return k.createTopic(testTopic, tablePartitions) }))
	r.topicID = r.topic(testTopic).ID
	r.growAndFill(tablePartitions)
	r.subscribe()
	r.requireAcquired(r.firstFetch(tablePartitions))
}

func TestAShareFetchOfZeroBytesAcquiresNothing(t *testing.T) {
	r := newDeliveryRig(t, 1, 1, false)
	r.fill(2)
	a := r.reader("a")
	r.requireAcquired(a.fetch(func(req *kmsg.ShareFetchRequest) { req.MaxBytes = 0 }))
	r.requireAcquired(a.fetch(nil), [3]int64{0, 1, 1})
}
