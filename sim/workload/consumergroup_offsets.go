package workload

import (
	"math/rand/v2"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/sim/check"
)

// commit commits an offset. A late one has a wrong epoch, or comes from the client's former member.
func (m *groupConsumer) commit(a *actor, sc *host.Scope, rng *rand.Rand, late bool) {
	switch {
	case !late:
		m.commitAs(a, sc, rng, &m.groupSession, m.epoch)
	case m.former.epoch > 0 && m.former.ID != m.ID && rng.IntN(3) == 0:
		m.commitAs(a, sc, rng, &m.former, m.former.epoch)
	default:
		m.commitAs(a, sc, rng, &m.groupSession, max(1, m.epoch+pick[int32](rng, -1, -1, -3, 1000)))
	}
}

func (m *groupConsumer) commitAs(a *actor, sc *host.Scope, rng *rand.Rand, as *groupSession, epoch int32) {
	call := as.newCall(check.MemberCommit, epoch)
	if as.ID == m.ID {
		call.Owned = m.owned
	}
	call.Target = pick(rng, m.g.partitions(consumerTopics...)...)
	if len(as.owned) > 0 && rng.IntN(4) > 0 {
		call.Target = pick(rng, as.owned...)
	}
	m.count++
	// The operation has no generation: members of a consumer group commit with different epochs at the same time.
	op := check.Op{Kind: check.Commit, Client: a.id, Call: a.now(), Partition: call.Target, Group: consumerGroupID,
		Member: as.ID, Offset: int64(check.ValueOf(a.id, m.count))}
	part := kmsg.OffsetCommitRequestTopicPartition{Partition: op.Index, Offset: op.Offset}
	part.LeaderEpoch, part.Metadata = besides(op.Offset)
	req := &kmsg.OffsetCommitRequest{Version: m.offsetsVersion(), Group: consumerGroupID, MemberID: as.ID,
		Generation: epoch, Topics: []kmsg.OffsetCommitRequestTopic{{Topic: op.Topic, TopicID: m.g.topicID(op.Topic),
			Partitions: []kmsg.OffsetCommitRequestTopicPartition{part}}}}
	askCoordinator(m.g, a, sc, &call, req,
		func(r *kmsg.OffsetCommitResponse) { call.Code = r.Topics[0].Partitions[0].ErrorCode })
	switch {
	case call.Code == 0:
		a.record(op, check.OK)
	case slices.Contains(retriableCodes, call.Code):
		a.record(op, check.Unknown)
	default:
		a.record(op, check.Failed)
	}
}

// offsetsVersion is the version of its OffsetCommit and OffsetFetch requests. Version 10 names topics by id.
func (m *groupConsumer) offsetsVersion() int16 {
	if m.client.ByID {
		return 10
	}
	return 9
}

func (m *groupConsumer) fetchOffsets(a *actor, sc *host.Scope, rng *rand.Rand, late bool) {
	epoch := m.epoch
	if late {
		epoch = max(1, epoch+pick[int32](rng, -1, 1000))
	}
	m.g.readOffsets(a, sc, m, epoch)
}

// readOffsets records the committed offsets of the partitions that m owns or, if m is nil, of all partitions. It
// reports whether it got them.
func (g *consumerGroupRun) readOffsets(a *actor, sc *host.Scope, m *groupConsumer, epoch int32) bool {
	var call check.MemberCall
	req := &kmsg.OffsetFetchRequest{Version: 9}
	group := kmsg.OffsetFetchRequestGroup{Group: consumerGroupID, MemberEpoch: -1}
	wanted := g.partitions(consumerTopics...)
	if m != nil {
		call, wanted = m.newCall(check.MemberFetch, epoch), m.owned
		req.Version, group.MemberID, group.MemberEpoch = m.offsetsVersion(), new(m.ID), epoch
	}
	for topic, indexes := range g.byTopic(wanted) { // without any, the request asks for all offsets
		group.Topics = append(group.Topics,
			kmsg.OffsetFetchRequestGroupTopic{Topic: topic, TopicID: g.topicID(topic), Partitions: indexes})
	}
	req.Groups = append(req.Groups, group)
	read := 0
	askCoordinator(g, a, sc, &call, req, func(r *kmsg.OffsetFetchResponse) {
		call.Code = r.Groups[0].ErrorCode
		for _, t := range r.Groups[0].Topics {
			if req.Version >= 10 {
				t.Topic = g.topicName(t.TopicID)
			}
			for _, p := range t.Partitions {
				if p.ErrorCode != 0 {
					continue
				}
				read++
				op := check.Op{Kind: check.FetchCommitted, Outcome: check.OK, Client: a.id, Call: call.Call,
					Return: call.Return, Partition: check.Partition{Topic: t.Topic, Index: p.Partition},
					Group: consumerGroupID, Offset: p.Offset}
				a.c.told(&op)
				g.c.history.Ops = append(g.c.history.Ops, op) // actor.record would drop those of the read-back
			}
		}
	})
	return call.Code == 0 && read >= len(wanted)
}
