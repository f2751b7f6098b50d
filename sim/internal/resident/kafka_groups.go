package resident

import (
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	// The defaults of Java's consumer.
	sessionTimeoutMillis   = 45_000
	rebalanceTimeoutMillis = 300_000
	// offsetPoll is the time between two reads of the consumer of Offsets.
	offsetPoll = 500 * time.Millisecond
)

// member is the only member of the application's group. Its zero id and an epoch of -1 commit from outside the group.
type member struct {
	group *route
	id    string
	epoch int32
}

func (m *member) commit(version int16, body string) error {
	offset := kmsg.OffsetCommitRequestTopicPartition{Offset: m.group.offset, LeaderEpoch: -1, Metadata: &body}
	_, err := ask(m.group, &kmsg.OffsetCommitRequest{
		Version: version, Group: m.group.Name, MemberID: m.id, Generation: m.epoch,
		Topics: []kmsg.OffsetCommitRequestTopic{{
			Topic: m.group.Name, Partitions: []kmsg.OffsetCommitRequestTopicPartition{offset},
		}},
	}, func(r *kmsg.OffsetCommitResponse) int16 { return r.Topics[0].Partitions[0].ErrorCode })
	return err
}

// fetchOffset returns the metadata of the group's stable offset, or "".
func fetchOffset(group *route) (string, error) {
	resp, err := ask(group, &kmsg.OffsetFetchRequest{Version: 7, Group: group.Name, RequireStable: true},
		func(r *kmsg.OffsetFetchResponse) int16 {
			if r.ErrorCode != 0 || len(r.Topics) == 0 {
				return r.ErrorCode
			}
			return r.Topics[0].Partitions[0].ErrorCode
		})
	if err != nil || len(resp.Topics) == 0 {
		return "", err
	}
	return *resp.Topics[0].Partitions[0].Metadata, nil
}

func commitOffsets(c *client) error {
	if err := leaderOf(c).reach(); err != nil { // it creates the topic
		return err
	}
	m := member{group: coordinatorOf(c, groupCoordinator), epoch: -1}
	return c.produce(func(body string) error { return m.commit(7, body) })
}

func fetchOffsets(c *client) error {
	group := coordinatorOf(c, groupCoordinator)
	for {
		body, err := fetchOffset(group)
		if err == nil && body != "" {
			err = group.receive(body)
		}
		if err == nil {
			err = c.h.Sleep(c.sc, offsetPoll)
		}
		if err != nil {
			return err
		}
	}
}

// consumeInClassicGroup rebalances after each record, and commits in the new generation.
func consumeInClassicGroup(c *client) error {
	m := member{group: coordinatorOf(c, groupCoordinator)}
	return fetchAnd(c, func(body string) error {
		m.group.offset = c.offset
		if err := m.group.insist(m.rebalance); err != nil {
			return err
		}
		return m.commit(7, body)
	})
}

// rebalance joins as the group's leader, assigns, and sends a heartbeat.
func (m *member) rebalance() error {
	name := m.group.Name
	joined, err := ask(m.group, &kmsg.JoinGroupRequest{
		Version: 3, Group: name, MemberID: m.id, ProtocolType: "consumer",
		SessionTimeoutMillis: sessionTimeoutMillis, RebalanceTimeoutMillis: rebalanceTimeoutMillis,
		Protocols: []kmsg.JoinGroupRequestProtocol{{
			Name: "range", Metadata: (&kmsg.ConsumerMemberMetadata{Topics: []string{name}}).AppendTo(nil),
		}},
	}, func(r *kmsg.JoinGroupResponse) int16 { return r.ErrorCode })
	if err != nil {
		return err
	}
	m.id = joined.MemberID
	m.epoch = joined.Generation
	assignment := kmsg.ConsumerMemberAssignment{
		Topics: []kmsg.ConsumerMemberAssignmentTopic{{Topic: name, Partitions: []int32{0}}},
	}
	synced, err := ask(m.group, &kmsg.SyncGroupRequest{
		Version: 3, Group: name, MemberID: m.id, Generation: m.epoch,
		GroupAssignment: []kmsg.SyncGroupRequestGroupAssignment{{MemberID: m.id, MemberAssignment: assignment.AppendTo(nil)}},
	}, func(r *kmsg.SyncGroupResponse) int16 { return r.ErrorCode }, kerr.RebalanceInProgress)
	if err != nil {
		return err
	}
	if synced.ErrorCode != 0 {
		return fmt.Errorf("%w: SyncGroup: the group rebalances again", errUnsettled)
	}
	_, err = ask(m.group, &kmsg.HeartbeatRequest{Version: 3, Group: name, MemberID: m.id, Generation: m.epoch},
		func(r *kmsg.HeartbeatResponse) int16 { return r.ErrorCode })
	return err
}

// consumeInConsumerGroup changes its subscription after each record, and commits in the epoch that this gives it.
func consumeInConsumerGroup(c *client) error {
	m := member{group: coordinatorOf(c, groupCoordinator), id: c.Name}
	owned := []kmsg.ConsumerGroupHeartbeatRequestTopic{}
	return fetchAnd(c, func(body string) error {
		m.group.offset = c.offset
		resp, err := ask(m.group, &kmsg.ConsumerGroupHeartbeatRequest{
			Version: 1, Group: c.Name, MemberID: m.id, MemberEpoch: m.epoch, RebalanceTimeoutMillis: rebalanceTimeoutMillis,
			SubscribedTopicNames: []string{c.Name, fmt.Sprint("absent-", c.offset)}, Topics: owned,
		}, func(r *kmsg.ConsumerGroupHeartbeatResponse) int16 { return r.ErrorCode })
		if err != nil {
			return err
		}
		m.epoch = resp.MemberEpoch
		if a := resp.Assignment; a != nil && len(a.Topics) > 0 {
			owned = []kmsg.ConsumerGroupHeartbeatRequestTopic{{TopicID: a.Topics[0].TopicID, Partitions: []int32{0}}}
		}
		return m.commit(9, body)
	})
}
