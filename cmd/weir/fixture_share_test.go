package main

import (
	"maps"
	"slices"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// fixtureShareGroup has read partition 0 of fixtureTopic from offset 0.
type fixtureShareGroup struct {
	Name string
	Acks map[int64]kgo.AckStatus // by offset; each followed the record's first delivery
}

// shareSession reads partition 0 of fixtureTopic. Unlike franz-go's share consumer it never fetches or acknowledges by
// itself, so delivery counts are exact.
type shareSession struct {
	eventsClient
	group, member string
	topic         kadm.TopicDetail
	epoch         int32
}

func (c eventsClient) newShareSession(group, member string) *shareSession {
	return &shareSession{eventsClient: c, group: group, member: member}
}

func (s *shareSession) leader() *kgo.Broker { return s.Broker(int(s.topic.Partitions[0].Leader)) }

// acquireThrough fetches until it has acquired an offset, and returns the delivery count of every acquired offset.
func (s *shareSession) acquireThrough(last int64) map[int64]int16 {
	deliveries := map[int64]int16{}
	for deliveries[last] == 0 {
		acquired, err := s.fetch()
		if err != nil {
			require.True(s.t, kerr.IsRetriable(err), "%s: %v", s.group, err)
			s.epoch = 0
			time.Sleep(fixturePoll)
		}
		for _, a := range acquired {
			for offset := a.FirstOffset; offset <= a.LastOffset; offset++ {
				deliveries[offset] = a.DeliveryCount
			}
		}
	}
	return deliveries
}

func (s *shareSession) fetch() ([]kmsg.ShareFetchResponseTopicPartitionAcquiredRecord, error) {
	s.topic = s.describeTopic(s.t, fixtureTopic)
	req := kmsg.ShareFetchRequest{
		GroupID: &s.group, MemberID: &s.member, ShareSessionEpoch: s.epoch,
		MaxWaitMillis: 100, MaxBytes: 1 << 20, MaxRecords: 500,
		Topics: []kmsg.ShareFetchRequestTopic{
			{TopicID: s.topic.ID, Partitions: []kmsg.ShareFetchRequestTopicPartition{{Partition: 0}}},
		},
	}
	s.epoch++
	resp, err := req.RequestWith(s.ctx, s.leader())
	if err != nil {
		return nil, err
	}
	if len(resp.Topics) == 0 {
		return nil, kerr.ErrorForCode(resp.ErrorCode)
	}
	partition := resp.Topics[0].Partitions[0]
	return partition.AcquiredRecords, kerr.ErrorForCode(partition.ErrorCode)
}

func (s *shareSession) acknowledge(acks map[int64]kgo.AckStatus) {
	var partition kmsg.ShareAcknowledgeRequestTopicPartition
	for _, offset := range slices.Sorted(maps.Keys(acks)) {
		partition.AcknowledgementBatches = append(partition.AcknowledgementBatches,
			kmsg.ShareAcknowledgeRequestTopicPartitionAcknowledgementBatch{
				FirstOffset: offset, LastOffset: offset, AcknowledgeTypes: []int8{int8(acks[offset])},
			})
	}
	req := kmsg.ShareAcknowledgeRequest{
		GroupID: &s.group, MemberID: &s.member, ShareSessionEpoch: s.epoch,
		Topics: []kmsg.ShareAcknowledgeRequestTopic{
			{TopicID: s.topic.ID, Partitions: []kmsg.ShareAcknowledgeRequestTopicPartition{partition}},
		},
	}
	s.epoch++
	resp, err := req.RequestWith(s.ctx, s.leader())
	require.NoError(s.t, err)
	require.NoError(s.t, kerr.ErrorForCode(resp.ErrorCode), s.group)
	require.NoError(s.t, kerr.ErrorForCode(resp.Topics[0].Partitions[0].ErrorCode), s.group)
}

// requireShareGroup checks that exactly the records that were neither accepted nor rejected are delivered, and that the
// group can finish them.
func (c eventsClient) requireShareGroup(g fixtureShareGroup) {
	adm := kadm.NewClient(c.Client)
	ends, err := adm.ListEndOffsets(c.ctx, fixtureTopic)
	require.NoError(c.t, err)
	end := ends[fixtureTopic][0].Offset
	require.GreaterOrEqual(c.t, end, int64(fixtureRecords))
	session := c.newShareSession(g.Name, "after-upgrade")
	deliveries := session.acquireThrough(end - 1)
	accepts := map[int64]kgo.AckStatus{}
	for offset := range end {
		switch g.Acks[offset] {
		case kgo.AckAccept, kgo.AckReject:
			require.NotContains(c.t, deliveries, offset, "%s: redelivered", g.Name)
			continue
		case kgo.AckRelease:
			require.EqualValues(c.t, 2, deliveries[offset], "%s: delivery count of offset %d", g.Name, offset)
		default:
			require.Contains(c.t, deliveries, offset, "%s: skipped", g.Name)
		}
		accepts[offset] = kgo.AckAccept
	}
	session.acknowledge(accepts)
	described, err := adm.DescribeShareGroupOffsets(c.ctx, g.Name)
	require.NoError(c.t, err)
	require.Equal(c.t, end, described[g.Name].Offsets[fixtureTopic][0].StartOffset, g.Name)
}
