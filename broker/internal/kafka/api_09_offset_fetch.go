package kafka

import (
	"cmp"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/broker/internal/groupcoord"
	"github.com/weirmq/weir/broker/internal/groupcoord/group"
	"github.com/weirmq/weir/internal/host"
)

// OffsetFetch (key 9), v1–10.
//
// Behavior: committed offsets from durable state. An unknown group, topic or partition is no error:
// offset -1, empty metadata. null topics (v2+) ask for all. The answer is linearizable: the part must
// serve, and the broker hold its fence and its lease, after the request came (rule 28); in a cluster it has seen
// by then which topics are gone, because their offsets are as well: an offset counts for the topic that it was
// committed for, not for the next of its name.
//
// Version notes: v2 top-level error, all topics; v5 leader epoch; v7 require stable: a partition with an offset in an
// open transaction is UNSTABLE_OFFSET_COMMIT; v8 many groups (KIP-709); v9 member id and epoch; v10 topic ids.
func handleOffsetFetch(s *Server, sc *host.Scope, c *call) (reply, error) {
	req := c.req.(*kmsg.OffsetFetchRequest)
	resp := req.ResponseKind().(*kmsg.OffsetFetchResponse)
	stale := s.Topics.CatchUp(sc) != nil
	reader := s.Groups.NewOffsetReader(sc, stale, fetchedGroups(req)...)
	if c.version >= 8 {
		req.Groups = once(req.Groups, func(g *kmsg.OffsetFetchRequestGroup) string { return g.Group })
		for i := range req.Groups {
			if err := c.reserve(s.Groups.OffsetCount(req.Groups[i].Group) * entryBytes); err != nil {
				return reply{}, err
			}
			out := s.fetchGroupOffsets(reader, req, &req.Groups[i])
			if err := reserveFor(c, &out); err != nil {
				return reply{}, err
			}
			if c.version >= 10 { // only the ids are sent, so they are what redactOffsets must authorize
				for j := range out.Topics {
					out.Topics[j].Topic = ""
				}
			}
			resp.Groups = append(resp.Groups, out)
		}
		return encode(c, resp), nil
	}
	if err := c.reserve(s.Groups.OffsetCount(req.Group) * entryBytes); err != nil {
		return reply{}, err
	}
	read, code := readOffsets(reader, req.Group, req.RequireStable)
	resp.ErrorCode = int16(code)
	if code != codeNone && c.version >= 2 { // only version 1 has to repeat the group's error for each partition
		return encode(c, resp), nil
	}
	want := req.Topics
	if want == nil && c.version >= 2 {
		for _, t := range read.topics() {
			rt := kmsg.NewOffsetFetchRequestTopic()
			rt.Topic, rt.Partitions = t, read.partitions(t)
			want = append(want, rt)
		}
	}
	want = eachPartOnce(want, func(t *kmsg.OffsetFetchRequestTopic) (topicRef, *[]int32) {
		return topicRef{name: t.Topic}, &t.Partitions
	})
	for i := range want {
		out := kmsg.NewOffsetFetchResponseTopic()
		out.Topic = want[i].Topic
		for _, n := range want[i].Partitions {
			p := kmsg.NewOffsetFetchResponseTopicPartition()
			o, unstable := read.at(want[i].Topic, n)
			p.Partition, p.Offset, p.LeaderEpoch, p.Metadata = n, o.Offset, o.LeaderEpoch, kmsg.StringPtr(o.Metadata)
			p.ErrorCode = int16(cmp.Or(code, unstable))
			out.Partitions = append(out.Partitions, p)
		}
		resp.Topics = append(resp.Topics, out)
	}
	if err := reserveFor(c, resp); err != nil {
		return reply{}, err
	}
	return encode(c, resp), nil
}

func fetchedGroups(req *kmsg.OffsetFetchRequest) (ids []string) {
	if req.Version < 8 {
		return []string{req.Group}
	}
	for i := range req.Groups {
		ids = append(ids, req.Groups[i].Group)
	}
	return ids
}

func (s *Server) fetchGroupOffsets(
	reader groupcoord.OffsetReader, req *kmsg.OffsetFetchRequest, want *kmsg.OffsetFetchRequestGroup,
) kmsg.OffsetFetchResponseGroup {
	out := kmsg.NewOffsetFetchResponseGroup()
	out.Group = want.Group
	byID := req.Version >= 10
	read, code := readOffsets(reader, want.Group, req.RequireStable)
	if code == codeNone && (want.MemberID != nil || want.MemberEpoch >= 0) {
		code = resultCode(s.Groups.ValidateFetch(want.Group, deref(want.MemberID), want.MemberEpoch))
	}
	if code == codeNone {
		code = s.reportUse(want, &out)
	}
	out.ErrorCode = int16(code)
	if code != codeNone {
		return out
	}
	if want.Topics == nil {
		for _, name := range read.topics() {
			t := kmsg.NewOffsetFetchResponseGroupTopic()
			t.Topic = name
			if byID {
				topic, tc := s.find(name, [16]byte{}, false)
				if tc != codeNone {
					continue // deleted: it has no id any more
				}
				t.TopicID = topic.ID
			}
			t.Partitions = read.answer(name, read.partitions(name))
			out.Topics = append(out.Topics, t)
		}
		return out
	}
	want.Topics = eachPartOnce(want.Topics, func(t *kmsg.OffsetFetchRequestGroupTopic) (topicRef, *[]int32) {
		return topicRef{t.Topic, t.TopicID}, &t.Partitions
	})
	for i := range want.Topics {
		rt := &want.Topics[i]
		t := kmsg.NewOffsetFetchResponseGroupTopic()
		t.Topic, t.TopicID = rt.Topic, rt.TopicID
		name, tc := s.committedName(rt.Topic, rt.TopicID, byID)
		t.Partitions = read.answer(name, rt.Partitions)
		for j := range t.Partitions {
			t.Partitions[j].ErrorCode = cmp.Or(int16(tc), t.Partitions[j].ErrorCode)
		}
		out.Topics = append(out.Topics, t)
	}
	return out
}

// eachPartOnce drops partitions that were named before, and what is left of their topics without them: a topic may be
// named several times, each time with other partitions.
func eachPartOnce[T any](list []T, parts func(*T) (topicRef, *[]int32)) []T {
	type part struct {
		topic topicRef
		n     int32
	}
	seen := map[part]struct{}{}
	kept := list[:0]
	for i := range list {
		ref, of := parts(&list[i])
		asked := len(*of)
		*of = slices.DeleteFunc(*of, func(n int32) bool {
			_, known := seen[part{ref, n}]
			seen[part{ref, n}] = struct{}{}
			return known
		})
		if len(*of) > 0 || asked == 0 {
			kept = append(kept, list[i])
		}
	}
	return kept
}

// committed are a group's committed offsets, sorted by topic and partition.
type committed struct {
	offsets  []group.Offset
	unstable []group.Part // empty unless the request requires stable offsets
}

func readOffsets(reader groupcoord.OffsetReader, id string, stable bool) (committed, Code) {
	offsets, unstable, err := reader.Offsets(id)
	if !stable {
		unstable = nil
	}
	return committed{offsets, unstable}, codeOf(err)
}

func (c committed) topics() []string {
	var out []string
	for i, o := range c.offsets {
		if i == 0 || o.Topic != c.offsets[i-1].Topic {
			out = append(out, o.Topic)
		}
	}
	return out
}

func (c committed) partitions(topic string) []int32 {
	var out []int32
	for _, o := range c.offsets {
		if o.Topic == topic {
			out = append(out, o.Partition)
		}
	}
	return out
}

// at returns what is committed for a partition: offset and epoch -1 if nothing is, or if it is unstable.
func (c committed) at(topic string, partition int32) (group.Offset, Code) {
	none := group.Offset{Offset: -1, LeaderEpoch: -1}
	if _, found := slices.BinarySearchFunc(c.unstable, partition, func(p group.Part, n int32) int {
		return cmp.Or(cmp.Compare(p.Topic, topic), cmp.Compare(p.Partition, n))
	}); found {
		return none, codeUnstableOffsetCommit
	}
	i, found := slices.BinarySearchFunc(c.offsets, partition, func(o group.Offset, n int32) int {
		return cmp.Or(cmp.Compare(o.Topic, topic), cmp.Compare(o.Partition, n))
	})
	if !found {
		return none, codeNone
	}
	return c.offsets[i], codeNone
}

func (c committed) answer(topic string, partitions []int32) []kmsg.OffsetFetchResponseGroupTopicPartition {
	out := make([]kmsg.OffsetFetchResponseGroupTopicPartition, len(partitions))
	for i, n := range partitions {
		o, code := c.at(topic, n)
		out[i] = kmsg.NewOffsetFetchResponseGroupTopicPartition()
		out[i].Partition, out[i].Offset, out[i].LeaderEpoch = n, o.Offset, o.LeaderEpoch
		out[i].Metadata, out[i].ErrorCode = kmsg.StringPtr(o.Metadata), int16(code)
	}
	return out
}
