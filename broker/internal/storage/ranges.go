package storage

import (
	"fmt"
	"slices"

	"github.com/weirmq/weir/broker/internal/session"
	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/controller/metadata/metadatapb"
	"github.com/weirmq/weir/internal/host"
)

// sealBatch bounds the ranges that one command seals or opens. The command then stays smaller than the largest commit,
// and applying it keeps no heartbeat waiting.
const sealBatch = 10_000

// reopenRanges opens a range for every partition that a clean stop or a recovery has left without an owner.
func (own *Storage) reopenRanges(sc *host.Scope) error {
	opens := own.unownedRanges()
	for some := range slices.Chunk(opens, own.sup.AtMost(sealBatch, "broker.boot.reopen")) {
		if _, err := own.member.Apply(sc, "reopen partitions", &metadatapb.AlterRanges{Opens: some}); err != nil {
			return err
		}
	}
	opens = own.unownedRanges() // a command of its own tells why an entry was skipped
	return own.sup.Each(sc, len(opens), func(sc *host.Scope, i int) error {
		_, err := own.member.Apply(sc, "reopen a partition", opens[i])
		return err
	})
}

func (own *Storage) unownedRanges() (opens []*metadatapb.OpenRange) {
	own.meta.Read(func(s *metadata.State) {
		for _, id := range metadata.UnownedStreams(s) {
			if v, _ := s.PartitionOf(id); !v.Holed && !v.Deleting {
				opens = append(opens, &metadatapb.OpenRange{Stream: id, AfterEpoch: v.LeaderEpoch, To: own.member.NodeID})
			}
		}
	})
	return opens
}

// sealAll closes every range that this run opened at its committed end, so that the next start recovers nothing and a
// lost WAL volume loses nothing. It leaves two kinds of ranges to a recovery: those of an earlier run, and those with
// durable records above their committed end.
func (own *Storage) sealAll(sc *host.Scope) error {
	// This broker is live until it exits, so the controllers may give it the next range of a partition that is sealed
	// here. That range must not open behind one whose replica has not been closed yet.
	own.Engine.StopOpening()
	ends := own.streams.DurableEnds()
	seals := own.uploadedRanges(ends)
	for some := range slices.Chunk(seals, own.sup.AtMost(sealBatch, "broker.stop.seal")) {
		if _, err := own.member.Apply(sc, "seal partitions", &metadatapb.AlterRanges{Seals: some}); err != nil {
			return err
		}
	}
	seals = own.uploadedRanges(ends) // a command of its own tells why an entry was skipped
	return own.sup.Each(sc, len(seals), func(sc *host.Scope, i int) error {
		res, err := own.member.ProposeWithRetry(sc, "seal a partition", seals[i])
		if err != nil {
			return fmt.Errorf("seal a partition: %w", err)
		}
		switch res.GetRefusal() {
		case metadatapb.Refusal_REFUSAL_NONE, metadatapb.Refusal_REFUSAL_STREAM_DELETED:
			return nil
		case metadatapb.Refusal_REFUSAL_HOLE: // the range stays as it is: offline, with its reason
			return nil
		case metadatapb.Refusal_REFUSAL_LEADER_EPOCH: // a move has sealed the range, and metadata has dropped it since
			return nil
		default:
			return session.RefusedError("seal a partition", res)
		}
	})
}

// uploadedRanges returns a seal for each open range of this run that is committed up to its durable end.
func (own *Storage) uploadedRanges(ends map[uint64]int64) (seals []*metadatapb.SealAndOpen) {
	own.meta.Read(func(s *metadata.State) {
		for id, r := range metadata.RangesOn(s, own.WALID) {
			//guard:admit Generation
			if r.End == metadata.Open && r.Generation == own.walGen && ends[id] <= r.Committed {
				seals = append(seals, &metadatapb.SealAndOpen{Stream: id, LeaderEpoch: r.LeaderEpoch, End: r.Committed})
			}
		}
	})
	return seals
}
