package storage

import (
	"time"

	"github.com/weirmq/weir/host"
	"github.com/weirmq/weir/internal/observe/failing"
	"github.com/weirmq/weir/internal/probe"
	"github.com/weirmq/weir/metadata"
	"github.com/weirmq/weir/metadata/metadatapb"
)

// The broker that releases a WAL, as its recoverer or at its own shutdown, then deletes the WAL's volume. If it crashes
// or runs out of time in between, only metadata still refers to that volume. So every broker looks for the volumes of
// its own released WALs at startup and periodically. The first live broker also does so for brokers that are not live,
// because they may never return.

// sweepLoop is the task "broker.recover.sweep".
func (vs *volumes) sweepLoop(sc *host.Scope) error {
	for left := vs.sweepReleased(sc, nil); vs.h.Sleep(sc, vs.cfg.SweepEvery) == nil; {
		left = vs.sweepReleased(sc, left)
	}
	return nil
}

// lateCreateWait is the least time between the two deletions of a volume whose WAL was never opened. The call that
// creates the volume may have timed out, and may take effect after the first deletion. With the default sweep interval
// they are an hour apart.
const lateCreateWait = 30 * time.Second

// leftovers has the released WALs that a sweep saw, each with the time at which its volume was first deleted, or 0.
type leftovers map[metadata.UUID]host.Time

// sweepReleased deletes the volumes of released WALs that are not known to be deleted, and returns the WALs that it
// saw. before is the previous result, or nil at startup. It skips a WAL that it sees for the first time, because the
// broker that released it may be deleting the volume right now. Only this broker's own WALs are deleted at once at
// startup.
func (vs *volumes) sweepReleased(sc *host.Scope, before leftovers) leftovers {
	left := leftovers{}
	var list []metadata.WAL
	vs.meta.Read(func(s *metadata.State) {
		others := vs.inDirectories() || vs.member.IsFirstLive(s)
		for _, w := range s.WALs() {
			own := w.Broker == vs.member.NodeID
			over := w.State == metadatapb.WalState_WAL_STATE_RELEASED && !w.Deleted
			if !over || w.Lost || w.OfObjects() {
				continue
			}
			deletedAt, seen := before[w.ID]
			left[w.ID] = deletedAt
			maker, _ := s.Broker(w.Broker)
			// Delete this broker's own WALs at startup. Otherwise delete only a WAL that the previous sweep saw too, and that is
			// this broker's, or that of a broker that is not live if this one looks after others.
			if own && before == nil || seen && (own || others && !maker.Live) {
				list = append(list, w)
			}
		}
	})
	for _, w := range list {
		began := vs.h.Now()
		found, err := vs.removeWAL(sc, w)
		failing.WALRemove.For(w.ID.String()).Every(vs.cfg.SweepEvery).Report(vs.h.Log(), err)
		switch {
		case err != nil:
			vs.h.Log().Warn("failed to remove the files of a released WAL; retrying", "wal", w.ID.String(), "error", err)
			continue
		case found:
			probe.Hit(probe.BrokerRecoverySwept)
		case w.Broker != vs.member.NodeID && vs.inDirectories():
			continue // it may be on a machine that this broker does not see
		}
		if left[w.ID] == 0 {
			left[w.ID] = vs.h.Now()
		}
		if !vs.mayBeCreatedLate(w) || began.Sub(left[w.ID]) >= lateCreateWait {
			vs.forgetWAL(sc, &w)
		}
	}
	return left
}

// mayBeCreatedLate reports whether the provider may never have confirmed that it created the WAL's volume.
func (vs *volumes) mayBeCreatedLate(w metadata.WAL) bool {
	return w.Opened == 0 && vs.home == nil && !vs.inDirectories()
}

// lateDeleteTimeout bounds how long a failed start tries to delete its volume.
const lateDeleteTimeout = 30 * time.Second

// DeleteLateVolume deletes, after a failed start, the volume that the start created if its WAL is released by now. A
// broker that stalled may have created the volume after a sweep had found nothing and forgotten the WAL.
func (own *Storage) DeleteLateVolume(sc *host.Scope) {
	vs := own.volumes
	if vs.created == nil {
		return
	}
	released := false
	vs.meta.Read(func(s *metadata.State) {
		w, known := s.WAL(vs.created.ID)
		released = !known || w.State == metadatapb.WalState_WAL_STATE_RELEASED && !w.Lost
	})
	if !released {
		return
	}
	sc, cancel := sc.Child(vs.h.Now().Add(lateDeleteTimeout))
	defer cancel()
	if _, err := vs.removeWAL(sc, *vs.created); err != nil {
		vs.h.Log().Warn("failed to delete the unused volume of a released WAL; delete it by hand",
			"volume", vs.created.Volume.String(), "error", err)
	}
}

// forgetWAL records in metadata that a released WAL's volume is deleted. It makes one attempt. After a failure or a
// crash, sweepReleased finds the WAL again.
func (vs *volumes) forgetWAL(sc *host.Scope, w *metadata.WAL) {
	if w.OfObjects() {
		return
	}
	_, err := vs.meta.Propose(sc, metadata.NewCommand(&metadatapb.ForgetWal{Wal: w.ID[:]}))
	if err != nil && sc.Err() == nil {
		vs.h.Log().Info("failed to remove a deleted WAL from the metadata", "wal", w.ID.String(), "error", err)
	}
}
