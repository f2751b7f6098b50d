package tunnel

import (
	"io"

	"github.com/weirmq/weir/broker/internal/stats"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/objectstore"
)

// countedStore counts the requests to the store. The hedging store wraps it, so hedges are counted too.
type countedStore struct {
	objectstore.Store
	counters *stats.RoutingCounters
}

func (s countedStore) PutIfAbsent(sc *host.Scope, key string, body objectstore.Body) error {
	s.counters.Puts.Add(1)
	return s.Store.PutIfAbsent(sc, key, body)
}

func (s countedStore) GetRange(sc *host.Scope, key string, offset int64, dst []byte) error {
	s.counters.Gets.Add(1)
	return s.Store.GetRange(sc, key, offset, dst)
}

// StreamRange implements objectstore.RangeStreamer.
func (s countedStore) StreamRange(sc *host.Scope, key string, off, n int64, read func(io.Reader) error) error {
	s.counters.Gets.Add(1)
	return objectstore.StreamRange(sc, s.Store, key, off, n, read)
}

// DeleteBatch implements objectstore.BatchDeleter.
func (s countedStore) DeleteBatch(sc *host.Scope, keys []string) ([]bool, error) {
	return objectstore.DeleteBatch(sc, s.Store, keys)
}
