package node_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/host"
	"github.com/weirmq/weir/metadata"
	"github.com/weirmq/weir/node"
)

const (
	flockGroup      = "flock"
	flockPartitions = 6
	flockSession    = 15 * time.Second
	flockRebalance  = 120_000 // milliseconds; no member comes near it
)

// flock is a group of simulated consumers of testTopic, and the checker of what they are told.
type flock struct {
	c          *crowd
	rng        *rand.Rand
	members    []*flockMember
	topicID    [16]byte
	committed  map[int32]int64 // the last acknowledged commit of each partition
	nextOffset int64
	handovers  int
	violations []string
}

// flockMember uses the consumer protocol, or the classic one with eager rebalancing.
type flockMember struct {
	f           *flock
	k           *client
	classic     bool
	id          string
	epoch       int32
	owned, told []int32
	lease       host.Time // it may use its partitions until a session after its last successful request began
	leaving     bool
}

func (f *flock) violate(format string, args ...any) {
	f.violations = append(f.violations, fmt.Sprintf("at %v: ", f.c.w.Now())+fmt.Sprintf(format, args...))
}

func (f *flock) start(classic bool) {
	m := &flockMember{f: f, classic: classic}
	if !classic {
		m.id = fmt.Sprint("member-", f.rng.Uint32())
	}
	f.members = append(f.members, m)
	h := f.c.clients.Host()
	h.Go(nil, "test.member", func(sc *host.Scope) {
		m.k = &client{h: h, sc: sc}
		defer m.k.close()
		for !m.leaving && h.Sleep(sc, time.Duration(20+f.rng.IntN(300))*time.Millisecond) == nil {
			m.step()
		}
		m.owned = nil
		if m.classic {
			m.do(&kmsg.LeaveGroupRequest{Version: 1, Group: flockGroup, MemberID: m.id})
		} else {
			m.do(&kmsg.ConsumerGroupHeartbeatRequest{Version: 1, Group: flockGroup, MemberID: m.id, MemberEpoch: -1})
		}
	})
}

// do sends a request to the coordinator. It returns nil if there is no response.
func (m *flockMember) do(req kmsg.Request) kmsg.Response {
	if m.k.to == "" {
		m.k.to = m.f.c.list[m.f.rng.IntN(len(m.f.c.list))].cfg.Listen
		resp, err := m.k.do(&kmsg.FindCoordinatorRequest{Version: 2, CoordinatorKey: flockGroup})
		if m.disconnect(); err != nil || resp.(*kmsg.FindCoordinatorResponse).ErrorCode != 0 {
			return nil
		}
		m.k.to = resp.(*kmsg.FindCoordinatorResponse).Host + ":9092"
	}
	resp, err := m.k.do(req)
	if err != nil {
		m.disconnect()
		return nil
	}
	return resp
}

func (m *flockMember) disconnect() {
	m.k.close()
	m.k.to, m.k.sent = "", nil
}

// accepted handles an error code, and reports whether there was none.
func (m *flockMember) accepted(code int16, sent host.Time) bool {
	switch code {
	case 0:
		m.lease = sent.Add(flockSession - time.Second)
	case 14, 15, 16: // the coordinator is loading, not available or elsewhere
		m.disconnect()
	case 22, 25, 27, 69, 110: // it must join again
		if !m.classic && code != 110 && m.lease > m.k.h.Now() {
			m.f.violate("%s was forgotten during its session: code %d", m.id, code)
		}
		if m.owned, m.told, m.epoch = nil, nil, 0; m.classic && code == 25 {
			m.id = ""
		}
	case 79: // MEMBER_ID_REQUIRED
	default:
		m.f.violate("%s got code %d", m.id, code)
	}
	return code == 0
}

func (m *flockMember) step() {
	sent := m.k.h.Now()
	if m.lease <= sent {
		m.owned, m.told, m.epoch = nil, nil, 0
	}
	switch {
	case len(m.owned) > 0 && m.f.rng.IntN(3) == 0:
		m.checkAndCommit(m.owned[m.f.rng.IntN(len(m.owned))])
	case !m.classic:
		m.heartbeat(sent)
	case m.epoch == 0:
		m.joinAndSync(sent)
	default:
		req := &kmsg.HeartbeatRequest{Version: 2, Group: flockGroup, MemberID: m.id, Generation: m.epoch}
		if r, ok := m.do(req).(*kmsg.HeartbeatResponse); ok {
			m.accepted(r.ErrorCode, sent)
		}
	}
}

// acquire is the check for single ownership.
func (m *flockMember) acquire(partitions []int32) {
	now := m.k.h.Now()
	for _, p := range partitions {
		if slices.Contains(m.owned, p) {
			continue
		}
		for _, other := range m.f.members {
			if slices.Contains(other.owned, p) && other.lease > now && m.lease > now {
				m.f.violate("partition %d has two owners: %s and %s", p, other.id, m.id)
			}
		}
		m.owned = append(m.owned, p)
		m.f.handovers++
	}
}

func (m *flockMember) heartbeat(sent host.Time) {
	if m.f.rng.IntN(3) == 0 { // revoking takes a while
		m.owned = slices.Clone(m.told)
	}
	req := &kmsg.ConsumerGroupHeartbeatRequest{
		Version: 1, Group: flockGroup, MemberID: m.id, MemberEpoch: m.epoch, RebalanceTimeoutMillis: flockRebalance,
		SubscribedTopicNames: []string{testTopic}, Topics: []kmsg.ConsumerGroupHeartbeatRequestTopic{},
	}
	if len(m.owned) > 0 {
		req.Topics = []kmsg.ConsumerGroupHeartbeatRequestTopic{{TopicID: m.f.topicID, Partitions: m.owned}}
	}
	r, ok := m.do(req).(*kmsg.ConsumerGroupHeartbeatResponse)
	if !ok || !m.accepted(r.ErrorCode, sent) {
		return
	}
	if r.MemberEpoch < m.epoch {
		m.f.violate("the epoch of %s went from %d to %d", m.id, m.epoch, r.MemberEpoch)
	}
	m.epoch, m.told = r.MemberEpoch, nil
	for _, t := range r.Assignment.Topics {
		m.told = t.Partitions
	}
	m.acquire(m.told)
}

func (m *flockMember) joinAndSync(sent host.Time) {
	subscription := (&kmsg.ConsumerMemberMetadata{Topics: []string{testTopic}}).AppendTo(nil)
	joined, ok := m.do(&kmsg.JoinGroupRequest{
		Version: 5, Group: flockGroup, MemberID: m.id, ProtocolType: "consumer",
		SessionTimeoutMillis: int32(flockSession.Milliseconds()), RebalanceTimeoutMillis: flockRebalance,
		Protocols: []kmsg.JoinGroupRequestProtocol{{Name: "roundrobin", Metadata: subscription}},
	}).(*kmsg.JoinGroupResponse)
	if !ok {
		return
	}
	if m.id = joined.MemberID; !m.accepted(joined.ErrorCode, sent) {
		return
	}
	req := &kmsg.SyncGroupRequest{Version: 3, Group: flockGroup, MemberID: m.id, Generation: joined.Generation}
	for i, member := range joined.Members {
		a := kmsg.ConsumerMemberAssignment{Topics: []kmsg.ConsumerMemberAssignmentTopic{{Topic: testTopic}}}
		for p := i; p < flockPartitions; p += len(joined.Members) {
			a.Topics[0].Partitions = append(a.Topics[0].Partitions, int32(p))
		}
		req.GroupAssignment = append(req.GroupAssignment,
			kmsg.SyncGroupRequestGroupAssignment{MemberID: member.MemberID, MemberAssignment: a.AppendTo(nil)})
	}
	sent = m.k.h.Now()
	synced, ok := m.do(req).(*kmsg.SyncGroupResponse)
	if !ok || !m.accepted(synced.ErrorCode, sent) {
		return
	}
	var a kmsg.ConsumerMemberAssignment
	if err := a.ReadFrom(synced.MemberAssignment); err != nil && len(synced.MemberAssignment) > 0 {
		m.f.violate("the assignment of %s: %v", m.id, err)
	}
	m.epoch = joined.Generation
	for _, t := range a.Topics {
		m.acquire(t.Partitions)
	}
}

// checkAndCommit requires that the owner of a partition sees every acknowledged commit, and commits the next.
func (m *flockMember) checkAndCommit(p int32) {
	f, want := m.f, m.f.committed[p]
	fetched, ok := m.do(&kmsg.OffsetFetchRequest{Version: 9, Groups: []kmsg.OffsetFetchRequestGroup{{
		Group: flockGroup, MemberID: &m.id, MemberEpoch: m.epoch,
		Topics: []kmsg.OffsetFetchRequestGroupTopic{{Topic: testTopic, Partitions: []int32{p}}},
	}}}).(*kmsg.OffsetFetchResponse)
	if !ok || fetched.Groups[0].ErrorCode != 0 {
		return
	}
	if got := fetched.Groups[0].Topics[0].Partitions[0].Offset; want > 0 && got < want {
		f.violate("partition %d is at offset %d after %d was committed", p, got, want)
	}
	f.nextOffset++
	offset := f.nextOffset
	req := commitRequest(flockGroup, testTopic, offset)
	req.Version, req.MemberID, req.Generation, req.Topics[0].Partitions[0].Partition = 9, m.id, m.epoch, p
	if r, ok := m.do(req).(*kmsg.OffsetCommitResponse); ok && r.Topics[0].Partitions[0].ErrorCode == 0 {
		f.committed[p] = max(f.committed[p], offset)
	}
}

func (f *flock) active() []*flockMember {
	return slices.DeleteFunc(slices.Clone(f.members), func(m *flockMember) bool { return m.leaving })
}

// balanced reports whether the members own all partitions in even shares.
func (f *flock) balanced() bool {
	members, total := f.active(), 0
	for _, m := range members {
		if total += len(m.owned); len(m.owned) < flockPartitions/len(members) {
			return false
		}
	}
	return total == flockPartitions
}

func (f *flock) coordinator() (found *peer) {
	f.c.until(time.Minute, "all nodes serve", f.c.serve)
	for found == nil {
		require.NoError(f.c.t, f.c.client(f.c.list[0], func(k *client) error {
			resp, err := k.do(&kmsg.FindCoordinatorRequest{Version: 2, CoordinatorKey: flockGroup})
			if err == nil && resp.(*kmsg.FindCoordinatorResponse).ErrorCode == 0 {
				found = f.c.list[resp.(*kmsg.FindCoordinatorResponse).NodeID-1]
			}
			return err
		}))
		f.c.pass(50 * time.Millisecond)
	}
	return found
}

// disturb changes the membership, and takes the coordinator away during the rebalance.
func (f *flock) disturb(fault int) {
	c, from := f.c, f.coordinator()
	if members := f.active(); len(members) > 2 {
		members[f.rng.IntN(len(members))].leaving = true
	}
	for range min(1+f.rng.IntN(2), 5-len(f.active())) {
		f.start(f.rng.IntN(3) == 0)
	}
	c.pass(time.Duration(f.rng.IntN(700)) * time.Millisecond)
	switch fault % 4 {
	case 0: // it restarts
		c.kill(from)
		c.boot(from)
	case 1: // another broker takes over
		c.kill(from)
		c.pass(6 * time.Second)
		c.boot(from)
	case 2: // it drains, which moves its partitions
		c.restart(from)
	case 3: // it is fenced while it is paused, and then resumes
		from.m.Pause(5 * time.Second)
		c.pass(8 * time.Second)
		if from.node == nil {
			c.boot(from)
		}
	}
	c.pass(2 * time.Second)
}

func TestAPartitionHasOneOwnerWhileTheCoordinatorFails(t *testing.T) {
	for _, seed := range []uint64{0, 1, 3, 9} {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) { runFlock(t, seed) })
	}
}

// runFlock uses the object WAL for odd seeds.
func runFlock(t *testing.T, seed uint64) {
	c := newCrowd(t, seed, 3)
	for _, p := range c.list {
		p.cfg.ObjectWAL, p.cfg.Groups.ConsumerSession = seed%2 == 1, flockSession
	}
	c.form()
	require.NoError(t, c.client(c.list[0], func(k *client) error { return k.createTopic(testTopic, flockPartitions) }))
	f := &flock{c: c, rng: rand.New(rand.NewPCG(seed, 848)), committed: map[int32]int64{}}
	c.list[0].node.Metadata().Read(func(s *metadata.State) {
		topic, _ := s.TopicByName(testTopic)
		f.topicID = topic.ID
	})
	settle := func(what string) {
		c.until(2*time.Minute, what, func() bool { return f.balanced() || len(f.violations) > 0 })
		require.Empty(t, f.violations)
	}
	f.start(true)
	f.start(true)
	settle("the classic group is balanced")
	f.start(false)
	coordinators := map[int32]bool{}
	for fault := range 8 {
		coordinators[f.coordinator().id] = true
		f.disturb(fault)
	}
	settle("the mixed group is balanced")
	f.start(true)
	c.pass(2 * time.Second)
	for _, m := range f.members {
		m.leaving = m.leaving || !m.classic
	}
	settle("the downgraded group is balanced")
	require.Greater(t, len(coordinators), 1)
	require.Greater(t, f.handovers, 2*flockPartitions)
	c.until(time.Minute, "every partition has a commit", func() bool { return len(f.committed) == flockPartitions })
	require.Empty(t, f.violations)
}

func joinRequest() *kmsg.ConsumerGroupHeartbeatRequest {
	return &kmsg.ConsumerGroupHeartbeatRequest{
		Group: "g", SubscribedTopicNames: []string{"t"}, Topics: []kmsg.ConsumerGroupHeartbeatRequestTopic{},
	}
}

func TestConsumerGroupsNeedFeatureLevel4(t *testing.T) {
	r := groupRig(t, func(c *node.Config) { c.MaxLevel = metadata.LevelStorage })
	resp := roundTrip[*kmsg.ConsumerGroupHeartbeatResponse](r, joinRequest())
	require.EqualValues(t, 35, resp.ErrorCode)
	require.Contains(t, *resp.ErrorMessage, "weir cluster upgrade")
}

func TestInvalidConsumerHeartbeats(t *testing.T) {
	type request = kmsg.ConsumerGroupHeartbeatRequest
	r := groupRig(t, nil)
	for field, spoil := range map[string]func(*request){
		"MemberId":             func(q *request) { q.Version = 1 },
		"GroupId":              func(q *request) { q.Group = " " },
		"InstanceId":           func(q *request) { q.InstanceID = new("") },
		"RackId":               func(q *request) { q.RackID = new("") },
		"RebalanceTimeoutMs":   func(q *request) { q.RebalanceTimeoutMillis = -1 },
		"TopicPartitions":      func(q *request) { q.Topics = nil },
		"SubscribedTopicNames": func(q *request) { q.SubscribedTopicNames = nil },
		"needs an InstanceId":  func(q *request) { q.MemberID, q.MemberEpoch = "a", -2 },
		"MemberEpoch":          func(q *request) { q.MemberID, q.MemberEpoch = "a", -3 },
	} {
		req := joinRequest()
		spoil(req)
		resp := roundTrip[*kmsg.ConsumerGroupHeartbeatResponse](r, req)
		require.EqualValues(t, 42, resp.ErrorCode, field)
		require.Contains(t, *resp.ErrorMessage, field)
	}
}

func TestAdminRequestsTellGroupTypesApart(t *testing.T) {
	r := groupRig(t, nil)
	joined := roundTrip[*kmsg.ConsumerGroupHeartbeatResponse](r, joinRequest())
	require.Equal(t, []int32{0}, joined.Assignment.Topics[0].Partitions)
	roundTrip[*kmsg.OffsetCommitResponse](r, commitRequest("old", "t", 1))

	for filter, want := range map[string]string{"Consumer": "g", "classic": "old"} {
		listed := roundTrip[*kmsg.ListGroupsResponse](r, &kmsg.ListGroupsRequest{Version: 5, TypesFilter: []string{filter}})
		require.Len(t, listed.Groups, 1)
		require.Equal(t, want, listed.Groups[0].Group)
	}
	both := []string{"g", "old"}
	classic := roundTrip[*kmsg.DescribeGroupsResponse](r, &kmsg.DescribeGroupsRequest{Version: 6, Groups: both}).Groups
	require.Equal(t, []int16{69, 0}, []int16{classic[0].ErrorCode, classic[1].ErrorCode})
	describe := &kmsg.ConsumerGroupDescribeRequest{Version: 1, Groups: both}
	groups := roundTrip[*kmsg.ConsumerGroupDescribeResponse](r, describe).Groups
	require.Equal(t, []int16{0, 69}, []int16{groups[0].ErrorCode, groups[1].ErrorCode})
	require.Equal(t, "Stable", groups[0].State)
	require.Equal(t, *joined.MemberID, groups[0].Members[0].MemberID)
	require.Equal(t, "t", groups[0].Members[0].TargetAssignment.TopicPartitions[0].Topic)
}
