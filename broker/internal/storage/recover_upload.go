package storage

import (
	"errors"
	"fmt"
	"time"

	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/controller/metadata/metadatapb"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/probe"
	"github.com/weirmq/weir/internal/window"
	"github.com/weirmq/weir/wal"
	"github.com/weirmq/weir/wal/stream"
)

// errKept ends a recovery whose WAL must not be let go although it owes nothing.
var errKept = errors.New("broker: the WAL is retained for inspection")

// errWaits ends a recovery by a broker that is alone when nothing is left but holes, which an operator decides about.
// The next start looks again.
var errWaits = errors.New("broker: the WAL needs operator action")

// recoveredLook is how often it is looked whether a WAL that cannot be released now can be.
const recoveredLook = time.Second

// upload uploads all that the WAL has, what may be lost in a hole as a quarantine object, until it owes nothing. What
// only an operator can decide, it waits for.
func (r *recovery) upload(sc *host.Scope) error {
	sc, cancel := r.whileCurrent(sc)
	defer cancel()
	q := r.rc.storage.newQuarantine(r.held)
	for {
		whole, err := r.flush(sc, q)
		if err != nil || !r.owes() {
			return err
		}
		if whole && r.atStartup { // the broker does not serve yet, and must not wait for an operator
			return errWaits
		}
		if !r.current() {
			return fmt.Errorf("%w: WAL %s has a different holder or generation", stream.ErrFenced, r.w.ID)
		}
		if err := r.rc.h.Sleep(sc, recoveredLook); err != nil {
			return err
		}
	}
}

// flush uploads what can be, and copies what holes left. whole tells that nothing is left to do but what is an
// operator's.
func (r *recovery) flush(sc *host.Scope, q *quarantine) (whole bool, err error) {
	done := true
	r.progress.watch()
	err = r.held.engine.Flush(sc)
	r.progress.rest()
	if errors.Is(err, stream.ErrRefused) {
		if done = q.holes(sc); done {
			err = r.held.engine.Flush(sc)
		}
	}
	if errors.Is(err, stream.ErrRefused) { // holes that people have to accept, and what needs an object that is lost
		return done, nil
	}
	return err == nil, err
}

// owes reports whether metadata says that the WAL may not be released yet.
func (r *recovery) owes() (yes bool) {
	r.rc.meta.Read(func(s *metadata.State) {
		w, _ := s.WAL(r.w.ID)
		yes = s.Pinned(r.w.ID) || w.OpenRanges > 0 || len(s.Owed(r.w.ID)) > 0
	})
	return yes
}

// release lets go of the WAL, and then of its files. Whoever dies in between leaves them for the reconciling loop
// of another broker.
func (r *recovery) release(sc *host.Scope) error {
	if ring, ok := r.held.log.(ringLog); ok { // the walk over objects has asked for all that is known of
		if err := ring.SearchRest(sc); errors.Is(err, wal.ErrDamage) {
			return fmt.Errorf("%w: %w", errKept, err)
		} else if err != nil {
			return err
		}
	}
	cmd := &metadatapb.ReleaseWal{Wal: r.w.ID[:], Generation: r.held.gen}
	err := r.patiently(sc, func() error {
		_, err := r.held.catalog.propose(sc, "release a recovered WAL", metadata.NewCommand(cmd))
		return err
	})
	if err != nil && !r.released() { // it may have been applied and its answer lost
		return err
	}
	probe.Hit(probe.BrokerRecoveryReleased)
	r.close(sc) // a volume with open files is not detached, let alone deleted
	r.rc.sup.InjectDelay(sc, "broker.recover.before-remove")
	window.Enter(r.rc.h, window.RecoveryReleased)
	r.rc.volumes.sweepReleased(sc, &r.w)
	return nil
}

// released reports whether the WAL was released at this generation. One that is forgotten was.
func (r *recovery) released() (yes bool) {
	r.rc.meta.Read(func(s *metadata.State) {
		w, ok := s.WAL(r.w.ID)
		yes = !ok || w.State == metadatapb.WalState_WAL_STATE_RELEASED && w.Generation == r.w.Generation
	})
	return yes
}
