package node_test

import (
	"bytes"
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/broker/batch"
	"github.com/weirmq/weir/fault"
	"github.com/weirmq/weir/internal/host"
)

func maxRecords(n int32, mode int8) func(*kmsg.ShareFetchRequest) {
	return func(req *kmsg.ShareFetchRequest) { req.MaxRecords, req.ShareAcquireMode = n, mode }
}

func TestShareFetchAcquiresWholeBatchesOrAnExactNumber(t *testing.T) {
	r := newDeliveryRig(t, 1, 1, false)
	r.fill(4, 4, 4, 4)
	a, b := r.reader("a"), r.reader("b")
	r.requireAcquired(a.fetch(maxRecords(5, 0)), [3]int64{0, 7, 1})
	p := b.try(maxRecords(2, 1)).Topics[0].Partitions[0]
	r.requireAcquired(p.AcquiredRecords, [3]int64{8, 9, 1})
	require.Len(t, p.Records, batch.Batch(p.Records).Size(), "only the batch with the acquired records is sent")
	r.requireAcquired(a.fetch(func(req *kmsg.ShareFetchRequest) { req.Version, req.MaxBytes = 1, 1 }), [3]int64{10, 11, 1})
}

func TestShareAcknowledgementsSurviveARestart(t *testing.T) {
	r := newDeliveryRig(t, 1, 1, false)
	r.fill(6)
	a := r.reader("a")
	a.fetch(nil)
	require.EqualValues(t, 121, a.acknowledge(ackOf(0, 6, ackAccept)), "one offset is not held, so nothing applies")
	require.Zero(t, a.acknowledge(ackOf(0, 3, ackAccept, ackRelease, ackReject, ackAccept)))
	require.EqualValues(t, 121, a.acknowledge(ackOf(0, 0, ackAccept)))
	r.kill(r.list[0])
	r.revive()
	o := r.offsets()[0]
	require.Equal(t, [2]int64{1, 3}, [2]int64{o.StartOffset, o.Lag})
	r.requireAcquired(r.reader("b").fetch(nil), [3]int64{1, 1, 2}, [3]int64{4, 5, 1})
}

func TestAShareAcknowledgementDuringALongElectionLeavesNoRecordLocked(t *testing.T) {
	r := newDeliveryRig(t, 1, 3, false)
	r.configureGroup("share.record.lock.duration.ms", "30000")
	r.fill(2)
	a := r.reader("a")
	r.requireAcquired(a.fetch(nil), [3]int64{0, 1, 1})
	for _, p := range r.list {
		r.cutLinks(p, r.list...)
	}
	r.pass(3500 * time.Millisecond)
	const notLeader = 6
	require.EqualValues(t, notLeader, a.acknowledge(ackOf(0, 1, ackAccept, ackRelease)))
	r.w.Heal()
	r.pass(10 * time.Second)
	r.requireAcquired(r.reader("b").fetch(nil), [3]int64{1, 1, 2})
}

func TestShareLocksEndWithTheirTimeOrTheirSession(t *testing.T) {
	for name, end := range map[string]func(r *deliveryRig, a *shareClient){
		"timeout":    func(r *deliveryRig, _ *shareClient) { r.pass(deliveryLock) },
		"disconnect": func(_ *deliveryRig, a *shareClient) { a.k.close() },
		"close":      func(_ *deliveryRig, a *shareClient) { a.epoch = -1; a.fetch(nil) },
	} {
		t.Run(name, func(t *testing.T) {
			r := newDeliveryRig(t, 1, 1, false)
			r.fill(2)
			a, b := r.reader("a"), r.reader("b")
			a.fetch(nil)
			require.Empty(t, b.fetch(nil))
			end(r, a)
			r.requireAcquired(b.fetch(func(req *kmsg.ShareFetchRequest) { req.MaxWaitMillis = 1500 }), [3]int64{0, 1, 2})
		})
	}
}

func TestARenewedShareLockLastsLonger(t *testing.T) {
	r := newDeliveryRig(t, 1, 1, false)
	r.fill(2)
	a := r.reader("a")
	a.fetch(nil)
	r.pass(deliveryLock * 3 / 4)
	require.Zero(t, a.acknowledge(ackOf(0, 0, ackRenew)))
	r.pass(deliveryLock / 2)
	r.requireAcquired(r.reader("b").fetch(nil), [3]int64{1, 1, 2})
	r.configureGroup("share.renew.acknowledge.enable", "false")
	require.EqualValues(t, 121, a.acknowledge(ackOf(0, 0, ackRenew)))
	require.Zero(t, a.acknowledge(ackOf(0, 0, ackAccept)))
}

func TestAShareLongPollEndsWhenRecordsCanBeAcquired(t *testing.T) {
	r := newDeliveryRig(t, 1, 1, false)
	r.configureGroup("share.partition.max.record.locks", "100")
	a, b := r.reader("a"), r.reader("b")
	poll := func(c *shareClient, meanwhile func()) (got []acquiredRange) {
		req := c.fetchRequest(1, nil)
		req.MaxWaitMillis = 5000
		r.clients.Host().Go(nil, "test.poll", func(sc *host.Scope) {
			c.k.sc = sc
			if resp, err := c.k.do(req); err == nil {
				got = resp.(*kmsg.ShareFetchResponse).Topics[0].Partitions[0].AcquiredRecords
			}
		})
		r.pass(1100 * time.Millisecond)
		require.Empty(t, got)
		meanwhile()
		r.pass(100 * time.Millisecond)
		return got
	}
	r.requireAcquired(poll(a, func() { r.fill(100, 1) }), [3]int64{0, 99, 1})
	r.requireAcquired(poll(b, func() { a.acknowledge(ackOf(7, 7, ackAccept)) }), [3]int64{100, 100, 1})
}

func TestShareAutoOffsetReset(t *testing.T) {
	for reset, first := range map[string]int64{
		"earliest": 0, "latest": 4, "by_duration:PT30S": 2, "by_duration:PT0S": 4, "by_duration:P99999D": 0,
	} {
		t.Run(reset, func(t *testing.T) {
			r := newDeliveryRig(t, 1, 1, false)
			r.fill(2)
			r.pass(time.Minute)
			r.fill(2)
			r.configureGroup("share.auto.offset.reset", reset)
			r.reader("a").fetch(nil)
			require.Equal(t, first, r.offsets()[0].StartOffset)
		})
	}
}

func TestAShareGroupStartsAtTheBeginningOfAnAddedPartition(t *testing.T) {
	for _, reset := range []string{"latest", "by_duration:PT1S"} {
		t.Run(reset, func(t *testing.T) {
			r := newDeliveryRig(t, 1, 3, false)
			r.configureGroup("share.auto.offset.reset", reset)
			for part := range int32(tablePartitions) {
				r.append(part, batch.None, make([]tableRecord, 2)...)
			}
			r.pass(5 * time.Second)
			r.requireAcquired(r.reader("a").fetch(nil))

			const count = tablePartitions + 2
			grow := &kmsg.CreatePartitionsRequest{
				TimeoutMillis: 5000, Topics: []kmsg.CreatePartitionsRequestTopic{{Topic: testTopic, Count: count}},
			}
			require.Zero(t, r.reader("admin").do(grow).(*kmsg.CreatePartitionsResponse).Topics[0].ErrorCode)
			r.pass(time.Second)
			for part := int32(tablePartitions); part < count; part++ {
				r.appendWithoutLedger(part, 10)
			}
			r.pass(5 * time.Second)
			// The highest comes first, so that each of the others is below a partition that has state.
			for part := int32(count - 1); part > 0; part-- {
				member := r.readerOf(part, fmt.Sprint("member-", part))
				got := member.fetch(func(req *kmsg.ShareFetchRequest) { req.Topics[0].Partitions[0].Partition = part })
				if part < tablePartitions {
					r.requireAcquired(got)
				} else {
					r.requireAcquired(got, [3]int64{0, 9, 1})
				}
			}
			r.requireConsistent()
		})
	}
}

func TestShareDeliverySkipsDeletedAndCompactedRecords(t *testing.T) {
	r := newDeliveryRig(t, 1, 1, false)
	r.overwrite(10)
	a := r.reader("a")
	r.requireAcquired(a.fetch(maxRecords(2, 1)), [3]int64{0, 1, 1})
	r.trim(0, 4)
	r.requireAcquired(a.fetch(maxRecords(1, 1)), [3]int64{4, 4, 1})
	require.Zero(t, a.acknowledge(ackOf(0, 1, ackRelease)))
	r.compactEagerly()
	r.pass(time.Minute)
	r.requireAcquired(a.fetch(nil), [3]int64{9, 9, 1})
	require.Zero(t, a.acknowledge(ackOf(9, 9, ackAccept)))
	require.EqualValues(t, 10, r.offsets()[0].StartOffset)
}

// transact writes two records to partition 0 in a transaction, and returns the function that ends it.
func (r *deliveryRig) transact(id string) (end func(commit bool)) {
	c := r.reader("")
	c.do(&kmsg.FindCoordinatorRequest{Version: 2, CoordinatorKey: id, CoordinatorType: 1})
	r.pass(time.Second)
	p := c.do(&kmsg.InitProducerIDRequest{
		Version: 5, TransactionalID: &id, TransactionTimeoutMillis: 60_000, ProducerID: -1, ProducerEpoch: -1,
	}).(*kmsg.InitProducerIDResponse)
	require.Zero(r.t, p.ErrorCode)
	options := batch.Options{ProducerID: p.ProducerID, ProducerEpoch: p.ProducerEpoch, Transactional: true}
	records, err := batch.Build(options, batch.Record{}, batch.Record{})
	require.NoError(r.t, err)
	req := produceRequest(testTopic, 0, "")
	req.Version, req.TransactionID, req.Topics[0].Partitions[0].Records = 12, &id, records
	require.Zero(r.t, c.do(req).(*kmsg.ProduceResponse).Topics[0].Partitions[0].ErrorCode)
	return func(commit bool) {
		require.Zero(r.t, c.do(&kmsg.EndTxnRequest{
			Version: 5, TransactionalID: id, ProducerID: p.ProducerID, ProducerEpoch: p.ProducerEpoch, Commit: commit,
		}).(*kmsg.EndTxnResponse).ErrorCode)
		r.pass(time.Second)
	}
}

func TestShareIsolationLevels(t *testing.T) {
	for level, want := range map[string]struct{ open, ended [][3]int64 }{
		"read_uncommitted": {open: [][3]int64{{0, 1, 1}, {3, 6, 1}}},
		"read_committed":   {ended: [][3]int64{{3, 4, 1}}},
	} {
		t.Run(level, func(t *testing.T) {
			r := newDeliveryRig(t, 1, 1, false)
			r.configureGroup("share.isolation.level", level)
			r.configureGroup("share.record.lock.duration.ms", "60000")
			r.transact("x")(false)
			endY, endZ, a := r.transact("y"), r.transact("z"), r.reader("a")
			r.requireAcquired(a.fetch(nil), want.open...)
			endZ(false)
			endY(true)
			r.requireAcquired(a.fetch(nil), want.ended...)
			for _, d := range slices.Concat(want.open, want.ended) {
				require.Zero(t, a.acknowledge(ackOf(d[0], d[1], ackAccept)))
			}
			o := r.offsets()[0]
			require.Equal(t, [2]int64{9, 0}, [2]int64{o.StartOffset, o.Lag}, "markers and aborted records are done")
		})
	}
}

func TestShareMembersReadColdRecordsAsCheaplyAsOneConsumer(t *testing.T) {
	r := newDeliveryRig(t, 1, 1, false)
	for range 60 {
		r.append(0, batch.None, slices.Repeat([]tableRecord{{value: strings.Repeat("v", 10_000)}}, 10)...)
	}
	r.pass(time.Minute)
	cost := func(members int) (gets uint64, took time.Duration) {
		r.alter(resetTo(0))
		r.kill(r.list[0])
		r.revive()
		var list []*shareClient
		for i := range members {
			list = append(list, r.reader(fmt.Sprint(i)))
		}
		engine := r.list[0].node.Broker().Engine()
		before, began := engine.Stats().Gets, r.w.Now()
		for i, next := 0, int64(0); next < 600; i++ {
			got := list[i%members].fetch(maxRecords(25, 1))
			require.Len(t, got, 1)
			require.Equal(t, next, got[0].FirstOffset)
			require.Zero(t, list[i%members].acknowledge(ackOf(next, got[0].LastOffset, ackAccept)))
			next = got[0].LastOffset + 1
		}
		return engine.Stats().Gets - before, r.w.Now().Sub(began)
	}
	gets, took := cost(1)
	sharedGets, sharedTook := cost(8)
	t.Logf("one member: %d GETs in %v; eight: %d in %v", gets, took, sharedGets, sharedTook)
	require.Positive(t, gets)
	require.LessOrEqual(t, sharedGets, gets+gets/10)
	require.Less(t, sharedTook, 2*took, "simulated time")
}

func resetTo(offsets ...int64) kmsg.AlterShareGroupOffsetsRequestTopic {
	t := kmsg.AlterShareGroupOffsetsRequestTopic{Topic: testTopic}
	for p, offset := range offsets {
		t.Partitions = append(t.Partitions,
			kmsg.AlterShareGroupOffsetsRequestTopicPartition{Partition: int32(p), StartOffset: offset})
	}
	return t
}

func TestAShareOffsetResetFencesWhatTheLeaderHasInMemory(t *testing.T) {
	r := newDeliveryRig(t, 1, 3, false)
	r.fill(6)
	a := r.reader("a")
	a.fetch(func(req *kmsg.ShareFetchRequest) { req.MaxWaitMillis = 10_000 })
	require.Zero(t, a.acknowledge(ackOf(0, 5, ackAccept)))
	var codes []int16
	for _, p := range r.alter(resetTo(2, -1, math.MaxInt64, 0)).Topics[0].Partitions {
		codes = append(codes, p.ErrorCode)
	}
	require.Equal(t, []int16{0, 42, 42, 3}, codes)
	b := r.reader("b")
	r.requireAcquired(b.fetch(nil), [3]int64{2, 5, 1})
	r.alter(resetTo(4))
	require.EqualValues(t, 6, b.acknowledge(ackOf(2, 5, ackAccept)))
	r.requireAcquired(b.fetch(nil), [3]int64{4, 5, 1})

	join := &kmsg.ShareGroupHeartbeatRequest{
		Version: 1, GroupID: deliveryGroup, MemberID: "b", SubscribedTopicNames: []string{testTopic},
	}
	joined := atCoordinator(r, join, func(x *kmsg.ShareGroupHeartbeatResponse) int16 { return x.ErrorCode })
	require.Zero(t, joined.ErrorCode)
	require.EqualValues(t, 68, r.alter(resetTo(0)).ErrorCode)
	require.EqualValues(t, 68, r.deleteOffsets().ErrorCode)
}

func TestAShareOffsetResetThatCanStillArriveIsNotConfirmed(t *testing.T) {
	const coordinatorNotAvailable = 15
	r := newDeliveryRig(t, 1, 3, false)
	r.fill(6)
	r.alter(resetTo(0))
	r.w.Inject(fault.Step{At: r.w.Now(), Target: "share.admin", Kind: fault.CallLate, For: 6 * time.Second})
	req := &kmsg.AlterShareGroupOffsetsRequest{GroupID: deliveryGroup}
	req.Topics = append(req.Topics, resetTo(4))
	noRetry := func(*kmsg.AlterShareGroupOffsetsResponse) int16 { return 0 }
	require.EqualValues(t, coordinatorNotAvailable, atCoordinator(r, req, noRetry).ErrorCode)
}

func TestAShareOffsetResetFencesALoadWhoseResponseIsDelayed(t *testing.T) {
	r := newDeliveryRig(t, 1, 3, false)
	r.fill(6)
	r.alter(resetTo(0))
	owner, leader := r.stateOwner(), r.owner(r.list[0], 0)
	for ; leader == owner; leader = r.owner(r.list[0], 0) {
		r.move(0)
		r.pass(2 * time.Second)
	}
	a := r.reader("a")
	// This connects the leader to the owner.
	a.do(&kmsg.DescribeShareGroupOffsetsRequest{
		Groups: []kmsg.DescribeShareGroupOffsetsRequestGroup{{GroupID: deliveryGroup}},
	})
	briefly := func(req *kmsg.ShareFetchRequest) { req.MaxWaitMillis = 50 }
	r.w.Block(owner.m.Name(), leader.m.Name())
	r.requireAcquired(a.fetch(briefly))
	require.Zero(t, r.alter(resetTo(4)).ErrorCode)
	b := r.reader("b")
	r.requireAcquired(b.fetch(briefly))
	r.w.Unblock(owner.m.Name(), leader.m.Name())
	r.requireAcquired(b.fetch(func(req *kmsg.ShareFetchRequest) { req.MaxWaitMillis = 3000 }), [3]int64{4, 5, 1})
}

func (r *deliveryRig) deleteOffsets() *kmsg.DeleteShareGroupOffsetsResponse {
	return atCoordinator(r, &kmsg.DeleteShareGroupOffsetsRequest{
		GroupID: deliveryGroup, Topics: []kmsg.DeleteShareGroupOffsetsRequestTopic{{Topic: testTopic}},
	}, func(resp *kmsg.DeleteShareGroupOffsetsResponse) int16 { return resp.ErrorCode })
}

func TestShareStateIsDeletedWithItsOffsetsOrItsGroup(t *testing.T) {
	r := newDeliveryRig(t, 1, 1, false)
	r.alter(resetTo(1, 2))
	require.Len(t, r.offsets(), 2)
	require.Zero(t, r.deleteOffsets().Topics[0].ErrorCode)
	require.Empty(t, r.offsets())
	require.EqualValues(t, 3, r.deleteOffsets().Topics[0].ErrorCode)

	r.alter(resetTo(1))
	a := r.reader("a")
	require.Zero(t, a.do(&kmsg.DeleteGroupsRequest{Groups: []string{deliveryGroup}}).(*kmsg.DeleteGroupsResponse).
		Groups[0].ErrorCode)
	require.EqualValues(t, 69, r.deleteOffsets().ErrorCode)
	p := a.try(func(req *kmsg.ShareFetchRequest) { req.MaxWaitMillis = 100 }).Topics[0].Partitions[0]
	require.EqualValues(t, 3, p.ErrorCode)
	require.Empty(t, r.offsets(), "a fetch does not bring back the state of a deleted group")
	r.requireConsistent()
}

func TestShareStateOfADeletedTopicIsDropped(t *testing.T) {
	r := newDeliveryRig(t, 1, 1, false)
	r.fill(1)
	a := r.reader("a")
	a.fetch(nil)
	emptied := func() bool { // a snapshot after one state epoch, without groups
		return slices.ContainsFunc(r.w.Objects(), func(key string) bool {
			p, _ := r.w.Object(key)
			return bytes.Contains(p, []byte("S\x01\x10\x00\x00\x00\x00\x02\x01\x00"))
		})
	}
	r.pass(3 * time.Minute)
	require.False(t, emptied())
	require.NoError(t, r.client(r.list[0], func(k *client) error { return k.deleteTopic(testTopic) }))
	require.EqualValues(t, 100, a.try(nil).Topics[0].Partitions[0].ErrorCode)
	r.pass(3 * time.Minute)
	require.False(t, emptied(), "the topic may be undeleted")
	require.NoError(t, r.client(r.list[0], func(k *client) error { return k.purgeTopic(testTopic) }))
	r.pass(3 * time.Minute)
	require.True(t, emptied())
	r.requireConsistent()
}

func TestInvalidShareRequests(t *testing.T) {
	type request = kmsg.ShareFetchRequest
	r := newDeliveryRig(t, 1, 1, false)
	r.fill(4)
	a := r.reader("a")
	a.fetch(nil)
	for name, c := range map[string]struct {
		edit func(*request)
		code int16
	}{
		"no group":         {func(q *request) { q.GroupID = nil }, 42},
		"no member":        {func(q *request) { q.MemberID = kmsg.StringPtr("") }, 42},
		"unknown member":   {func(q *request) { q.MemberID = kmsg.StringPtr("z") }, 122},
		"wrong epoch":      {func(q *request) { q.ShareSessionEpoch = 7 }, 123},
		"acks at epoch 0":  {func(q *request) { q.ShareSessionEpoch = 0 }, 42},
		"renew with fetch": {func(q *request) { q.IsRenewAck = true }, 42},
		"acquire mode":     {func(q *request) { q.ShareAcquireMode = 2 }, 42},
	} {
		require.Equal(t, c.code, a.try(c.edit, ackOf(0, 3, ackAccept)).ErrorCode, name)
		a.epoch--
	}
	for _, acks := range [][]ackBatch{
		{ackOf(1, 0, ackAccept)}, {ackOf(0, 0)}, {ackOf(0, 2, ackAccept, ackAccept)}, {ackOf(0, 0, 5)}, {ackOf(0, 0, -1)},
		{ackOf(0, 0, ackRenew)}, {ackOf(-1, 0, ackAccept)}, {ackOf(0, math.MaxInt64, ackAccept)},
		{ackOf(0, 1, ackAccept), ackOf(1, 2, ackAccept)},
	} {
		require.EqualValues(t, 42, a.try(maxRecords(0, 0), acks...).Topics[0].Partitions[0].AcknowledgeErrorCode, "%v", acks)
	}
	require.Zero(t, a.acknowledge(ackOf(0, 3, ackAccept)), "no refused request had an effect")
}

func TestShareSessionsAreBoundedAndExpire(t *testing.T) {
	r := newDeliveryRig(t, 1, 1, false)
	a := r.reader("a")
	open := func(member string) *kmsg.ShareFetchRequest {
		return &kmsg.ShareFetchRequest{Version: 2, GroupID: kmsg.StringPtr(deliveryGroup), MemberID: &member}
	}
	code := func(member string) int16 { return a.do(open(member)).(*kmsg.ShareFetchResponse).ErrorCode }
	for i := range 10_000 {
		require.Zero(t, code(fmt.Sprint(i)))
	}
	require.EqualValues(t, 133, code("one more"))
	r.pass(6 * time.Minute)
	require.Zero(t, code("0"), "a member may replace its own session")
	r.pass(6 * time.Minute)
	require.Zero(t, code("one more"))
}

func TestALateLoadOfShareStateEndsNoLock(t *testing.T) {
	r := newDeliveryRig(t, 1, 1, false)
	r.fill(2)
	r.w.Inject(fault.Step{At: r.w.Now(), Nth: 1, Target: "share.update", Kind: fault.CallLate, For: 2 * time.Second})
	a := r.reader("a")
	r.requireAcquired(a.fetch(func(req *kmsg.ShareFetchRequest) { req.MaxWaitMillis = 1000 }), [3]int64{0, 1, 1})
	require.EqualValues(t, 1, r.w.Fired()[fault.CallLate].Count)
	r.pass(2 * time.Second)
	require.Zero(t, a.acknowledge(ackOf(0, 1, ackAccept)))
	require.Empty(t, r.reader("b").fetch(nil))
}
