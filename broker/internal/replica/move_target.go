package replica

import (
	"time"

	"github.com/weirmq/weir/broker/peer"
	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/probe"
)

// A partition is served here until who is to take it answers. A broker that has died is live in metadata until its
// lease has run out: a partition that is given to it would wait for that, and then for the recovery of its WAL.

const (
	// targetWait bounds the wait for a broker that does not answer, from the first call on. Most leases are shorter: who
	// is dead is fenced by then, and the move goes elsewhere. It is far less than a move may take (PROTOCOL rule 25).
	targetWait  = 5 * time.Second
	targetPause = 50 * time.Millisecond // before it is asked again
)

// awaitTarget returns when who is to take the partition takes some, or does not answer for long, or the move is over.
func (mv *mover) awaitTarget(sc *host.Scope, m metadata.Move) {
	for {
		now, still := mv.moveOf(m)
		if !still || now.Nobody || now.To == mv.member.NodeID || mv.takesPartitions(sc, now) {
			return
		}
		probe.Hit(probe.BrokerMoveTargetSilent)
		if mv.h.Sleep(sc, targetPause) != nil {
			return
		}
	}
}

// takesPartitions reports whether the target of a move answers, or has not done so for targetWait.
func (mv *mover) takesPartitions(sc *host.Scope, m metadata.Move) bool {
	began, ok := mv.h.Now(), false
	if address := mv.targetOf(m); address != "" {
		_, err := mv.member.Pool().Call(sc, address, peer.MethodReady, nil, handOverWait)
		ok = err == nil
	}
	mv.mu.Lock()
	defer mv.mu.Unlock()
	if ok {
		delete(mv.silent, m.To)
		return true
	}
	s := mv.silent[m.To]
	if s.epoch != m.ToEpoch || began >= s.last.Add(targetWait) {
		s = silence{epoch: m.ToEpoch, since: began}
	}
	s.last = mv.h.Now()
	mv.silent[m.To] = s
	return s.last >= s.since.Add(targetWait)
}

// silence is that a broker does not answer before moves to it.
type silence struct {
	epoch       int64
	since, last host.Time // the first call of those without an answer, and the end of the last
}

// targetOf is where the target of a move can be asked, "" if it is not live any more.
func (mv *mover) targetOf(m metadata.Move) (address string) {
	mv.meta.Read(func(s *metadata.State) {
		if to, known := s.Broker(m.To); known && to.Live && to.Epoch == m.ToEpoch {
			address = to.Address
		}
	})
	return address
}
