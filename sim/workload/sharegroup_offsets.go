package workload

import (
	"fmt"
	"math/rand/v2"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/sim/check"
)

// readOffsets adds a group's offsets to the history and returns them. It asks for all of them or names each partition.
func (r *shareRun) readOffsets(a *actor, sc *host.Scope, g *shareGroup, all bool) ([]check.ShareOffsetRead, bool) {
	var reads []check.ShareOffsetRead
	topic := kmsg.DescribeShareGroupOffsetsRequestGroupTopic{Topic: JobsTopic}
	for index := range r.count {
		topic.Partitions = append(topic.Partitions, index)
		reads = append(reads, check.ShareOffsetRead{Group: r.history.Groups[g.index].Name, Partition: jobsPartition(index),
			Call: a.now(), Start: -1, Lag: -1})
	}
	req := &kmsg.DescribeShareGroupOffsetsRequest{Version: 1,
		Groups: []kmsg.DescribeShareGroupOffsetsRequestGroup{{GroupID: g.id}}}
	if !all {
		req.Groups[0].Topics = append(req.Groups[0].Topics, topic)
	}
	code := func(resp *kmsg.DescribeShareGroupOffsetsResponse) int16 { return resp.Groups[0].ErrorCode }
	resp, x := callAt(a, sc, destination{group: g.id}, req, code, 0)
	if !a.succeeded(x) {
		return nil, false
	}
	for _, t := range resp.Groups[0].Topics {
		for _, p := range t.Partitions {
			if int(p.Partition) < len(reads) {
				reads[p.Partition].Start, reads[p.Partition].Lag = p.StartOffset, p.Lag
			}
		}
	}
	for i := range reads {
		reads[i].Return = a.now()
	}
	r.history.Offsets = append(r.history.Offsets, reads...)
	return reads, true
}

// reset alters or deletes the offsets of an operator's group. One time in five it stays a member, and must be refused.
func (m *shareConsumer) reset(sc *host.Scope, rng *rand.Rand) {
	member := m.epoch > 0 && !m.mayLeave && rng.IntN(5) == 0
	if !member {
		m.closeSessions(sc, rng)
		m.lost = slices.DeleteFunc(m.lost, func(s *shareSession) bool { return s.closeLost(sc) })
		if len(m.lost) > 0 || !m.leave(sc) {
			return
		}
	}
	next := *m.record()
	next.Name, next.Starts = fmt.Sprint(m.group.id, "#", len(m.history.Groups)), map[int32]int64{}
	var code int16
	switch rng.IntN(4) {
	case 0:
		code = m.deleteOffsets(sc)
	case 1:
		code = m.deleteGroup(sc)
	default:
		code = m.alterOffsets(sc, rng, next.Starts)
	}
	switch {
	case code == codeShareNonEmpty: // a delayed request may have joined again
	case code != 0:
		m.group.retired = true
	case member:
		m.c.fail(oracleAnswer, "the offsets of share group %s were reset while it had a member", m.group.id)
	default:
		m.group.index = len(m.history.Groups)
		m.history.Groups = append(m.history.Groups, next)
		m.c.exercised.Add(WorkShareResets, 1)
	}
}

// alterOffsets names every partition that the topic may have, and sets starts for those that it has.
func (m *shareConsumer) alterOffsets(sc *host.Scope, rng *rand.Rand, starts map[int32]int64) int16 {
	topic := kmsg.AlterShareGroupOffsetsRequestTopic{Topic: JobsTopic}
	for index := range m.requested {
		topic.Partitions = append(topic.Partitions, kmsg.AlterShareGroupOffsetsRequestTopicPartition{
			Partition: index, StartOffset: max(0, m.written[index]-rng.Int64N(20)),
		})
	}
	req := &kmsg.AlterShareGroupOffsetsRequest{GroupID: m.group.id,
		Topics: []kmsg.AlterShareGroupOffsetsRequestTopic{topic}}
	code := func(resp *kmsg.AlterShareGroupOffsetsResponse) int16 { return resp.ErrorCode }
	resp, x := callAt(m.a, sc, destination{group: m.group.id}, req, code, 0)
	if !m.a.succeeded(x, codeShareNonEmpty) {
		return x.code
	}
	for _, p := range resp.Topics[0].Partitions {
		if p.ErrorCode == 0 {
			starts[p.Partition] = topic.Partitions[p.Partition].StartOffset
		}
	}
	return 0
}

// deleteOffsets also succeeds if the group had none.
func (m *shareConsumer) deleteOffsets(sc *host.Scope) int16 {
	req := &kmsg.DeleteShareGroupOffsetsRequest{GroupID: m.group.id,
		Topics: []kmsg.DeleteShareGroupOffsetsRequestTopic{{Topic: JobsTopic}}}
	code := func(resp *kmsg.DeleteShareGroupOffsetsResponse) int16 { return resp.ErrorCode }
	_, x := callAt(m.a, sc, destination{group: m.group.id}, req, code, 0)
	m.a.succeeded(x, codeShareNonEmpty)
	return x.code
}

func (m *shareConsumer) deleteGroup(sc *host.Scope) int16 {
	req := &kmsg.DeleteGroupsRequest{Version: 2, Groups: []string{m.group.id}}
	code := func(resp *kmsg.DeleteGroupsResponse) int16 { return resp.Groups[0].ErrorCode }
	_, x := callAt(m.a, sc, destination{group: m.group.id}, req, code, 0)
	m.a.succeeded(x, codeShareNonEmpty)
	return x.code
}
