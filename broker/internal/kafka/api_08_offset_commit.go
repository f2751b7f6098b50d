package kafka

import (
	"cmp"
	"math"
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/broker/importwire"
	"github.com/weirmq/weir/broker/internal/access"
	"github.com/weirmq/weir/broker/internal/admin"
	"github.com/weirmq/weir/broker/internal/groupcoord"
	"github.com/weirmq/weir/broker/internal/groupcoord/group"
	"github.com/weirmq/weir/broker/internal/replica"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/probe"
)

// OffsetCommit (key 8), v2–10.
//
// Behavior: one record for all partitions of the request; answered when it is durable (rule 29). A member of an older
// generation is refused; generation -1 is a commit outside group management. A topic that does not exist is
// UNKNOWN_TOPIC_OR_PARTITION: an offset stored for it would apply to the next topic of that name. A partition that the
// topic does not have gets the same error. In a cluster a request that names topics (below v10) waits until the broker
// knows which topic has the name now.
//
// Version notes: v2–4 retention time; v6 leader epoch; v7 static members; v9 member epochs (KIP-848); v10 topic ids.
func handleOffsetCommit(s *Server, sc *host.Scope, c *call) (reply, error) {
	req := c.req.(*kmsg.OffsetCommitRequest)
	resp := req.ResponseKind().(*kmsg.OffsetCommitResponse)
	topics, offsets, asked := s.resolveOffsets(sc, c, req)
	if _, copied := importwire.Field(&req.UnknownTags); copied {
		resp.Topics = topics
		return s.commitCopies(sc, c, resp, offsets, asked), nil
	}
	resets := takeResets(offsets)
	refused := len(resets) > 0 && s.refuseReset(sc, req.Group, offsets, asked)
	if resp.Topics = topics; len(asked) > 0 && !refused {
		awaitCommit := s.startCommit(sc, req.Group, group.Commit{
			MemberID: req.MemberID, InstanceID: deref(req.InstanceID), Generation: req.Generation, Offsets: offsets,
			MemberEpochs: c.version >= 9,
		}, asked)
		if len(resets) == 0 {
			return reply{pending: func() reply {
				awaitCommit()
				return encode(c, resp)
			}}, nil
		}
		awaitCommit()
	}
	admin.Each(sc, s.h, len(resets), strconv.Itoa, func(n int) {
		o, result := offsets[resets[n]], asked[resets[n]]
		if result.ErrorCode == 0 {
			c.identity.LogChange(access.OffsetReset(req.Group, o.Topic, o.Partition, o.Offset), nil)
			result.ErrorCode = int16(s.resetQueueGroup(sc, req.Group, o))
		}
	})
	return encode(c, resp), nil
}

// ResetMetadata marks a committed offset that also moves the RocketMQ consumer group of that name, if the topic has
// one. An offset below 0 deletes that group's progress. The mark is not stored.
const ResetMetadata = "weir.reset"

// takeResets removes ResetMetadata, and returns the indexes of the offsets that had it.
func takeResets(offsets []group.Offset) (indexes []int) {
	for i := range offsets {
		if offsets[i].Metadata == ResetMetadata {
			offsets[i].Metadata, indexes = "", append(indexes, i)
		}
	}
	return indexes
}

// refuseReset fails every partition if RocketMQ's remoting clients are using the group.
func (s *Server) refuseReset(
	sc *host.Scope, id string, offsets []group.Offset, asked []*kmsg.OffsetCommitResponseTopicPartition,
) bool {
	kind, err := s.Resetter.PrepareReset(sc, id, offsets)
	code := cmp.Or(codeOf(err), groupCode(kind))
	for _, p := range asked {
		p.ErrorCode = int16(code)
	}
	return code != codeNone
}

func (s *Server) resetQueueGroup(sc *host.Scope, id string, o group.Offset) Code {
	err := s.Resetter.ResetQueueGroup(sc, id, o.Topic, o.Partition, o.Offset)
	if err == nil {
		return codeNone
	}
	return codeCoordinatorNotAvailable
}

// resolveOffsets returns the response's topics, with errors for the partitions that do not exist. asked points at the
// other partitions, in the order of their offsets.
func (s *Server) resolveOffsets(sc *host.Scope, c *call, req *kmsg.OffsetCommitRequest) (
	topics []kmsg.OffsetCommitResponseTopic, offsets []group.Offset, asked []*kmsg.OffsetCommitResponseTopicPartition,
) {
	byID := req.Version >= 10
	// In a cluster the topic may have been deleted and created again, and an offset stored under the old topic's id would
	// never be found. So a request by name catches up with the controllers first.
	stale := !byID && c.catchUp(s, sc) != nil
	// late means that the request has had its one attempt to catch up.
	late, expires := !byID, s.offsetExpiry(req)
	topics = make([]kmsg.OffsetCommitResponseTopic, len(req.Topics))
	for i := range req.Topics {
		rt := &req.Topics[i]
		out := &topics[i]
		*out = kmsg.NewOffsetCommitResponseTopic()
		out.Topic, out.TopicID = rt.Topic, rt.TopicID
		t, code := s.commitsTo(rt, byID)
		unseen := code == codeUnknownTopicOrPartition || code == codeUnknownTopicID || code == codeNone && lacks(t, rt)
		if !late && unseen {
			late = true // another broker may have told the client that the topic or partition exists
			if s.Topics.CatchUp(sc) == nil {
				t, code = s.commitsTo(rt, byID)
			}
		}
		if stale {
			code = codeCoordinatorLoadInProgress
		}
		if code != codeNone && !stale {
			probe.Hit(probe.BrokerCommitOfDeleted)
		}
		out.Partitions = make([]kmsg.OffsetCommitResponseTopicPartition, len(rt.Partitions))
		for j := range rt.Partitions {
			rp, code := &rt.Partitions[j], code
			if code == codeNone && !t.Has(rp.Partition) {
				code = codeUnknownTopicOrPartition
			}
			out.Partitions[j] = kmsg.NewOffsetCommitResponseTopicPartition()
			out.Partitions[j].Partition, out.Partitions[j].ErrorCode = rp.Partition, int16(code)
			if code == codeNone {
				asked = append(asked, &out.Partitions[j])
				epoch := int32(-1)
				if req.Version >= 6 {
					epoch = group.ClientEpoch(rp.LeaderEpoch)
				}
				offsets = append(offsets, group.Offset{Topic: t.Name, TopicID: t.ID, Partition: rp.Partition,
					Offset: rp.Offset, LeaderEpoch: epoch, Metadata: deref(rp.Metadata), Expires: expires})
			}
		}
	}
	return topics, offsets, asked
}

// offsetExpiry returns group.Offset.Expires for the offsets of a request, in Unix milliseconds. It is 0 if the request
// has no retention time of its own.
func (s *Server) offsetExpiry(req *kmsg.OffsetCommitRequest) int64 {
	if req.Version > 4 || req.RetentionTimeMillis == -1 {
		return 0
	}
	now := s.h.Wall().UnixMilli()
	return max(1, now+min(req.RetentionTimeMillis, math.MaxInt64-1-now)) // MaxInt64 is for RocketMQ remoting groups
}

// commitsTo finds the topic whose offsets rt commits.
func (s *Server) commitsTo(rt *kmsg.OffsetCommitRequestTopic, byID bool) (*replica.Topic, Code) {
	if !byID && rt.Topic == "" {
		return nil, codeInvalidTopic
	}
	return s.find(rt.Topic, rt.TopicID, byID)
}

// lacks reports whether a request commits offsets of a partition that t does not have.
func lacks(t *replica.Topic, rt *kmsg.OffsetCommitRequestTopic) bool {
	return slices.ContainsFunc(rt.Partitions, func(p kmsg.OffsetCommitRequestTopicPartition) bool {
		return !t.Has(p.Partition)
	})
}

// committedName is the name of a topic that a request reads offsets of.
func (s *Server) committedName(name string, id [16]byte, byID bool) (string, Code) {
	if !byID {
		if name == "" {
			return "", codeInvalidTopic
		}
		return name, codeNone
	}
	t, code := s.find("", id, true)
	if code != codeNone {
		return "", code
	}
	return t.Name, codeNone
}

// startCommit passes a commit to its coordinator. await waits for the outcome, and sets the error codes of asked.
func (s *Server) startCommit(
	sc *host.Scope, id string, ev group.Commit, asked []*kmsg.OffsetCommitResponseTopicPartition,
) (await func()) {
	result := groupcoord.Submit[group.CommitResult](s.Groups, id,
		func(t group.Token) group.Event { ev.Token = t; return ev })
	return func() {
		r, err := result(sc)
		for i, p := range asked {
			code := cmp.Or(codeOf(err), codeNotCoordinator)
			if len(r.Kinds) == len(asked) {
				code = groupCode(r.Kinds[i])
			}
			p.ErrorCode = int16(code)
		}
	}
}
