package hedge

import (
	"errors"
	"fmt"
	"io"
	"sync/atomic"

	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/objectstore"
)

// Store hedges the PutIfAbsent and GetRange calls to another store. Put is not hedged, because a late loser could
// replace a newer object.
type Store struct {
	objectstore.Store
	h          host.Host
	policy     policy
	hedgedPuts atomic.Uint64
}

// New returns store with hedging. store may have retries.
func New(h host.Host, store objectstore.Store) *Store {
	s := &Store{Store: store, h: h}
	s.policy.mu.Init(h)
	return s
}

// HedgedPuts returns how many extra PUTs were sent for calls that have returned.
func (s *Store) HedgedPuts() uint64 { return s.hedgedPuts.Load() }

// DeleteBatch implements objectstore.BatchDeleter.
func (s *Store) DeleteBatch(sc *host.Scope, keys []string) ([]bool, error) {
	return objectstore.DeleteBatch(sc, s.Store, keys)
}

// StreamRange implements objectstore.RangeStreamer. It is not hedged, because only one attempt at a time can feed read.
func (s *Store) StreamRange(sc *host.Scope, key string, off, n int64, read func(io.Reader) error) error {
	return objectstore.StreamRange(sc, s.Store, key, off, n, read)
}

// PutIfAbsent implements objectstore.Store.
func (s *Store) PutIfAbsent(sc *host.Scope, key string, body objectstore.Body) error {
	if sc == nil { // nothing could cancel a loser
		return s.Store.PutIfAbsent(sc, key, body)
	}
	lent := &lentBody{Body: body}
	lent.mu.Init(s.h)
	r := &race{h: s.h, policy: &s.policy, latencies: &s.policy.puts, size: body.Size()}
	r.send = func(sc *host.Scope) ([]byte, error) { return nil, s.Store.PutIfAbsent(sc, key, lent) }
	_, err := r.run(sc)
	lent.revoke()
	s.hedgedPuts.Add(r.hedges)
	if r.hedges > 0 && errors.Is(err, objectstore.ErrExists) {
		return fmt.Errorf("%w: %w", err, objectstore.ErrExistsUnknown)
	}
	return err
}

// GetRange implements objectstore.Store.
func (s *Store) GetRange(sc *host.Scope, key string, off int64, dst []byte) error {
	if sc == nil {
		return s.Store.GetRange(sc, key, off, dst)
	}
	data, err := s.ReadRange(sc, key, off, len(dst), func(size int) []byte { return make([]byte, size) })
	copy(dst, data)
	return err
}

// ReadRange is GetRange without a copy: it returns the buffer of the attempt that has won. Each attempt allocates
// its own, because a loser outlives the call.
func (s *Store) ReadRange(sc *host.Scope, key string, off int64, size int, allocate func(int) []byte) ([]byte, error) {
	r := &race{h: s.h, policy: &s.policy, latencies: &s.policy.gets, size: int64(size)}
	r.send = func(sc *host.Scope) ([]byte, error) {
		buf := allocate(size)
		return buf, s.Store.GetRange(sc, key, off, buf)
	}
	return r.run(sc)
}

// lentBody lets attempts read the caller's body until the call returns. After that the caller may reuse the memory,
// and a loser that read it would store other bytes under the key.
type lentBody struct {
	objectstore.Body
	mu      host.Mutex // held during a read
	revoked bool
}

func (b *lentBody) Unwrap() objectstore.Body { return b.Body }

func (b *lentBody) Open(sc *host.Scope) io.Reader { return &lentReader{body: b, sc: sc} }

// revoke waits for a running read and fails later ones.
func (b *lentBody) revoke() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.revoked = true
}

type lentReader struct {
	body *lentBody
	sc   *host.Scope
	r    io.Reader // nil until the first read
}

func (r *lentReader) Read(p []byte) (int, error) {
	r.body.mu.Lock()
	defer r.body.mu.Unlock()
	if r.body.revoked {
		return 0, host.ErrCancelled
	}
	if r.r == nil {
		r.r = r.body.Body.Open(r.sc)
	}
	return r.r.Read(p)
}
