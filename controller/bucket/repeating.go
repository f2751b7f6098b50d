package bucket

import (
	"io"
	"time"

	"github.com/weirmq/weir/internal/backoff"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/objectstore"
)

// repeating returns b for a node that is stopping. Its steps time out sooner than one attempt of the store does, so a
// single lost request would otherwise fail them.
func (b Bucket) repeating() Bucket {
	b.Store = repeatingStore{b.Store, b.Host}
	return b
}

// firstAttempt returns the time that b may spend on a request of size bytes before it repeats it. A step's timeout is
// that much longer, so that a store which is merely slow still has the whole timeout for the second attempt.
func (b Bucket) firstAttempt(size int64) time.Duration {
	if _, repeats := b.Store.(repeatingStore); !repeats {
		return 0
	}
	return repeatAfter(size)
}

func repeatAfter(size int64) time.Duration { return backoff.Slow + objectstore.Sending(size) }

// repeatingStore sends a slow request a second time. The ErrExists of PutIfAbsent may stem from the first.
type repeatingStore struct {
	objectstore.Store
	clock host.Clock
}

func (s repeatingStore) send(sc *host.Scope, size int64, request func(*host.Scope) error) error {
	_, err := backoff.RepeatIfSlow(sc, s.clock, repeatAfter(size), func(sc *host.Scope) (struct{}, error) {
		return struct{}{}, request(sc)
	})
	return err
}

func (s repeatingStore) Put(sc *host.Scope, key string, body objectstore.Body) error {
	return s.send(sc, body.Size(), func(sc *host.Scope) error { return s.Store.Put(sc, key, body) })
}

func (s repeatingStore) PutIfAbsent(sc *host.Scope, key string, body objectstore.Body) error {
	return s.send(sc, body.Size(), func(sc *host.Scope) error { return s.Store.PutIfAbsent(sc, key, body) })
}

func (s repeatingStore) GetRange(sc *host.Scope, key string, off int64, dst []byte) error {
	return s.send(sc, int64(len(dst)), func(sc *host.Scope) error { return s.Store.GetRange(sc, key, off, dst) })
}

func (s repeatingStore) Delete(sc *host.Scope, key string) error {
	return s.send(sc, 0, func(sc *host.Scope) error { return s.Store.Delete(sc, key) })
}

func (s repeatingStore) Head(sc *host.Scope, key string) (objectstore.Info, error) {
	return backoff.RepeatIfSlow(sc, s.clock, backoff.Slow, func(sc *host.Scope) (objectstore.Info, error) {
		return s.Store.Head(sc, key)
	})
}

func (s repeatingStore) List(sc *host.Scope, q objectstore.Query) (objectstore.Page, error) {
	return backoff.RepeatIfSlow(sc, s.clock, backoff.Slow, func(sc *host.Scope) (objectstore.Page, error) {
		return s.Store.List(sc, q)
	})
}

// StreamRange implements objectstore.RangeStreamer.
func (s repeatingStore) StreamRange(sc *host.Scope, key string, off, n int64, read func(io.Reader) error) error {
	return s.send(sc, n, func(sc *host.Scope) error { return objectstore.StreamRange(sc, s.Store, key, off, n, read) })
}

// DeleteBatch implements objectstore.BatchDeleter.
func (s repeatingStore) DeleteBatch(sc *host.Scope, keys []string) ([]bool, error) {
	return backoff.RepeatIfSlow(sc, s.clock, backoff.Slow, func(sc *host.Scope) ([]bool, error) {
		return objectstore.DeleteBatch(sc, s.Store, keys)
	})
}
