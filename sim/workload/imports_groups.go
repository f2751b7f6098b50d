package workload

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/broker/importwire"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/sim/internal/importmodel"
)

// ownImportOffset is what a group commits on weir. No source reaches it.
const ownImportOffset = 1 << 50

// copiedGroups are groups that move to weir one after the other, while the copiers keep copying their offsets.
type copiedGroups struct {
	of    *importedPartition
	moved int
}

func (g *copiedGroups) current() string { return fmt.Sprint("migrating-", g.moved) }

func (g *copiedGroups) commit(offset int64, epoch int32) *kmsg.OffsetCommitRequest {
	part := kmsg.OffsetCommitRequestTopicPartition{Partition: g.of.Index, Offset: offset, LeaderEpoch: epoch}
	return &kmsg.OffsetCommitRequest{
		Version: importwire.OffsetCommitVersionMin, Group: g.current(), Generation: -1,
		Topics: []kmsg.OffsetCommitRequestTopic{
			{Topic: g.of.Topic, Partitions: []kmsg.OffsetCommitRequestTopicPartition{part}},
		},
	}
}

func (g *copiedGroups) copyRequest() *kmsg.OffsetCommitRequest {
	req := g.commit(g.of.model.Durable(), importmodel.FirstEpoch)
	importwire.MarkCommit(req)
	return req
}

func (g *copiedGroups) copy(a *actor, sc *host.Scope) {
	if !a.coordinated && !a.findCoordinator(sc) {
		return
	}
	if req := g.copyRequest(); commitSucceeded(a.wire.do(sc, req)) {
		g.read(a, sc, req.Group)
	}
}

// takeOver commits an offset of the group's own. One copy follows while that is in flight, and one when it is durable.
func (g *copiedGroups) takeOver(a *actor, sc *host.Scope) {
	own, copied := g.commit(ownImportOffset, -1), g.copyRequest()
	if a.wire.send(sc, own) != nil || a.wire.send(sc, copied) != nil {
		return
	}
	committed := commitSucceeded(a.wire.receive(sc, own))
	_, _ = a.wire.receive(sc, copied) // the read shows its effect
	if !committed {
		return
	}
	g.moved++
	_, _ = a.wire.do(sc, copied) // likewise
	if offset, ok := g.read(a, sc, own.Group); ok && offset != ownImportOffset {
		g.of.judge(fmt.Errorf("group %s has committed on weir, but has the copied offset %d", own.Group, offset))
	}
}

// read returns a group's offset, which must have no leader epoch.
func (g *copiedGroups) read(a *actor, sc *host.Scope, group string) (offset int64, ok bool) {
	x := a.call(sc, &kmsg.OffsetFetchRequest{Version: 7, Group: group,
		Topics: []kmsg.OffsetFetchRequestTopic{{Topic: g.of.Topic, Partitions: []int32{g.of.Index}}}}, 0)
	if !a.succeeded(x) {
		return 0, false
	}
	got := x.resp.(*kmsg.OffsetFetchResponse).Topics[0].Partitions[0]
	if got.LeaderEpoch != -1 {
		g.of.judge(fmt.Errorf("the offset of group %s has leader epoch %d", group, got.LeaderEpoch))
	}
	return got.Offset, true
}

func commitSucceeded(resp kmsg.Response, err error) bool {
	return err == nil && resp.(*kmsg.OffsetCommitResponse).Topics[0].Partitions[0].ErrorCode == 0
}
