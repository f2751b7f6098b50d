package workload

import (
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/sim/check"
)

// pollClassic sends a heartbeat, or joins and syncs if the group, the subscription or the topics have changed.
func (m *groupConsumer) pollClassic(a *actor, sc *host.Scope) {
	if partitions := len(m.g.partitions(consumerTopics[:]...)); m.joinedAt != partitions {
		m.joinClassic(a, sc, partitions)
		return
	}
	call := m.newCall(check.MemberHeartbeat, m.epoch)
	req := &kmsg.HeartbeatRequest{Version: 3, Group: consumerGroupID, MemberID: m.ID, Generation: m.epoch}
	askCoordinator(m.g, a, sc, &call, req, func(r *kmsg.HeartbeatResponse) {
		call.Code, call.NewEpoch = r.ErrorCode, m.epoch
	})
	m.heard = m.classicAccepted(call.Code) || m.heard
}

func (m *groupConsumer) classicAccepted(code int16) bool {
	switch code {
	case codeRebalancing:
		m.joinedAt = 0
	case codeIllegalGeneration:
		m.lose()
	case codeUnknownMember:
		m.lose()
		m.ID = ""
	}
	return code == 0
}

func (m *groupConsumer) joinClassic(a *actor, sc *host.Scope, partitions int) {
	m.joinedAt = 0
	if !m.cooperative {
		m.owned, m.assigned = nil, nil
	}
	// The user data changes with the partition count, so that a follower's join starts a rebalance too.
	subscription := kmsg.ConsumerMemberMetadata{Version: 1, Topics: m.topics, UserData: []byte{byte(partitions)}}
	for topic, indexes := range m.g.byTopic(m.owned) {
		subscription.OwnedPartitions = append(subscription.OwnedPartitions,
			kmsg.ConsumerMemberMetadataOwnedPartition{Topic: topic, Partitions: indexes})
	}
	millis := int32(sessionTime.Milliseconds())
	req := &kmsg.JoinGroupRequest{Version: 5, Group: consumerGroupID, MemberID: m.ID, ProtocolType: "consumer",
		SessionTimeoutMillis: millis, RebalanceTimeoutMillis: millis,
		Protocols: []kmsg.JoinGroupRequestProtocol{{Name: "roundrobin", Metadata: subscription.AppendTo(nil)}}}
	call := m.newCall(check.MemberJoin, m.epoch)
	call.Reported = true
	var members []kmsg.JoinGroupResponseMember
	defer func(timeout host.Time) { a.wire.timeout = timeout }(a.wire.timeout)
	a.wire.timeout = host.Time(sessionTime + time.Second) // the coordinator waits for the other members
	askCoordinator(m.g, a, sc, &call, req, func(r *kmsg.JoinGroupResponse) {
		call.Code, call.NewEpoch, members = r.ErrorCode, r.Generation, r.Members
		if r.ErrorCode == codeMemberIDRequired {
			m.ID = r.MemberID
		}
	})
	if m.classicAccepted(call.Code) {
		m.epoch = call.NewEpoch
		m.syncClassic(a, sc, members, partitions)
	}
}

func (m *groupConsumer) syncClassic(a *actor, sc *host.Scope, members []kmsg.JoinGroupResponseMember, partitions int) {
	req := &kmsg.SyncGroupRequest{Version: 3, Group: consumerGroupID, MemberID: m.ID, Generation: m.epoch,
		GroupAssignment: m.g.assignRoundRobin(members)}
	call := m.newCall(check.MemberHeartbeat, m.epoch)
	askCoordinator(m.g, a, sc, &call, req, func(r *kmsg.SyncGroupResponse) {
		call.Code, call.NewEpoch, call.Assigned = r.ErrorCode, m.epoch, []check.Partition{}
		var assignment kmsg.ConsumerMemberAssignment
		if err := assignment.ReadFrom(r.MemberAssignment); err != nil && r.ErrorCode == 0 {
			a.c.fail(oracleAnswer, "the assignment of %s in generation %d: %w", m.ID, m.epoch, err)
		}
		for _, t := range assignment.Topics {
			call.Assigned = appendPartitions(call.Assigned, t.Topic, t.Partitions)
		}
	})
	if !m.classicAccepted(call.Code) {
		return
	}
	if len(without(m.owned, call.Assigned)) == 0 { // otherwise it joins again, to report what it has released
		m.joinedAt = partitions
	}
	m.owned, m.assigned = call.Assigned, call.Assigned
}

// assignRoundRobin is the leader's assignor. A partition that another member still owns stays unassigned (KIP-429).
func (g *consumerGroupRun) assignRoundRobin(
	members []kmsg.JoinGroupResponseMember,
) (result []kmsg.SyncGroupRequestGroupAssignment) {
	subscribers, claims := map[string][]string{}, map[check.Partition][]string{}
	for _, x := range members {
		var subscription kmsg.ConsumerMemberMetadata
		if err := subscription.ReadFrom(x.ProtocolMetadata); err != nil {
			g.c.fail(oracleAnswer, "the subscription of %s: %w", x.MemberID, err)
		}
		for _, topic := range subscription.Topics {
			subscribers[topic] = append(subscribers[topic], x.MemberID)
		}
		for _, t := range subscription.OwnedPartitions {
			for _, p := range appendPartitions(nil, t.Topic, t.Partitions) {
				claims[p] = append(claims[p], x.MemberID)
			}
		}
	}
	for _, x := range members {
		share := slices.DeleteFunc(g.partitions(consumerTopics[:]...), func(p check.Partition) bool {
			ids := subscribers[p.Topic]
			return len(ids) == 0 || ids[int(p.Index)%len(ids)] != x.MemberID ||
				slices.ContainsFunc(claims[p], func(id string) bool { return id != x.MemberID })
		})
		var assignment kmsg.ConsumerMemberAssignment
		for topic, indexes := range g.byTopic(share) {
			assignment.Topics = append(assignment.Topics, kmsg.ConsumerMemberAssignmentTopic{Topic: topic, Partitions: indexes})
		}
		result = append(result,
			kmsg.SyncGroupRequestGroupAssignment{MemberID: x.MemberID, MemberAssignment: assignment.AppendTo(nil)})
	}
	return result
}
