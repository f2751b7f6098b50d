package broker

import (
	"errors"
	"fmt"

	"github.com/weirmq/weir/broker/batch"
	"github.com/weirmq/weir/host"
	"github.com/weirmq/weir/internal/mutant"
	"github.com/weirmq/weir/metadata"
	"github.com/weirmq/weir/metadata/metadatapb"
	"github.com/weirmq/weir/wal"
	"github.com/weirmq/weir/wal/objectwal"
)

// WALs of objects (PROTOCOL rules 19, 20). Each run begins one of its own. That of an earlier run is ended by a
// tombstone and uploaded, by whoever recovers it: in a cluster any broker, beside its work; alone this one, before it
// serves anybody. What a released one has left in the store is garbage, which the collector sweeps.

// objectWALPuts is how many PUTs of 4 MiB an object WAL has in flight at most.
const objectWALPuts = 8

// beginObjects begins a WAL of objects, which has nothing of earlier runs.
func (b *Broker) beginObjects(sc *host.Scope, w metadata.WAL) (*wal.Recovery, error) {
	if err := b.announceWAL(sc, w); err != nil {
		return nil, err
	}
	log, err := objectwal.Create(b.root, b.h, objectwal.Config{
		Store: b.traffic.wal, Slabs: b.cfg.Slabs, Linger: b.cfg.WALLinger, Keep: b.cfg.Stream.ColdBytes,
		Lease: b.awaitLease(), Dead: b.walDied, Parallel: objectWALPuts,
	}, wal.Identity{Cluster: wal.UUID(b.cluster), WAL: b.walID, Broker: b.cfg.NodeID, BrokerEpoch: b.epoch,
		Generation: w.Generation})
	if err != nil {
		return nil, err
	}
	b.setLog(newObjectLog(b.h, log))
	return &wal.Recovery{}, nil
}

// takeOverObjects is takeOver of a WAL of objects: the tombstone that ends it is its fence. The walk begins at the trim
// that metadata has after the holder was fenced, for keys below it may be deleted.
func (r *recovery) takeOverObjects(sc *host.Scope) (*wal.Recovery, error) {
	b := r.b
	if err := b.syncBriefly(sc); err != nil {
		return nil, fmt.Errorf("read current metadata: %w", err)
	}
	if err := r.lookAgain(); err != nil {
		return nil, err
	}
	if mutant.On(mutant.TrimBeforeFence) { // as metadata had them when the WAL was opened
		r.w.Trim, r.w.Durable = 0, 0
	}
	cfg := objectwal.ReadConfig{Store: b.traffic.wal, Heads: batch.HeaderSize, Keep: b.recoveredCold()}
	log, rec, err := objectwal.Fence(sc, b.h, cfg,
		objectwal.Expect{WAL: wal.UUID(r.w.ID), Trim: wal.Position(r.w.Trim), Durable: wal.Position(r.w.Durable),
			Broker: b.cfg.NodeID, BrokerEpoch: b.epoch, Generation: r.w.Generation})
	if err != nil {
		return nil, err
	}
	r.serveFrom(newObjectLog(b.h, log))
	return rec, nil
}

// settleOthers returns which of the WALs that this broker was given it goes on with: rings, if it is to write one. In a
// cluster the others are recovered beside its work. Alone they are finished now, so that what follows is the start
// after a stop in order.
func (b *Broker) settleOthers(sc *host.Scope, held []metadata.WAL) ([]metadata.WAL, error) {
	if b.cfg.ObjectWAL {
		held = nil
	}
	if b.cfg.Cluster != nil {
		return held, nil
	}
	for _, w := range b.unfinished() {
		if !w.Held {
			cmd := &metadatapb.AssignRecoverer{Wal: w.ID[:], Broker: b.cfg.NodeID, Epoch: b.epoch}
			if _, err := b.proposeBoot(sc, "acquire the previous run's WAL", cmd); err != nil {
				return nil, err
			}
			b.meta.Read(func(s *metadata.State) { w, _ = s.WAL(w.ID) })
		}
		r := &recovery{b: b, w: w}
		if err := r.attempt(sc); errors.Is(err, errWaits) || errors.Is(err, errKept) {
			b.h.Log().Warn("retaining the previous run's WAL for inspection", "wal", w.ID.String(), "error", err)
		} else if err != nil {
			return nil, fmt.Errorf("recover the previous run's WAL: %w", b.explainWAL(w, err))
		}
	}
	b.sweepReleased(sc, nil)
	return held, nil
}

// unfinished lists the WALs of earlier runs that this one does not go on with.
func (b *Broker) unfinished() []metadata.WAL {
	var list []metadata.WAL
	b.meta.Read(func(s *metadata.State) {
		for _, w := range s.WALs() {
			ended := w.State == metadatapb.WalState_WAL_STATE_RELEASED || w.State == metadatapb.WalState_WAL_STATE_FRESH
			if !ended && !w.Lost && (w.OfObjects() || b.cfg.ObjectWAL) {
				list = append(list, w)
			}
		}
	})
	return list
}
