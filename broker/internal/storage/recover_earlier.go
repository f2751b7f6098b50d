package storage

import (
	"errors"
	"fmt"
	"time"

	"github.com/weirmq/weir/host"
	"github.com/weirmq/weir/metadata"
	"github.com/weirmq/weir/metadata/metadatapb"
	"github.com/weirmq/weir/objectstore"
)

// settleOthers recovers the WALs that a standalone broker does not resume, so that it starts as after a clean stop.
func (rc *recoverer) settleOthers(sc *host.Scope) error {
	unfinished := rc.unfinished()
	for i, w := range unfinished {
		if !w.Held {
			cmd := &metadatapb.AssignRecoverer{Wal: w.ID[:], Broker: rc.member.NodeID, Epoch: rc.member.Epoch}
			if _, err := rc.member.Apply(sc, "acquire the previous run's WAL", cmd); err != nil {
				return err
			}
			rc.meta.Read(func(s *metadata.State) { w, _ = s.WAL(w.ID) })
		}
		isLast := i == len(unfinished)-1
		if err := rc.recoverAtStartup(sc, w, isLast); errors.Is(err, errWaits) || errors.Is(err, errKept) {
			rc.h.Log().Warn("retaining the previous run's WAL for inspection", "wal", w.ID.String(), "error", err)
		} else if err != nil {
			return fmt.Errorf("recover the previous run's WAL: %w", rc.storage.explainWAL(w, err))
		}
	}
	rc.volumes.sweepReleased(sc, nil)
	return nil
}

// recoverAtStartup waits out an outage of the store, like every other step of a start (rule 54).
func (rc *recoverer) recoverAtStartup(sc *host.Scope, w metadata.WAL, isLast bool) error {
	for {
		r := newRecovery(rc, w)
		r.atStartup = true
		// A later WAL may still refuse the start, and so may a new volume WAL, whose volume may lack room.
		r.admitsStart = isLast && rc.cfg.ObjectWAL
		err := r.attempt(sc)
		if !errors.Is(err, objectstore.ErrGaveUp) || objectstore.Definite(err) {
			return err
		}
		rc.h.Log().Warn("waiting for the store to recover the previous run's WAL", "wal", w.ID.String(), "error", err)
		if err := rc.h.Sleep(sc, time.Second); err != nil {
			return err
		}
	}
}

// unfinished lists the WALs of earlier runs that this run does not resume and that still need to be recovered.
func (rc *recoverer) unfinished() []metadata.WAL {
	var list []metadata.WAL
	rc.meta.Read(func(s *metadata.State) {
		for _, w := range s.WALs() {
			ended := w.State == metadatapb.WalState_WAL_STATE_RELEASED || w.State == metadatapb.WalState_WAL_STATE_FRESH
			if !ended && !w.Lost && w.ID != metadata.UUID(rc.storage.WALID) && (w.OfObjects() || rc.cfg.ObjectWAL) {
				list = append(list, w)
			}
		}
	})
	return list
}
