package storage

import (
	"errors"
	"sync/atomic"

	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/wal"
	"github.com/weirmq/weir/wal/stream"
)

// detachWatch ends an attempt at a recovery whose volume has gone. A recoverer that was replaced cannot take back its
// request to detach the volume, so the provider may carry it out under the successor. The records are intact then, and
// the next attempt attaches the volume again (rule 7).
type detachWatch struct {
	abort func() // cancels the attempt
	cause atomic.Pointer[error]
}

// watch returns the log for the recovery's engine.
func (w *detachWatch) watch(log Log) stream.Log {
	if ring, onVolume := log.(ringLog); onVolume {
		return watchedRing{ring, w}
	}
	return log
}

// explain replaces the error of an attempt that the watch has cancelled.
func (w *detachWatch) explain(err error) error {
	if cause := w.cause.Load(); cause != nil {
		return *cause
	}
	return err
}

type watchedRing struct {
	ringLog
	watch *detachWatch
}

// ReadAt implements stream.Log.
func (l watchedRing) ReadAt(sc *host.Scope, at wal.Extent, dst []byte) error {
	err := l.ringLog.ReadAt(sc, at, dst)
	if errors.Is(err, wal.ErrUnavailable) {
		l.watch.cause.Store(new(err))
		l.watch.abort()
		return wal.ErrUnavailable // without host.ErrIO, which the engine takes for a hole if it lasts
	}
	return err
}
