package workload

import (
	"errors"
	"fmt"
	"iter"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/window"
	"github.com/weirmq/weir/sim/check"
)

const (
	codeGroupIDNotFound    = 69
	codeFencedInstanceID   = 82
	codeFencedMemberEpoch  = 110
	codeUnreleasedInstance = 111
	codeStaleMemberEpoch   = 113
)

// rejoinCodes tell a member to release its partitions and join again.
var rejoinCodes = []int16{codeIllegalGeneration, codeUnknownMember, codeGroupIDNotFound, codeFencedInstanceID,
	codeFencedMemberEpoch, codeUnreleasedInstance}

// groupConsumer is one client of the consumer group.
type groupConsumer struct {
	g      *consumerGroupRun
	client *Client
	groupSession
	former       groupSession // as it was before the last restart or removal
	count        uint32       // of its member ids, rack ids and commits
	stalledUntil int64

	topics []string
	regex  bool // it subscribes to topics by pattern
}

// groupSession is the state of one member id.
type groupSession struct {
	check.GroupMember
	epoch           int32 // 0 until it has joined
	owned, assigned []check.Partition
	reported        []check.Partition // in its last heartbeat
	heard           bool              // a heartbeat has succeeded since this was cleared
	resend          bool              // the next heartbeat has all fields
	releaseIn       int               // it releases revoked partitions before one in so many heartbeats; 0 = never

	cooperative bool // a classic member that keeps its partitions when it joins
	joinedAt    int  // how many partitions the topics had at a classic member's join; 0 = it must join
}

// migrates reports whether the group is a classic one without this client.
func (m *groupConsumer) migrates() bool { return m.g.classicIn4 == 4 && m == m.g.members[0] }

// restart starts a new member, which owns nothing.
func (m *groupConsumer) restart(rng *rand.Rand) {
	m.count++
	m.former, m.groupSession = m.groupSession, groupSession{}
	classicIn4 := m.g.classicIn4
	if m.migrates() {
		classicIn4 = 1
	}
	if rng.IntN(4) < classicIn4 {
		m.GroupMember = check.GroupMember{Classic: true, Session: int64(sessionTime), Rebalance: int64(sessionTime)}
		m.cooperative = rng.IntN(2) == 0
	} else {
		m.GroupMember = check.GroupMember{ID: fmt.Sprintf("%x-%d-%d", rng.IntN(16), m.client.ID, m.count),
			Session: int64(consumerSession), Rebalance: int64(pick(rng, time.Second, 5*time.Minute, 5*time.Minute))}
		m.releaseIn = pick(rng, 1, 2, 10, 10)
		if m.Rebalance < m.Session && rng.IntN(2) == 0 {
			m.releaseIn = 0
		}
		m.Instance = m.former.Instance
		if !m.migrates() && (m.Instance == "" || rng.IntN(4) == 0) {
			m.Instance = pick(rng, "", "instance-"+m.ID, "instance-"+m.ID)
		}
	}
	if m.topics == nil || rng.IntN(4) == 0 {
		m.subscribe(rng)
	}
}

func (m *groupConsumer) subscribe(rng *rand.Rand) {
	m.topics = pick(rng, consumerTopics, consumerTopics, consumerTopics[:1], consumerTopics[1:])
	m.regex, m.resend, m.joinedAt = rng.IntN(3) == 0, true, 0
}

// poll takes the member's next step towards its assignment. With misbehave it also ignores responses and sends wrong
// epochs.
func (m *groupConsumer) poll(a *actor, sc *host.Scope, rng *rand.Rand, misbehave bool) {
	if m.Classic {
		m.pollClassic(a, sc)
		return
	}
	// A slow member keeps revoked partitions while its heartbeats fail, so that the next coordinator finds them owned.
	releases := m.releaseIn > 0 && (m.releaseIn <= 2 || !m.resend)
	if revoked := without(m.owned, m.assigned); len(revoked) > 0 && releases && rng.IntN(m.releaseIn) == 0 {
		m.owned = without(m.owned, revoked[:1+rng.IntN(len(revoked))])
	}
	epoch, ignore := m.epoch, misbehave && rng.IntN(8) == 0
	if misbehave && m.epoch > 2 && rng.IntN(16) == 0 {
		epoch += pick[int32](rng, -1, -2, 1000)
	}
	call := m.heartbeat(a, sc, rng, epoch)
	switch {
	case call.Code == 0 && !ignore:
		m.epoch, m.heard, m.resend = call.NewEpoch, true, false
		if call.Assigned != nil {
			m.assigned = call.Assigned
			m.owned = slices.Concat(m.owned, without(m.assigned, m.owned))
		}
		if slow := m.releaseIn == 0 || m.releaseIn > 2; slow && len(m.owned) > len(m.assigned) {
			a.enterWindow(window.GroupRevoking)
		}
	case call.Code == codeFencedMemberEpoch && epoch != m.epoch:
	case slices.Contains(rejoinCodes, call.Code):
		if call.Code == codeFencedMemberEpoch {
			m.describe(a, sc) // shows whether the coordinator has lost an epoch
		}
		m.lose()
		if misbehave && m.former.epoch > 0 && rng.IntN(2) == 0 {
			m.commitAs(a, sc, rng, &m.former, m.former.epoch)
		}
	default:
		m.resend = true
	}
}

// lose gives up the partitions and the epoch.
func (m *groupConsumer) lose() {
	m.former = m.groupSession
	m.epoch, m.owned, m.assigned, m.joinedAt, m.releaseIn = 0, nil, nil, 0, max(1, m.releaseIn)
}

// heartbeat omits the fields that have not changed, as Kafka's clients do, but sends all of them now and then.
func (m *groupConsumer) heartbeat(a *actor, sc *host.Scope, rng *rand.Rand, epoch int32) check.MemberCall {
	call := m.newCall(check.MemberHeartbeat, epoch)
	full := epoch == 0 || epoch != m.epoch || m.resend || rng.IntN(4) == 0
	call.Reported = full || !slices.Equal(m.owned, m.reported)
	if call.Reported {
		m.reported = m.owned
	}
	if epoch == 0 {
		call.Request = check.MemberJoin
	}
	// A token in the rack id lets the simulated disk tell whether the member's record is durable. A client with a zone
	// cannot use that, because the broker stores its zone in place of a rack that no broker has.
	var token check.Value
	var rack *string
	if full && (epoch == 0 || rng.IntN(4) == 0) {
		m.count++
		token = check.ValueOf(m.client.ID, m.count)
		rack = new(string(appendToken(nil, token, 0)))
	}
	m.sendHeartbeat(a, sc, &call, full, rack)
	if call.Code == 0 && token != 0 && a.wire.zone == nil && a.c.durable.at(token) == 0 {
		a.c.fail(oracleAcked, "%s was given epoch %d before its record was durable", m.ID, call.NewEpoch)
	}
	return call
}

// sendHeartbeat sends call, with all fields if full, and adds the response to it.
func (m *groupConsumer) sendHeartbeat(a *actor, sc *host.Scope, call *check.MemberCall, full bool, rack *string) {
	req := m.heartbeatRequest(call.Epoch)
	req.RackID = rack
	if call.Reported {
		req.Topics = []kmsg.ConsumerGroupHeartbeatRequestTopic{}
		for topic, indexes := range m.g.byTopic(m.owned) {
			req.Topics = append(req.Topics,
				kmsg.ConsumerGroupHeartbeatRequestTopic{TopicID: m.g.topicID(topic), Partitions: indexes})
		}
	}
	if full {
		call.Subscription = m.declare(req)
	}
	askCoordinator(m.g, a, sc, call, req, func(r *kmsg.ConsumerGroupHeartbeatResponse) {
		call.Code, call.NewEpoch = r.ErrorCode, r.MemberEpoch
		if r.Assignment != nil {
			call.Assigned = []check.Partition{}
			for _, t := range r.Assignment.Topics {
				call.Assigned = appendPartitions(call.Assigned, m.g.topicName(t.TopicID), t.Partitions)
			}
		}
		if r.ErrorCode == 0 && (full && r.Assignment == nil || r.MemberID == nil || *r.MemberID != m.ID ||
			int64(r.HeartbeatIntervalMillis) != consumerInterval.Milliseconds()) {
			a.c.fail(oracleAnswer, "a heartbeat of %s got a wrong member id or interval, or no assignment: %+v", m.ID, r)
		}
	})
}

func (m *groupConsumer) heartbeatRequest(epoch int32) *kmsg.ConsumerGroupHeartbeatRequest {
	req := &kmsg.ConsumerGroupHeartbeatRequest{Version: 1, Group: consumerGroupID, MemberID: m.ID, MemberEpoch: epoch,
		RebalanceTimeoutMillis: -1}
	if m.Instance != "" {
		req.InstanceID = new(m.Instance)
	}
	return req
}

// declare adds the member's settings to req, and returns them as a MemberCall's Subscription.
func (m *groupConsumer) declare(req *kmsg.ConsumerGroupHeartbeatRequest) string {
	req.RebalanceTimeoutMillis = int32(time.Duration(m.Rebalance).Milliseconds())
	req.SubscribedTopicNames, req.SubscribedTopicRegex = m.topics, new("")
	if m.regex { // "order" must not match the topic "orders"
		req.SubscribedTopicNames, req.SubscribedTopicRegex = []string{}, new(strings.Join(m.topics, "|")+"|order")
	}
	if m.g.assignor != "" {
		req.ServerAssignor = &m.g.assignor
	}
	return subscriptionText(req.SubscribedTopicNames, req.SubscribedTopicRegex, req.InstanceID)
}

func subscriptionText(topics []string, optional ...*string) string {
	text := "topics " + strings.Join(topics, ",")
	for _, s := range optional {
		if s != nil && *s != "" {
			text += " " + *s
		}
	}
	return text
}

func (m *groupConsumer) leave(a *actor, sc *host.Scope, rng *rand.Rand) {
	if m.ID == "" {
		return
	}
	call := m.newCall(check.MemberLeave, -1)
	call.Owned = nil
	if m.Classic {
		askCoordinator(m.g, a, sc, &call, &kmsg.LeaveGroupRequest{Version: 2, Group: consumerGroupID, MemberID: m.ID},
			func(r *kmsg.LeaveGroupResponse) { call.Code = r.ErrorCode })
		return
	}
	if m.Instance != "" && rng.IntN(4) > 0 {
		call.Epoch = check.StaticLeaveEpoch
	}
	askCoordinator(m.g, a, sc, &call, m.heartbeatRequest(call.Epoch),
		func(r *kmsg.ConsumerGroupHeartbeatResponse) { call.Code = r.ErrorCode })
}

// describe records the member's entry in ConsumerGroupDescribe, and reports whether the coordinator responded.
func (m *groupConsumer) describe(a *actor, sc *host.Scope) bool {
	call := m.newCall(check.MemberDescribe, m.epoch)
	req := &kmsg.ConsumerGroupDescribeRequest{Version: 1, Groups: []string{consumerGroupID}}
	askCoordinator(m.g, a, sc, &call, req, func(r *kmsg.ConsumerGroupDescribeResponse) {
		group := &r.Groups[0]
		call.Code = group.ErrorCode
		if call.Code != 0 {
			return
		}
		call.Code, call.GroupEpoch = codeUnknownMember, group.Epoch
		for _, x := range group.Members {
			if x.MemberType == 0 {
				a.c.exercised.Add(WorkGroupsMixed, 1)
			}
			if x.MemberID != m.ID {
				continue
			}
			call.Code, call.NewEpoch = 0, x.MemberEpoch
			call.Subscription = subscriptionText(x.SubscribedTopics, x.SubscribedTopicRegex, x.InstanceID)
			for _, t := range x.Assignment.TopicPartitions {
				call.Assigned = appendPartitions(call.Assigned, t.Topic, t.Partitions)
			}
		}
	})
	return !slices.Contains(retriableCodes, call.Code)
}

func (s *groupSession) newCall(request check.MemberRequest, epoch int32) check.MemberCall {
	return check.MemberCall{GroupMember: s.GroupMember, Request: request, Epoch: epoch, Owned: s.owned}
}

// askCoordinator sends a request once. read copies the response into call, whose Code is otherwise
// codeNoResponse. A call with a member id enters the history, unless it was never sent.
func askCoordinator[R kmsg.Response](
	g *consumerGroupRun, a *actor, sc *host.Scope, call *check.MemberCall, req kmsg.Request, read func(R),
) {
	call.Call, call.Return, call.Code = a.now(), check.NoReturn, codeNoResponse
	routed := &routedRequest{Request: req, destination: destination{group: consumerGroupID}}
	allowed := []int16{codeRebalancing, codeMemberIDRequired, codeStaleMemberEpoch, codeUnknownTopicID}
	resp, err := a.wire.do(sc, routed)
	if err == nil {
		call.Return = a.now()
		read(resp.(R))
		a.succeeded(exchange{resp: resp, code: call.Code, attempts: 1}, append(allowed, rejoinCodes...)...)
	}
	if h := g.c.history.Features.Assignments; call.ID != "" && !errors.Is(err, errNotSent) {
		at := len(h.Calls)
		for at > 0 && h.Calls[at-1].Call > call.Call {
			at--
		}
		h.Calls = slices.Insert(h.Calls, at, *call)
	}
	if call.Code == codeNoCoordinator || call.Code == codeNotCoordinator {
		a.rediscoverCoordinator(sc, routed)
	}
}

func appendPartitions(list []check.Partition, topic string, indexes []int32) []check.Partition {
	for _, i := range indexes {
		list = append(list, check.Partition{Topic: topic, Index: i})
	}
	return list
}

// byTopic yields each of the group's topics that has partitions in list, with their indexes.
func (g *consumerGroupRun) byTopic(list []check.Partition) iter.Seq2[string, []int32] {
	return func(yield func(string, []int32) bool) {
		for _, topic := range consumerTopics {
			var indexes []int32
			for _, p := range list {
				if p.Topic == topic {
					indexes = append(indexes, p.Index)
				}
			}
			if len(indexes) > 0 && !yield(topic, indexes) {
				return
			}
		}
	}
}
