package storage

import (
	"errors"
	"fmt"
	"time"

	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/probe"
	"github.com/weirmq/weir/wal/stream"
)

const (
	// flushMax bounds the last upload of a stop.
	flushMax = 20 * time.Second
	// uncommittedMax bounds the uploads that follow a flush whose commit got no answer.
	uncommittedMax = 5 * time.Second
	// askMax bounds each step of a stop that waits for remote controllers or for an object WAL's store.
	askMax = 10 * time.Second
	// rescueMax bounds the upload of the records that a WAL had acknowledged before it failed.
	rescueMax = 30 * time.Second
)

// Close uploads everything durable, seals the ranges and marks the WAL clean. The stopping task calls it once, after
// appends have stopped. It reports the WAL as clean to metadata only if every earlier step has succeeded; otherwise the
// WAL may hold the only copy of some records, and must be recovered.
func (own *Storage) Close(sc *host.Scope) error {
	errUpload := own.flush(sc)
	var errSeal error
	if errUpload == nil || errors.Is(errUpload, stream.ErrRefused) { // with ErrRefused, all other ranges are uploaded
		errSeal = own.bounded(sc, own.sealAll)
	}
	errEngine := own.Engine.Close()
	errLog := own.closeLog(sc)
	if errUpload == nil && errSeal == nil && errLog == nil {
		errSeal = own.bounded(sc, own.reportClean)
	}
	return errors.Join(errUpload, errSeal, errEngine, errLog)
}

// bounded runs one step of the shutdown with a deadline if that step depends on remote controllers or, for an object
// WAL, on the store. Either may be unreachable for any length of time.
func (own *Storage) bounded(sc *host.Scope, step func(*host.Scope) error) error {
	if !own.member.Failover() && !own.cfg.ObjectWAL {
		return step(sc)
	}
	sc, cancel := sc.Child(own.h.Now().Add(askMax))
	defer cancel()
	return step(sc)
}

// closeLog closes the WAL. If that times out, as when appends wait for a lease that the controllers do not renew, it
// ends the heartbeats, and those appends stay unacknowledged.
func (own *Storage) closeLog(sc *host.Scope) error {
	err := own.bounded(sc, own.Log.Close)
	if errors.Is(err, host.ErrTimeout) {
		own.member.StopLease()
	}
	return err
}

// flush uploads everything durable. It gives up after flushMax, so that an unreachable store cannot block the shutdown.
// The records that are left are safe in the WAL, whose recovery uploads them.
func (own *Storage) flush(sc *host.Scope) error {
	sc, cancel := sc.Child(own.h.Now().Add(flushMax))
	defer cancel()
	err := own.Engine.Flush(sc)
	if errors.Is(err, stream.ErrRefused) && own.quarantine.holes(sc) {
		err = own.Engine.Flush(sc)
	}
	if errors.Is(err, host.ErrTimeout) {
		probe.Hit(probe.BrokerStopGaveUp)
		own.uploadUncommitted()
		return fmt.Errorf("upload within %s: %w; the records stay in the WAL and the next start uploads them", flushMax, err)
	}
	return err
}

// uploadUncommitted uploads the records that a flush could not commit for lack of a controller quorum, so that a
// restore from the bucket finds them. It has its own deadline, because the flush may have used up the stop's.
func (own *Storage) uploadUncommitted() {
	sc, cancel := own.sup.Root.Child(own.h.Now().Add(uncommittedMax))
	defer cancel()
	if err := own.Engine.UploadUncommitted(sc); err != nil {
		own.h.Log().Warn("some records are only in the WAL, and a restore from the bucket would miss them; keep the WAL",
			"error", err)
	}
}
