package bandwidth

import (
	"io"

	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/objectstore"
)

// Store returns store with its PUTs and GETs charged to class c.
func (l *Limiter) Store(store objectstore.Store, c Class) objectstore.Store {
	return l.SplitStore(store, c, c)
}

// SplitStore returns store with its PUTs charged to one class and its GETs to another. A PUT is paced while its body
// is read. A GET waits for all its bytes before it is sent.
func (l *Limiter) SplitStore(store objectstore.Store, puts, gets Class) objectstore.Store {
	return &limitedStore{store, l, puts, gets}
}

type limitedStore struct {
	objectstore.Store
	limiter    *Limiter
	puts, gets Class
}

func (s *limitedStore) Put(sc *host.Scope, key string, body objectstore.Body) error {
	return s.Store.Put(sc, key, pacedBody{body, s})
}

func (s *limitedStore) PutIfAbsent(sc *host.Scope, key string, body objectstore.Body) error {
	return s.Store.PutIfAbsent(sc, key, pacedBody{body, s})
}

func (s *limitedStore) GetRange(sc *host.Scope, key string, off int64, dst []byte) error {
	if err := s.limiter.Wait(sc, s.gets, int64(len(dst))); err != nil {
		return err
	}
	return s.Store.GetRange(sc, key, off, dst)
}

func (s *limitedStore) StreamRange(sc *host.Scope, key string, off, n int64, read func(io.Reader) error) error {
	if err := s.limiter.Wait(sc, s.gets, n); err != nil {
		return err
	}
	return objectstore.StreamRange(sc, s.Store, key, off, n, read)
}

func (s *limitedStore) DeleteBatch(sc *host.Scope, keys []string) ([]bool, error) {
	return objectstore.DeleteBatch(sc, s.Store, keys)
}

type pacedBody struct {
	objectstore.Body
	store *limitedStore
}

func (b pacedBody) Unwrap() objectstore.Body { return b.Body }

// Unpaced returns the body for a pass that sends nothing, such as computing a checksum.
func (b pacedBody) Unpaced() objectstore.Body { return b.Body }

func (b pacedBody) Open(sc *host.Scope) io.Reader {
	return &pacedReader{r: b.Body.Open(sc), sc: sc, store: b.store, unpaid: b.Size()}
}

// pacedReader takes bandwidth from the Limiter at least a whole slice at a time. With one small grant per Read, lower
// classes would take a slice between any two reads.
type pacedReader struct {
	r      io.Reader
	sc     *host.Scope
	store  *limitedStore
	unpaid int64 // bytes of the body that have not been granted yet
	credit int64 // bytes granted and not read yet
}

func (r *pacedReader) Read(p []byte) (int, error) {
	if short := int64(len(p)) - r.credit; short > 0 {
		n := min(max(short, r.store.limiter.slice), r.unpaid)
		if err := r.store.limiter.Wait(r.sc, r.store.puts, n); err != nil {
			return 0, err
		}
		r.unpaid, r.credit = r.unpaid-n, r.credit+n
	}
	n, err := r.r.Read(p)
	r.credit -= int64(n)
	return n, err
}
