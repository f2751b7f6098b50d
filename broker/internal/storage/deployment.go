package storage

import (
	"errors"
	"fmt"

	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/objectstore"
	"github.com/weirmq/weir/wal/stream"
)

// deployment holds the steps in which the storage of a standalone broker differs from that of a cluster member.
type deployment interface {
	// acquire returns those of the resumable WALs that this run may write.
	acquire(sc *host.Scope, held []metadata.WAL) ([]metadata.WAL, error)
	// assignOwners gives an owner (a leader) to the partitions that have none after recovery.
	assignOwners(sc *host.Scope) error
	// startRecoveries begins to recover the WALs of fenced brokers.
	startRecoveries()
	// stateFor implements Storage.StateFor.
	stateFor(sc *host.Scope, id stream.ID, epoch int32, start int64, turns *StateLimiter) ([]byte, error)
	// readPeers lets the engine of w read records that are pending upload in other WALs.
	readPeers(cfg *stream.Config, w *heldWAL)
	// canServeReads implements Storage.CanServeReads.
	canServeReads(sc *host.Scope, outOfRange bool) bool
	// dataFlag returns the flag that points a weir command at this broker's metadata, or "".
	dataFlag() string
}

// standalone keeps every WAL on the machine's own volume, and recovers those of earlier runs before it serves.
type standalone struct {
	own       *Storage
	recoverer *recoverer
}

func (d standalone) acquire(sc *host.Scope, held []metadata.WAL) (_ []metadata.WAL, err error) {
	own := d.own
	if own.volumes.home, err = own.volumes.attach(sc, walVolume); err != nil {
		return nil, err
	}
	if held, err = own.releaseUnfit(sc, held); err != nil {
		return nil, err
	}
	if err := d.recoverer.settleOthers(sc); err != nil {
		return nil, err
	}
	if len(held) > 1 {
		return nil, fmt.Errorf("broker %d holds %d WALs, including %s; expected one", own.member.NodeID,
			len(held), held[0].ID)
	}
	return held, nil
}

func (d standalone) assignOwners(sc *host.Scope) error  { return d.own.reopenRanges(sc) }
func (standalone) startRecoveries()                     {}
func (standalone) readPeers(*stream.Config, *heldWAL)   {}
func (standalone) canServeReads(*host.Scope, bool) bool { return true }

func (d standalone) stateFor(sc *host.Scope, id stream.ID, epoch int32, start int64, t *StateLimiter) ([]byte, error) {
	if start > 0 { // a partition that never had a record does not queue behind those that wait for the store
		if err := t.store.Acquire(sc, 1); err != nil {
			return nil, err
		}
		defer t.store.Release(1)
	}
	for {
		state, err := d.own.Engine.StateAt(sc, id, stream.Epoch(epoch), start)
		// Once the broker serves, a partition that wakes must not take the others down with it.
		final := d.own.sup.Starting() && errors.Is(err, objectstore.ErrTerminal) && !errors.Is(err, objectstore.ErrDenied)
		if !errors.Is(err, stream.ErrStore) || final || sc.Err() != nil {
			return state, err
		}
		d.own.PartitionLog().Warn("waiting for the object store to open a partition", "stream", uint64(id), "error", err)
		if err := d.own.h.Sleep(sc, statePauseMax); err != nil {
			return nil, err
		}
	}
}

func (d standalone) dataFlag() string {
	if d.own.cfg.DataLabel == "" {
		return ""
	}
	return " --data " + d.own.cfg.DataLabel
}

// clustered gives each WAL its own volume, and recovers other WALs in the background.
type clustered struct {
	own       *Storage
	recoverer *recoverer
}

func (d clustered) acquire(sc *host.Scope, held []metadata.WAL) ([]metadata.WAL, error) {
	if !d.own.cfg.ObjectWAL { // polling an object WAL's fence would cost store requests; heartbeats report fencing too
		d.own.sup.Go("broker.fence", d.own.watchFence)
	}
	d.own.stall.start()
	return d.own.releaseUnfit(sc, held)
}

func (clustered) assignOwners(*host.Scope) error { return nil } // the controller leader does it
func (clustered) dataFlag() string               { return " --cluster ADDRESS-OF-A-CONTROLLER" }

func (d clustered) startRecoveries() { d.own.sup.Go("broker.recover", d.recoverer.recoverLoop) }

func (d clustered) stateFor(sc *host.Scope, id stream.ID, epoch int32, start int64, t *StateLimiter) ([]byte, error) {
	return d.own.peers.stateFor(sc, id, epoch, start, t)
}

func (d clustered) readPeers(cfg *stream.Config, w *heldWAL) {
	cfg.Owed = func(sc *host.Scope, q stream.OwedRead) ([]stream.OwedEntry, error) {
		return d.own.peers.readOwedBy(sc, q, w.engine)
	}
}

func (d clustered) canServeReads(sc *host.Scope, outOfRange bool) bool {
	switch {
	case !d.own.cfg.ObjectWAL:
		//guard:admit HoldsFence
		return d.own.HoldsFence(sc)
	case outOfRange:
		//guard:admit HoldsLease HoldsFence
		//guard:stays HoldsLease HoldsFence checks the lease too, but only after a request to the store
		return d.own.member.HoldsLease() && d.own.HoldsFence(sc)
	}
	//guard:admit confirmReads
	return d.own.confirmReads()
}
