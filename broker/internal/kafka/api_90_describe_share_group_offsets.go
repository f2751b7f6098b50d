package kafka

import (
	"cmp"
	"reflect"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/broker/internal/coordinator"
	"github.com/weirmq/weir/broker/internal/delivery"
	"github.com/weirmq/weir/broker/internal/replica"
	"github.com/weirmq/weir/broker/internal/share"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/transfer"
)

type (
	shareOffsetsTopic     = kmsg.DescribeShareGroupOffsetsResponseGroupTopic
	shareOffsetsPartition = kmsg.DescribeShareGroupOffsetsResponseGroupTopicPartition
)

var errNoGatherMemory = replica.Explain(coordinator.ErrNotAvailable,
	"the broker's memory for the offsets of share groups is in use; describe fewer groups at a time, or raise --memory")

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
	groups := once(req.Groups, func(g *kmsg.DescribeShareGroupOffsetsRequestGroup) string { return g.GroupID })
	gatherer := shareGatherer{s: s, withLag: c.version >= 1, hold: c.conn.client.GatherHold(c.identity)}
	defer gatherer.hold.Release()
	gathered := make([]shareOffsets, len(groups))
	for i, g := range groups {
		gathered[i] = gatherer.gather(sc, g.GroupID)
	}
	for i, g := range groups {
		out, err := buildReserved(c, func() kmsg.DescribeShareGroupOffsetsResponseGroup {
			return describeShareOffsets(s, &g, gathered[i])
		})
		if err != nil {
			return reply{}, err
		}
		resp.Groups = append(resp.Groups, out)
	}
	return encode(c, resp), nil
}

// shareOffsets are the offsets of one group, or the error that stands for them.
type shareOffsets struct {
	offsets []share.Offset
	err     error
}

// shareGatherer asks other brokers for the offsets of one request's groups. What it has counts against a budget of its
// own, so that a broker that does not respond delays no other kind of response.
type shareGatherer struct {
	s       *Server
	withLag bool
	hold    *transfer.Hold
	bytes   int
}

// gather drops offsets for which there is no room, waits for memory, and asks again.
func (g *shareGatherer) gather(sc *host.Scope, group string) shareOffsets {
	offsets, err := g.s.Shares.Offsets(sc, group, g.withLag)
	wanted := g.bytes + heapBytes(reflect.ValueOf(offsets))
	if wanted > unchargedMax && !g.hold.TryResize(wanted) {
		if g.hold.Resize(sc, 0, wanted, wanted) != nil {
			return shareOffsets{err: errNoGatherMemory}
		}
		offsets, err = g.s.Shares.Offsets(sc, group, g.withLag)
	}
	g.bytes = wanted
	return shareOffsets{offsets, err}
}

func describeShareOffsets(
	s *Server, g *kmsg.DescribeShareGroupOffsetsRequestGroup, found shareOffsets,
) kmsg.DescribeShareGroupOffsetsResponseGroup {
	out := kmsg.DescribeShareGroupOffsetsResponseGroup{GroupID: g.GroupID}
	switch {
	case found.err != nil:
		out.ErrorCode, out.ErrorMessage = shareError(found.err)
	case g.Topics == nil:
		out.Topics = s.allShareOffsets(found.offsets)
	default:
		out.Topics = s.selectShareOffsets(found.offsets, g.Topics)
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
