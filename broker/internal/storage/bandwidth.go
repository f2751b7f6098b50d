package storage

import (
	"github.com/weirmq/weir/internal/bandwidth"
	"github.com/weirmq/weir/objectstore"
)

// traffic is the node's bandwidth limiter and the object store as each of its users sees it.
type traffic struct {
	limiter    *bandwidth.Limiter
	wal        objectstore.Store // object WALs, which are read back only to be uploaded or recovered
	streams    objectstore.Store // uploads and cold reads
	background objectstore.Store
}

func newTraffic(l *bandwidth.Limiter, store objectstore.Store, o *observer) traffic {
	return traffic{
		limiter:    l,
		wal:        l.SplitStore(store, bandwidth.Tail, bandwidth.Upload),
		streams:    l.SplitStore(observedStore{store, o}, bandwidth.Upload, bandwidth.CatchUp),
		background: l.Store(store, bandwidth.Background),
	}
}

// Bandwidth returns the node's bandwidth limiter.
func (own *Storage) Bandwidth() *bandwidth.Limiter { return own.traffic.limiter }
