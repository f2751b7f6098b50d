package storage

import (
	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/wal"
	"github.com/weirmq/weir/wal/objectwal"
)

// Object WALs (rules 19 and 20) are never resumed: each run of a broker creates a new one. The recoverer of an earlier
// run's WAL fences it with a tombstone (an empty object that ends the WAL) and uploads its records. In a cluster, any
// broker may do that in the background; a standalone broker does it before it serves. The collector deletes the objects
// of a released WAL.

// objectWALPuts is how many objects an object WAL has in flight at most: 128 MiB, or 640 MB/s at 200 ms per PUT. They
// are sent from the WAL's slabs, so a small share of memory allows fewer.
const objectWALPuts = 32

// beginObjects creates this run's object WAL. It is new, so the Recovery that it returns is empty.
func (own *Storage) beginObjects(sc *host.Scope, w metadata.WAL) (*wal.Recovery, error) {
	if err := own.announceWAL(sc, w); err != nil {
		return nil, err
	}
	evidence, err := newObjectEvidence(sc, own)
	if err != nil {
		return nil, err
	}
	zonalWriter := own.newZonalWriter()
	log, err := objectwal.Create(own.sup.Root, own.h, objectwal.Config{
		Store: deniedPuts{own.traffic.wal}, Slabs: own.cfg.Slabs, Linger: own.cfg.WALLinger, Keep: own.cfg.Stream.ColdBytes,
		Lease: own.beforeAcknowledging(), Dead: own.walDied, Parallel: objectWALPuts, Committed: own.observer.walCommitted,
		Hint: evidence.record, Commit: own.cfg.WALCommit, Budget: own.cfg.WALBudget, ReadMemory: &own.readBack,
		Zonal: zonalWriter, FullSize: own.cfg.WALFullSize,
	}, wal.Identity{Cluster: own.member.ClusterID, WAL: own.WALID, Broker: own.member.NodeID,
		BrokerEpoch: own.member.Epoch,
		Generation:  w.Generation})
	if err != nil {
		return nil, err
	}
	own.setLog(newObjectLog(own.h, log))
	own.sup.Go("broker.wal.report", func(sc *host.Scope) error {
		evidence.report(sc, own.Log)
		return nil
	})
	if zonalWriter != nil {
		own.sup.Go("broker.wal.zonal", (&zonalKeeper{own: own, writer: zonalWriter}).run)
	}
	return &wal.Recovery{}, nil
}
