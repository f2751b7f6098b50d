package storage

import (
	"github.com/weirmq/weir/broker/internal/stats"
	"github.com/weirmq/weir/host"
	"github.com/weirmq/weir/objectstore"
	"github.com/weirmq/weir/stream"
)

// observer measures WAL commits, uploads and store reads.
type observer struct {
	clock    host.Clock
	counters *stats.Counters
}

// walCommitted implements wal.Config.Committed.
func (o *observer) walCommitted(began host.Time, _ int) {
	o.counters.WALCommitLatency.Observe(o.clock.Now().Sub(began))
}

// uploaded implements stream.Config.Uploaded.
func (o *observer) uploaded(began host.Time, _ stream.Commit) {
	o.counters.UploadLatency.Observe(o.clock.Now().Sub(began))
}

// observedStore reports the reads of a store to an observer.
type observedStore struct {
	objectstore.Store
	observer *observer
}

// GetRange implements objectstore.Store.
func (s observedStore) GetRange(sc *host.Scope, key string, off int64, dst []byte) error {
	o := s.observer
	began := o.clock.Now()
	err := s.Store.GetRange(sc, key, off, dst)
	o.counters.StoreReadLatency.Observe(o.clock.Now().Sub(began))
	return err
}
