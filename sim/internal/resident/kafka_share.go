package resident

import (
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// shareConsumer is the only member of a share group. It sends a heartbeat after each record.
type shareConsumer struct {
	member
	leader       *route
	sessionEpoch int32

	// An acknowledgement that has failed may still take effect. The member is then unsure of the record at offset, until
	// it gets a record again or the group's start offset has passed that one.
	isUnsure bool
	offset   int64
}

// unsurePoll replaces the long poll of a member that is unsure, so that it soon looks at the start offset again.
const unsurePoll = 50 * time.Millisecond

func consumeInShareGroup(c *client) error {
	s := shareConsumer{member: member{group: coordinatorOf(c, groupCoordinator), id: c.Name}, leader: leaderOf(c)}
	if err := s.leader.reach(); err != nil { // it creates the topic
		return err
	}
	for {
		if err := s.heartbeat(); err != nil {
			return err
		}
		if err := c.insist(s.consumeOne); err != nil {
			return err
		}
	}
}

func (s *shareConsumer) heartbeat() error {
	resp, err := ask(s.group, &kmsg.ShareGroupHeartbeatRequest{
		Version: 1, GroupID: s.id, MemberID: s.id, MemberEpoch: s.epoch, SubscribedTopicNames: []string{s.id},
	}, func(r *kmsg.ShareGroupHeartbeatResponse) int16 { return r.ErrorCode })
	if err == nil {
		s.epoch = resp.MemberEpoch
	}
	return err
}

// sessionEnds are the errors with which a broker says that the session or its locks are gone.
var sessionEnds = []*kerr.Error{
	kerr.TypedErrorForCode(codeShareSessionNotFound), kerr.TypedErrorForCode(codeInvalidShareSessionEpoch),
	kerr.TypedErrorForCode(codeInvalidRecordState),
}

// advance moves on in the session, or prepares a new one if the response has ended it.
func (s *shareConsumer) advance(code int16) error {
	s.sessionEpoch++
	if code == 0 {
		return nil
	}
	s.sessionEpoch = 0
	return fmt.Errorf("%w: %s", errUnsettled, kerr.TypedErrorForCode(code).Message)
}

func (s *shareConsumer) consumeOne() error {
	code := func(r *kmsg.ShareFetchResponse) int16 {
		if r.ErrorCode != 0 || len(r.Topics) == 0 {
			return r.ErrorCode
		}
		return r.Topics[0].Partitions[0].ErrorCode
	}
	poll := s.leader.Poll
	if s.isUnsure {
		poll = unsurePoll
	}
	resp, err := ask(s.leader, &kmsg.ShareFetchRequest{
		Version: 1, GroupID: &s.id, MemberID: &s.id, ShareSessionEpoch: s.sessionEpoch,
		MaxWaitMillis: int32(poll.Milliseconds()), MinBytes: 1, MaxBytes: fetchBytes, MaxRecords: 1, BatchSize: 1,
		Topics: []kmsg.ShareFetchRequestTopic{{
			TopicID: s.leader.topicID, Partitions: []kmsg.ShareFetchRequestTopicPartition{{}},
		}},
	}, code, sessionEnds...)
	if err == nil {
		err = s.advance(code(resp))
	}
	if err != nil {
		return err
	}
	if len(resp.Topics) == 0 || len(resp.Topics[0].Partitions[0].AcquiredRecords) == 0 {
		return s.learnOutcome()
	}
	s.isUnsure = false
	r := recordsIn(resp.Topics[0].Partitions[0].Records)[0]
	if err := s.leader.receiveRecord(r.body); err != nil {
		return err
	}
	return s.accept(r.offset)
}

func (s *shareConsumer) accept(offset int64) error {
	const acceptType = 1
	code := func(r *kmsg.ShareAcknowledgeResponse) int16 {
		if r.ErrorCode != 0 {
			return r.ErrorCode
		}
		return r.Topics[0].Partitions[0].ErrorCode
	}
	resp, err := ask(s.leader, &kmsg.ShareAcknowledgeRequest{
		Version: 1, GroupID: &s.id, MemberID: &s.id, ShareSessionEpoch: s.sessionEpoch,
		Topics: []kmsg.ShareAcknowledgeRequestTopic{{
			TopicID: s.leader.topicID, Partitions: []kmsg.ShareAcknowledgeRequestTopicPartition{{
				AcknowledgementBatches: []kmsg.ShareAcknowledgeRequestTopicPartitionAcknowledgementBatch{{
					FirstOffset: offset, LastOffset: offset, AcknowledgeTypes: []int8{acceptType},
				}},
			}},
		}},
	}, code, sessionEnds...)
	if err != nil {
		return err
	}
	lost := s.advance(code(resp))
	if lost == nil {
		return s.leader.acknowledge(nil)
	}
	s.isUnsure = true
	s.offset = offset
	if err := s.learnOutcome(); err != nil || !s.isUnsure {
		return err
	}
	return lost
}

// learnOutcome asks whether an acknowledgement of which the member is unsure has taken effect by now.
func (s *shareConsumer) learnOutcome() error {
	if !s.isUnsure {
		return nil
	}
	described, err := ask(s.group, &kmsg.DescribeShareGroupOffsetsRequest{
		Groups: []kmsg.DescribeShareGroupOffsetsRequestGroup{{
			GroupID: s.id,
			Topics:  []kmsg.DescribeShareGroupOffsetsRequestGroupTopic{{Topic: s.id, Partitions: []int32{0}}},
		}},
	}, func(r *kmsg.DescribeShareGroupOffsetsResponse) int16 {
		if g := r.Groups[0]; g.ErrorCode == 0 {
			return g.Topics[0].Partitions[0].ErrorCode
		}
		return r.Groups[0].ErrorCode
	})
	if err != nil || described.Groups[0].Topics[0].Partitions[0].StartOffset <= s.offset {
		return err
	}
	s.isUnsure = false
	return s.leader.acknowledge(nil)
}
