package storage

import (
	"cmp"
	"io"
	"slices"

	"github.com/weirmq/weir/broker/internal/stats"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/observe/tracing"
	"github.com/weirmq/weir/objectstore"
	"github.com/weirmq/weir/wal/stream"
)

// observer measures WAL commits, uploads and store reads.
type observer struct {
	clock    host.Clock
	counters *stats.Counters
	traces   *tracing.Recorder // nil without tracing
	commit   tracing.Operation // the latest; the WAL's commit task only
}

// SetTraces reports uploads and store reads to traces. Call it before Open.
func (own *Storage) SetTraces(traces *tracing.Recorder) { own.observer.traces = traces }

// TracedCommit returns where an append's Durable method finds the WAL commit that it is part of, or nil without
// tracing. Only the WAL's commit task, which calls Durable, may read it.
func (own *Storage) TracedCommit() *tracing.Operation {
	if own.observer.traces == nil {
		return nil
	}
	return &own.observer.commit
}

func (o *observer) observe(latency *stats.Histogram, began host.Time, bytes int64) tracing.Operation {
	op := tracing.Operation{Began: began, Ended: o.clock.Now(), Bytes: bytes}
	latency.Observe(op.Ended.Sub(began))
	return op
}

// walCommitted implements wal.Config.Committed.
func (o *observer) walCommitted(began host.Time, bytes int) {
	o.commit = o.observe(&o.counters.WALCommitLatency, began, int64(bytes))
}

// uploaded implements stream.Config.Uploaded.
func (o *observer) uploaded(began host.Time, c stream.Commit) {
	op := o.observe(&o.counters.UploadLatency, began, c.Size)
	if o.traces == nil {
		return
	}
	o.traces.Uploaded(c.Key, op, func(id uint64, offset int64) bool {
		byStream := func(e stream.CommitEntry, id stream.ID) int { return cmp.Compare(e.ID, id) }
		i, _ := slices.BinarySearchFunc(c.Entries, stream.ID(id), byStream)
		for ; i < len(c.Entries) && c.Entries[i].ID == stream.ID(id); i++ {
			if c.Entries[i].Start <= offset && offset < c.Entries[i].End {
				return true
			}
		}
		return false
	})
}

// observedStore reports the reads of a store to an observer.
type observedStore struct {
	objectstore.Store
	observer *observer
}

// GetRange implements objectstore.Store.
func (s observedStore) GetRange(sc *host.Scope, key string, off int64, dst []byte) error {
	began := s.observer.clock.Now()
	return s.observe(began, key, off, int64(len(dst)), s.Store.GetRange(sc, key, off, dst))
}

// StreamRange implements objectstore.RangeStreamer.
func (s observedStore) StreamRange(sc *host.Scope, key string, off, n int64, read func(io.Reader) error) error {
	began := s.observer.clock.Now()
	return s.observe(began, key, off, n, objectstore.StreamRange(sc, s.Store, key, off, n, read))
}

// DeleteBatch implements objectstore.BatchDeleter.
func (s observedStore) DeleteBatch(sc *host.Scope, keys []string) ([]bool, error) {
	return objectstore.DeleteBatch(sc, s.Store, keys)
}

// observe reports a read that ended with err, and returns err.
func (s observedStore) observe(began host.Time, key string, off, n int64, err error) error {
	o := s.observer
	op := o.observe(&o.counters.StoreReadLatency, began, n)
	if o.traces != nil && err == nil {
		o.traces.StoreRead(tracing.Position{Key: key, Offset: off}, op)
	}
	return err
}
