package replica

import (
	"slices"
	"time"

	"github.com/weirmq/weir/broker/partition"
	"github.com/weirmq/weir/broker/peer"
	"github.com/weirmq/weir/host"
	"github.com/weirmq/weir/internal/mutant"
	"github.com/weirmq/weir/metadata"
)

// What planted bugs do that is more than a wrong condition. None of it is there without them.

// openEarly opens a range on what its last owner has answered, before metadata has it (rule 22).
func (mgr *Manager) openEarly(h peer.HandOver) {
	if !mutant.On(mutant.OpensOnTheAnswer) {
		return
	}
	var v metadata.Partition
	mgr.meta.Read(func(s *metadata.State) { v, _ = s.PartitionOf(h.Stream) })
	t := mgr.topics.ByID(v.Topic)
	if t == nil || t.Internal || t.Deleting || v.LeaderEpoch != h.LeaderEpoch {
		return
	}
	v.LeaderEpoch, v.Start = h.LeaderEpoch+1, h.End
	p := mgr.newReplica(t, v.Partition, &v)
	mgr.topics.mu.Lock()
	again := *t
	again.Partitions = slices.Clone(t.Partitions)
	again.Partitions[v.Partition] = Assignment{stream: v.Stream, Leader: mgr.member.NodeID, LeaderEpoch: v.LeaderEpoch,
		Home: mgr.member.NodeID, Replica: p}
	mgr.topics.index.change([]*Topic{&again}, nil)
	mgr.topics.mu.Unlock()
	mgr.beginOpening([]*Replica{p})
}

// forceSeal closes the range of an owner that has not answered, where metadata knows that it has got (rule 25).
func (mv *mover) forceSeal(m metadata.Move) {
	if !mutant.On(mutant.ForcedSeal) || m.Nobody || m.To != mv.member.NodeID {
		return
	}
	mv.sup.Go("broker.move", func(sc *host.Scope) error {
		var end int64
		mv.meta.Read(func(s *metadata.State) {
			if st, ok := s.Stream(m.Stream); ok {
				end = max(st.Ranges[len(st.Ranges)-1].Committed, st.Ranges[len(st.Ranges)-1].Start)
			}
		})
		_, _ = mv.sealAndOpen(sc, m, end) // refused, it is repeated with the next change of metadata
		return nil
	})
}

// seizes tells whether this broker goes on in a range of a ring that it has seized.
func (mgr *Manager) seizes(v *metadata.Partition) bool {
	return mutant.On(mutant.RingByLock) && v.End == metadata.Open
}

// wrongState is what planted bugs hand over: a state that is not of the end.
func (r *Replica) wrongState(sc *host.Scope) (state []byte, err error) {
	switch p := r.partition(); {
	case p == nil:
	case mutant.On(mutant.ProducersStay):
		return partition.NewState().Snapshot(), nil
	case mutant.On(mutant.StateBeforeEnd):
		if err := p.opened.Wait(sc); err != nil || !p.IsOpen() {
			return nil, err
		}
		p.mu.Lock()
		state = p.log.State().Snapshot()
		p.mu.Unlock()
		return state, p.ps.h.Sleep(sc, 5*time.Millisecond)
	}
	return nil, nil
}
