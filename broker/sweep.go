package broker

import (
	"github.com/weirmq/weir/host"
	"github.com/weirmq/weir/internal/mutant"
	"github.com/weirmq/weir/internal/probe"
	"github.com/weirmq/weir/metadata"
	"github.com/weirmq/weir/metadata/metadatapb"
)

// Who releases a WAL removes its volume next: a recoverer, or a broker that leaves. It may die before that, or have no
// time for it, and then nothing refers to the volume but metadata. So each broker looks for what is left of its own
// WALs when it starts, and now and then; and one of them looks after those of brokers that are gone, maybe for good.

// sweepLoop is the task "broker.recover.sweep".
func (b *Broker) sweepLoop(sc *host.Scope) error {
	for left := b.sweepReleased(sc, nil); b.h.Sleep(sc, b.cfg.Collect.Sweep) == nil; {
		left = b.sweepReleased(sc, left)
	}
	return nil
}

// sweepReleased removes volumes of released WALs that are not known to be deleted, and returns whose it saw. before is
// what it returned last: what is new since then, who released it may be removing now. nil is the start.
func (b *Broker) sweepReleased(sc *host.Scope, before map[metadata.UUID]bool) map[metadata.UUID]bool {
	left := map[metadata.UUID]bool{}
	var list []metadata.WAL
	b.meta.Read(func(s *metadata.State) {
		others := b.inDirectories() || b.speaks(s)
		for _, w := range s.WALs() {
			own := w.Broker == b.cfg.NodeID
			over := w.State == metadatapb.WalState_WAL_STATE_RELEASED && !w.Deleted ||
				mutant.On(mutant.RemovedUnreleased) && own && w.Holder != b.cfg.NodeID
			if !over || w.Lost || w.OfObjects() {
				continue
			}
			left[w.ID] = true
			maker, _ := s.Broker(w.Broker)
			if own && before == nil || before[w.ID] && (own || others && !maker.Live) {
				list = append(list, w)
			}
		}
	})
	for _, w := range list {
		found, err := b.removeWAL(sc, w)
		switch {
		case err != nil:
			b.h.Log().Warn("failed to remove the files of a released WAL; retrying", "wal", w.ID.String(), "error", err)
			continue
		case found:
			probe.Hit(probe.BrokerRecoverySwept)
		case w.Broker != b.cfg.NodeID && b.inDirectories():
			continue // it may be on a machine that this broker does not see
		}
		b.forgetWAL(sc, &w)
	}
	return left
}
