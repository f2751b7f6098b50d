package admin

import (
	"time"

	"github.com/weirmq/weir/broker/internal/replica"
	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/controller/metadata/metadatapb"
	"github.com/weirmq/weir/internal/host"
)

// automaticMoveWait bounds how long a reassignment waits for a move that no operator asked for.
const automaticMoveWait = 2 * time.Second

// pin keeps the balancer from moving a partition off the broker that it is on, or is moving to. A standalone server has
// no balancer.
func (a *Admin) pin(sc *host.Scope, topic string, partition, broker int32) error {
	if !a.member.Failover() {
		return nil
	}
	res, err := a.member.ProposeBulk(sc, metadata.NewCommand(&metadatapb.SetPins{
		Topic: topic, Partitions: []int32{partition}, Broker: &broker,
	}))
	if err != nil {
		return replica.Explain(replica.ErrTimeout, "the controllers did not respond; the partition may not be pinned")
	}
	return refusal(res)
}

// awaitAutomaticMove waits for a move by the balancer or a drain, which an operator could not have known of, and
// reports whether it ended.
func (a *Admin) awaitAutomaticMove(sc *host.Scope, move metadata.Move) bool {
	until := a.h.Now().Add(automaticMoveWait)
	for {
		var index uint64
		var ended, automatic bool
		a.meta.Read(func(s *metadata.State) {
			index, _ = s.Index()
			now, moving := s.Move(move.Stream)
			pin, pinned := s.Pin(move.Stream)
			ended = !moving || now.Begun != move.Begun
			automatic = !pinned || pin != move.To
		})
		if ended || !automatic {
			return ended
		}
		if _, err := a.meta.Wait(sc, index, until); err != nil {
			return false
		}
	}
}
