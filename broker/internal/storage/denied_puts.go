package storage

import (
	"errors"
	"io"

	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/objectstore"
)

// deniedPuts makes an object WAL retry a denied PUT for as long as any other. An outage of the identity service denies
// every broker, and the WAL's failure would end them all.
type deniedPuts struct{ objectstore.Store }

// PutIfAbsent implements objectstore.Store.
func (s deniedPuts) PutIfAbsent(sc *host.Scope, key string, body objectstore.Body) error {
	err := s.Store.PutIfAbsent(sc, key, body)
	if errors.Is(err, objectstore.ErrDenied) {
		return errors.New(err.Error()) // deliberately not wrapped, so that it no longer matches ErrDenied
	}
	return err
}

// StreamRange implements objectstore.RangeStreamer.
func (s deniedPuts) StreamRange(sc *host.Scope, key string, off, n int64, read func(io.Reader) error) error {
	return objectstore.StreamRange(sc, s.Store, key, off, n, read)
}

// DeleteBatch implements objectstore.BatchDeleter.
func (s deniedPuts) DeleteBatch(sc *host.Scope, keys []string) ([]bool, error) {
	return objectstore.DeleteBatch(sc, s.Store, keys)
}
