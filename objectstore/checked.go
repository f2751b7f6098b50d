package objectstore

import (
	"errors"
	"fmt"

	"github.com/weirmq/weir/internal/host"
)

// ErrUnconditional is wrapped by the error of Probe, or of PutIfAbsent, on a store that ignores or rejects
// conditional writes. It is terminal.
var ErrUnconditional error = &terminalError{"conditional writes are not supported"}

// WithCheckedWrites emulates PutIfAbsent with Head and Put for a store without conditional writes. It protects
// existing objects, but two concurrent writers of one key can both succeed, so it cannot fence an object WAL.
func WithCheckedWrites(store Store) Store { return checkedWrites{store} }

type checkedWrites struct{ Store }

func (s checkedWrites) PutIfAbsent(sc *host.Scope, key string, body Body) error {
	switch _, err := s.Head(sc, key); {
	case err == nil:
		return fmt.Errorf("put %s in %s: %w", key, s.Name(), ErrExists)
	case !errors.Is(err, ErrNotFound):
		return err
	}
	return s.Put(sc, key, body)
}

func (s checkedWrites) DeleteBatch(sc *host.Scope, keys []string) ([]bool, error) {
	return DeleteBatch(sc, s.Store, keys)
}
