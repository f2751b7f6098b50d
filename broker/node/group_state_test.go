package node_test

import (
	"fmt"
	"hash/crc32"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/controller/metadata"
)

const flockGroup = "flock"

// flockCoordinator waits until flockGroup has a coordinator, and returns it.
func flockCoordinator(c *crowd) (found *peer) {
	c.until(time.Minute, "all nodes serve", c.serve)
	for found == nil {
		require.NoError(c.t, c.client(c.list[0], func(k *client) error {
			resp, err := k.do(&kmsg.FindCoordinatorRequest{Version: 2, CoordinatorKey: flockGroup})
			if err == nil && resp.(*kmsg.FindCoordinatorResponse).ErrorCode == 0 {
				found = c.list[resp.(*kmsg.FindCoordinatorResponse).NodeID-1]
			}
			return err
		}))
		c.pass(50 * time.Millisecond)
	}
	return found
}

// askCoordinator sends req to the coordinator of flockGroup until the code that it extracts is not retriable.
func askCoordinator[R kmsg.Response](c *crowd, req kmsg.Request, code func(R) int16) (resp R) {
	c.t.Helper()
	for range 200 {
		err := c.client(flockCoordinator(c), func(k *client) error {
			r, err := k.do(req)
			resp, _ = r.(R)
			return err
		})
		if err == nil && (code(resp) < 14 || code(resp) > 16) {
			return resp
		}
		c.pass(100 * time.Millisecond)
	}
	require.FailNow(c.t, "the group coordinator is not available")
	return resp
}

// displaceCoordinator restarts, fails over and then moves the coordinator of flockGroup, and calls check after each.
func displaceCoordinator(c *crowd, check func()) {
	from := flockCoordinator(c)
	c.kill(from)
	c.boot(from)
	check()

	from = flockCoordinator(c)
	c.kill(from)
	c.pass(6 * time.Second)
	c.boot(from)
	check()

	from = flockCoordinator(c)
	c.restart(from)
	check()
}

// neighbors returns group ids in the coordinator partition of flockGroup.
func neighbors(n int) (ids []string) {
	partitionOf := func(id string) uint32 { return crc32.Checksum([]byte(id), crc32.MakeTable(crc32.Castagnoli)) % 8 }
	for i := 0; len(ids) < n; i++ {
		if id := fmt.Sprint("group-", i); partitionOf(id) == partitionOf(flockGroup) {
			ids = append(ids, id)
		}
	}
	return ids
}

func TestAGroupStateAbove16MiBSurvivesRestartsAndMoves(t *testing.T) {
	const partitions = 50
	c := newCrowd(t, 1, 3)
	for _, p := range c.list {
		p.cfg.WALCapacity, p.cfg.Memory = 32<<20, 32<<20
		p.cfg.UploadAge, p.cfg.UploadBytes, p.cfg.ObjectBytes = 5*time.Second, 8<<20, 8<<20
	}
	c.form()
	require.NoError(t, c.client(c.list[0], func(k *client) error { return k.createTopic(testTopic, partitions) }))
	ids, note := neighbors(85), strings.Repeat("m", 4096)
	require.Greater(t, len(ids)*partitions*len(note), 16<<20)
	commit := func(id string, offset int64) {
		topic := kmsg.OffsetCommitRequestTopic{Topic: testTopic}
		for p := range int32(partitions) {
			topic.Partitions = append(topic.Partitions,
				kmsg.OffsetCommitRequestTopicPartition{Partition: p, Offset: offset, Metadata: &note})
		}
		req := &kmsg.OffsetCommitRequest{Version: 8, Group: id, Generation: -1}
		req.Topics = append(req.Topics, topic)
		last := func(r *kmsg.OffsetCommitResponse) int16 { return r.Topics[0].Partitions[partitions-1].ErrorCode }
		require.Zero(t, last(askCoordinator(c, req, last)))
	}
	want := map[string]int64{}
	for i, id := range ids {
		want[id] = int64(i)
		commit(id, want[id])
	}
	displaceCoordinator(c, func() {
		for _, id := range ids {
			resp := askCoordinator(c, &kmsg.OffsetFetchRequest{Version: 7, Group: id},
				func(r *kmsg.OffsetFetchResponse) int16 { return r.ErrorCode })
			require.Len(t, resp.Topics[0].Partitions, partitions)
			require.Equal(t, want[id], resp.Topics[0].Partitions[partitions-1].Offset)
		}
		want[ids[0]]++
		commit(ids[0], want[ids[0]])
	})
}

func shareJoin(member string) *kmsg.ShareGroupHeartbeatRequest {
	return &kmsg.ShareGroupHeartbeatRequest{
		Version: 1, GroupID: flockGroup, MemberID: member, SubscribedTopicNames: []string{testTopic},
	}
}

func TestAShareGroupSurvivesRestartsAndMoves(t *testing.T) {
	c := newCrowd(t, 2, 3)
	c.form()
	require.NoError(t, c.client(c.list[0], func(k *client) error {
		if err := k.createTopic(testTopic, 1); err != nil {
			return err
		}
		_, err := k.do(&kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
			ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: flockGroup,
			Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{
				{Name: "share.session.timeout.ms", Value: new("120000")},
				{Name: "share.heartbeat.interval.ms", Value: new("7000")},
			},
		}}})
		return err
	}))
	beat := func(req *kmsg.ShareGroupHeartbeatRequest) *kmsg.ShareGroupHeartbeatResponse {
		return askCoordinator(c, req, func(r *kmsg.ShareGroupHeartbeatResponse) int16 { return r.ErrorCode })
	}
	remove := func() int16 {
		code := func(r *kmsg.DeleteGroupsResponse) int16 { return r.Groups[0].ErrorCode }
		return code(askCoordinator(c, &kmsg.DeleteGroupsRequest{Version: 3, Groups: []string{flockGroup}}, code))
	}
	describe := func() kmsg.ShareGroupDescribeResponseGroup {
		return askCoordinator(c, &kmsg.ShareGroupDescribeRequest{Version: 1, GroupIDs: []string{flockGroup}},
			func(r *kmsg.ShareGroupDescribeResponse) int16 { return r.Groups[0].ErrorCode }).Groups[0]
	}
	for _, member := range []string{"a", "b"} {
		joined := beat(shareJoin(member))
		require.Equal(t, []int32{0}, joined.Assignment.TopicPartitions[0].Partitions)
		require.EqualValues(t, 7000, joined.HeartbeatIntervalMillis)
	}
	before := describe()
	require.Len(t, before.Members, 2)
	displaceCoordinator(c, func() { require.Equal(t, before, describe()) })
	c.pass(50 * time.Second) // beyond the default session timeout
	require.EqualValues(t, 68, remove())
	for _, member := range []string{"a", "b"} {
		leave := shareJoin(member)
		leave.MemberEpoch = -1
		require.Zero(t, beat(leave).ErrorCode)
	}
	require.Equal(t, "Empty", describe().GroupState)
	require.Zero(t, remove())
	require.EqualValues(t, 69, describe().ErrorCode)
}

func txnOffsetCommit(version int16, topic string, offset int64) *kmsg.TxnOffsetCommitRequest {
	return &kmsg.TxnOffsetCommitRequest{
		Version: version, TransactionalID: "txn", Group: flockGroup, Generation: -1,
		Topics: []kmsg.TxnOffsetCommitRequestTopic{{
			Topic: topic, Partitions: []kmsg.TxnOffsetCommitRequestTopicPartition{{Offset: offset}},
		}},
	}
}

func TestAPatternMatchesInternalTopics(t *testing.T) {
	req := joinRequest()
	req.Version, req.MemberID, req.SubscribedTopicNames, req.SubscribedTopicRegex = 1, "a", nil, new("__consumer.*")
	joined := roundTrip[*kmsg.ConsumerGroupHeartbeatResponse](groupRig(t, nil), req)
	require.Len(t, joined.Assignment.Topics[0].Partitions, 8)
}

func TestMembershipRequestsNeedAGroupID(t *testing.T) {
	r := groupRig(t, nil)
	require.Equal(t, []int16{24, 24, 24}, []int16{
		roundTrip[*kmsg.HeartbeatResponse](r, &kmsg.HeartbeatRequest{Version: 4}).ErrorCode,
		roundTrip[*kmsg.LeaveGroupResponse](r, &kmsg.LeaveGroupRequest{Version: 5}).ErrorCode,
		roundTrip[*kmsg.SyncGroupResponse](r, &kmsg.SyncGroupRequest{Version: 5}).ErrorCode,
	})
}

// offsetsProducer commits the offset of partition 0 of testTopic in transactions.
type offsetsProducer struct {
	c     *crowd
	id    int64
	epoch int16
}

// askTransactions sends req to every broker in turn until the transaction coordinator gives a final response.
func askTransactions[R kmsg.Response](c *crowd, req kmsg.Request, code func(R) int16) (resp R) {
	c.t.Helper()
	for i := range 300 {
		err := c.client(c.list[i%len(c.list)], func(k *client) error {
			_, _ = k.do(&kmsg.FindCoordinatorRequest{Version: 2, CoordinatorKey: "txn", CoordinatorType: 1})
			r, err := k.do(req)
			resp, _ = r.(R)
			return err
		})
		if err == nil && (code(resp) < 14 || code(resp) > 16) && code(resp) != 51 {
			break
		}
		c.pass(100 * time.Millisecond)
	}
	require.Zero(c.t, code(resp))
	return resp
}

func (p *offsetsProducer) init() {
	req := &kmsg.InitProducerIDRequest{Version: 2, TransactionalID: new("txn"), TransactionTimeoutMillis: 600_000}
	resp := askTransactions(p.c, req, func(r *kmsg.InitProducerIDResponse) int16 { return r.ErrorCode })
	p.id, p.epoch = resp.ProducerID, resp.ProducerEpoch
}

func (p *offsetsProducer) addOffsets() {
	req := &kmsg.AddOffsetsToTxnRequest{
		TransactionalID: "txn", ProducerID: p.id, ProducerEpoch: p.epoch, Group: flockGroup,
	}
	askTransactions(p.c, req, func(r *kmsg.AddOffsetsToTxnResponse) int16 { return r.ErrorCode })
}

func (p *offsetsProducer) commit(version int16, offset int64) int16 {
	req := txnOffsetCommit(version, testTopic, offset)
	req.ProducerID, req.ProducerEpoch = p.id, p.epoch
	p.c.list[0].node.Metadata().Read(func(s *metadata.State) {
		topic, _ := s.TopicByName(testTopic)
		req.Topics[0].TopicID = topic.ID
	})
	code := func(r *kmsg.TxnOffsetCommitResponse) int16 { return r.Topics[0].Partitions[0].ErrorCode }
	return code(askCoordinator(p.c, req, code))
}

func (p *offsetsProducer) end(version int16, commit bool) {
	req := &kmsg.EndTxnRequest{
		Version: version, TransactionalID: "txn", ProducerID: p.id, ProducerEpoch: p.epoch, Commit: commit,
	}
	if resp := askTransactions(p.c, req, func(r *kmsg.EndTxnResponse) int16 { return r.ErrorCode }); version >= 5 {
		p.id, p.epoch = resp.ProducerID, resp.ProducerEpoch
	}
	p.c.pass(time.Second) // for the marker
}

// expect checks what OffsetFetch returns in both of its layouts.
func (p *offsetsProducer) expect(stable bool, offset int64, code int16) {
	p.c.t.Helper()
	req := &kmsg.OffsetFetchRequest{
		Version: 7, Group: flockGroup, RequireStable: stable,
		Topics: []kmsg.OffsetFetchRequestTopic{{Topic: testTopic, Partitions: []int32{0}}},
		Groups: []kmsg.OffsetFetchRequestGroup{{
			Group: flockGroup, Topics: []kmsg.OffsetFetchRequestGroupTopic{{Topic: testTopic, Partitions: []int32{0}}},
		}},
	}
	single := askCoordinator(p.c, req, func(r *kmsg.OffsetFetchResponse) int16 { return r.ErrorCode })
	req.Version = 8
	batched := askCoordinator(p.c, req, func(r *kmsg.OffsetFetchResponse) int16 { return r.Groups[0].ErrorCode })
	a, b := single.Topics[0].Partitions[0], batched.Groups[0].Topics[0].Partitions[0]
	require.Equal(p.c.t, []int64{offset, offset}, []int64{a.Offset, b.Offset})
	require.Equal(p.c.t, []int16{code, code}, []int16{a.ErrorCode, b.ErrorCode})
}

func TestTransactionalOffsetsSurviveRestartsAndMoves(t *testing.T) {
	const unstable = 88
	c := newCrowd(t, 3, 3)
	c.form()
	require.NoError(t, c.client(c.list[0], func(k *client) error { return k.createTopic(testTopic, 1) }))
	p := &offsetsProducer{c: c}
	p.init()
	for version := range int16(7) {
		if version < 5 {
			require.Equal(t, []int16{48, 120}[version/4], p.commit(version, 99), "the group is not in a transaction")
			p.addOffsets()
		}
		require.Zero(t, p.commit(version, int64(version)))
		p.expect(false, int64(version-1), 0)
		p.expect(true, -1, unstable)
		p.end(min(version, 5), true)
		p.expect(true, int64(version), 0)
	}

	require.Zero(t, p.commit(6, 7))
	displaceCoordinator(c, func() { p.expect(true, -1, unstable) })
	p.end(5, true)
	p.expect(true, 7, 0)

	require.Zero(t, p.commit(6, 8))
	zombie := *p
	p.init() // which aborts
	require.EqualValues(t, 47, zombie.commit(6, 9))
	p.expect(true, 7, 0)
}
