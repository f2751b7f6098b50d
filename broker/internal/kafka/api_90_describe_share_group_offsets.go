package kafka

import (
	"cmp"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/broker/internal/delivery"
	"github.com/weirmq/weir/broker/internal/share"
	"github.com/weirmq/weir/host"
	"github.com/weirmq/weir/metadata"
)

type (
	shareOffsetsTopic     = kmsg.DescribeShareGroupOffsetsResponseGroupTopic
	shareOffsetsPartition = kmsg.DescribeShareGroupOffsetsResponseGroupTopicPartition
)

// DescribeShareGroupOffsets (key 90), v0–1.
//
// Behavior: returns the durable start offsets; null topics means all that the group has. Any broker can respond. An
// unknown group, topic or partition has the offset -1 and no error.
//
// Version notes: v1 lag (KIP-1226), which is -1 while a partition has no leader.
func handleDescribeShareGroupOffsets(s *Server, sc *host.Scope, c *call) (reply, error) {
	req := c.req.(*kmsg.DescribeShareGroupOffsetsRequest)
	resp := req.ResponseKind().(*kmsg.DescribeShareGroupOffsetsResponse)
	sc, cancel := s.within(sc, 0)
	defer cancel()
	for _, g := range once(req.Groups, func(g *kmsg.DescribeShareGroupOffsetsRequestGroup) string { return g.GroupID }) {
		out, err := buildReserved(c, func() kmsg.DescribeShareGroupOffsetsResponseGroup {
			return describeShareOffsets(s, sc, &g, c.version >= 1)
		})
		if err != nil {
			return reply{}, err
		}
		resp.Groups = append(resp.Groups, out)
	}
	return encode(c, resp), nil
}

func describeShareOffsets(
	s *Server, sc *host.Scope, g *kmsg.DescribeShareGroupOffsetsRequestGroup, withLag bool,
) kmsg.DescribeShareGroupOffsetsResponseGroup {
	out := kmsg.DescribeShareGroupOffsetsResponseGroup{GroupID: g.GroupID}
	var offsets []share.Offset
	err := errShareLevel
	if s.Member.HasLevel(metadata.LevelTransactions) {
		offsets, err = s.Shares.Offsets(sc, g.GroupID, withLag)
	}
	switch {
	case err != nil:
		out.ErrorCode, out.ErrorMessage = shareError(err)
	case g.Topics == nil:
		out.Topics = s.allShareOffsets(offsets)
	default:
		out.Topics = s.selectShareOffsets(offsets, g.Topics)
	}
	return out
}

func describeShareOffset(o share.Offset) shareOffsetsPartition {
	return shareOffsetsPartition{Partition: o.Partition, StartOffset: o.Start, LeaderEpoch: o.LeaderEpoch, Lag: o.Lag}
}

func (s *Server) allShareOffsets(offsets []share.Offset) (topics []shareOffsetsTopic) {
	for _, o := range offsets {
		if n := len(topics); n == 0 || topics[n-1].TopicID != o.Topic {
			t, err := s.lookup("", o.Topic, true)
			if err != nil {
				continue
			}
			topics = append(topics, shareOffsetsTopic{Topic: t.Name, TopicID: t.ID})
		}
		last := &topics[len(topics)-1]
		last.Partitions = append(last.Partitions, describeShareOffset(o))
	}
	return topics
}

func (s *Server) selectShareOffsets(offsets []share.Offset,
	asked []kmsg.DescribeShareGroupOffsetsRequestGroupTopic) (topics []shareOffsetsTopic) {
	byKey := make(map[delivery.Key]share.Offset, len(offsets))
	for _, o := range offsets {
		byKey[o.Key] = o
	}
	for _, rt := range asked {
		out := shareOffsetsTopic{Topic: rt.Topic}
		if t := s.Topics.Live(rt.Topic); t != nil {
			out.TopicID = t.ID
		}
		for _, n := range rt.Partitions {
			key := delivery.Key{Topic: out.TopicID, Partition: n}
			o := cmp.Or(byKey[key], share.Offset{Key: key, Start: -1, Lag: -1})
			out.Partitions = append(out.Partitions, describeShareOffset(o))
		}
		topics = append(topics, out)
	}
	return topics
}
