package storage

import (
	"github.com/weirmq/weir/controller/bucket"
	"github.com/weirmq/weir/objectstore"
	"github.com/weirmq/weir/objectstore/bandwidth"
)

// traffic is the node's bandwidth limiter and the object store as each of its users sees it.
type traffic struct {
	limiter    *bandwidth.Limiter
	data       objectstore.Store // not limited
	wal        objectstore.Store // the broker's own object WAL, which is read back only to be uploaded
	streams    objectstore.Store // uploads and cold reads
	background objectstore.Store
}

func newTraffic(l *bandwidth.Limiter, store objectstore.Store, separate *bucket.WALStore, o *observer) traffic {
	walStore := store
	if separate != nil {
		walStore = separate.Store
	}
	return traffic{
		limiter:    l,
		data:       store,
		wal:        l.SplitStore(walStore, bandwidth.Tail, bandwidth.Upload),
		streams:    l.SplitStore(observedStore{store, o}, bandwidth.Upload, bandwidth.CatchUp),
		background: l.Store(store, bandwidth.Background),
	}
}

// Bandwidth returns the node's bandwidth limiter.
func (own *Storage) Bandwidth() *bandwidth.Limiter { return own.traffic.limiter }
