package objectstore

import (
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/weirmq/weir/internal/host"
)

const (
	deleteBatchSize   = 1000 // the limit of S3's DeleteObjects
	deleteConcurrency = 16
	// The pause before a batch is sent again is what the store asks for, within these bounds.
	batchPauseMin, batchPauseMax = 200 * time.Millisecond, 5 * time.Second
)

// BatchDeleter is a Store that deletes many keys in one request. A wrapper forwards it with [DeleteBatch].
type BatchDeleter interface {
	// DeleteBatch makes one attempt to delete at most 1000 keys and reports for each whether the store confirmed
	// that it is gone. With an error no key is confirmed; errors.ErrUnsupported means that no request was sent.
	DeleteBatch(sc *host.Scope, keys []string) (deleted []bool, err error)
}

// DeleteBatch calls store's DeleteBatch, or returns errors.ErrUnsupported if it has none.
func DeleteBatch(sc *host.Scope, store Store, keys []string) ([]bool, error) {
	if b, ok := store.(BatchDeleter); ok {
		return b.DeleteBatch(sc, keys)
	}
	return nil, errors.ErrUnsupported
}

// DeleteAll deletes keys and returns one error per key: nil if the key is gone. It sends batches to a [BatchDeleter]
// and deletes the remaining keys individually, up to 16 at a time. A store that is down gets only a few requests;
// the error of a skipped key wraps the failure before it.
func DeleteAll(sc *host.Scope, h host.Host, store Store, keys []string) []error {
	deleted := make([]bool, len(keys))
	for from := 0; from < len(keys); from += deleteBatchSize {
		confirmed, err := deleteBatchAgain(sc, h, store, keys[from:min(from+deleteBatchSize, len(keys))])
		if err != nil {
			break // individual deletes retry, and report the cause for each key
		}
		copy(deleted[from:], confirmed)
	}
	var pending []int
	for i := range keys {
		if !deleted[i] {
			pending = append(pending, i)
		}
	}
	return deleteEach(sc, h, store, keys, pending)
}

// deleteBatchAgain is DeleteBatch with a second attempt after a quick, transient failure. A store that throttles one
// batch would otherwise get a thousand single requests for each that remains.
func deleteBatchAgain(sc *host.Scope, h host.Host, store Store, keys []string) ([]bool, error) {
	deleted, err := DeleteBatch(sc, store, keys)
	if err == nil || Definite(err) || errors.Is(err, errors.ErrUnsupported) || errors.Is(err, host.ErrTimeout) ||
		len(keys) <= deleteConcurrency { // those are one wave of single requests
		return deleted, err
	}
	err = h.Sleep(sc, min(max(wished(err), batchPauseMin), batchPauseMax))
	if err != nil {
		return nil, err
	}
	return DeleteBatch(sc, store, keys)
}

// deleteEach deletes the keys at the pending indexes in concurrent waves. A wave that fails entirely may mean an
// outage or a run of locked objects, so deleteEach skips a growing, random number of keys and tries a single one.
// Repeated calls therefore reach the keys behind locked objects.
func deleteEach(sc *host.Scope, h host.Host, store Store, keys []string, pending []int) []error {
	errs := make([]error, len(keys))
	for width, failedWaves := 1, 0; len(pending) > 0; {
		wave := pending[:min(width, len(pending))]
		pending = pending[len(wave):]
		g := host.NewGroup(h, sc)
		for _, i := range wave {
			errs[i] = host.ErrKilled // stays if the task never finishes
			g.Go("objectstore.delete", func(sc *host.Scope) error {
				errs[i] = store.Delete(sc, keys[i])
				return nil
			})
		}
		_ = g.Wait() // the tasks report through errs
		if slices.ContainsFunc(wave, func(i int) bool { return errs[i] == nil }) {
			width, failedWaves = deleteConcurrency, 0
			continue
		}
		width, failedWaves = 1, min(failedWaves+1, 10)
		var random [4]byte
		h.Secret(random[:])
		// Skip fewer than 8^failedWaves keys. The cap of 10 failed waves keeps that bound within 32 bits.
		skip := min(len(pending), int(binary.LittleEndian.Uint32(random[:])%(1<<(3*failedWaves))))
		skipped := fmt.Errorf("delete skipped after an earlier failure: %w", errs[wave[0]])
		for _, i := range pending[:skip] {
			errs[i] = skipped
		}
		pending = pending[skip:]
	}
	return errs
}

// DeleteBatch implements BatchDeleter within the time limit of one attempt.
func (s *retrying) DeleteBatch(sc *host.Scope, keys []string) (deleted []bool, err error) {
	err = s.attempt(sc, s.h.Now(), func(sc *host.Scope) error {
		deleted, err = DeleteBatch(sc, s.store, keys)
		return err
	})
	return deleted, err
}

// DeleteBatch implements BatchDeleter. A batch counts as one delete call.
func (m *Metered) DeleteBatch(sc *host.Scope, keys []string) ([]bool, error) {
	start := m.clock.Now()
	deleted, err := DeleteBatch(sc, m.store, keys)
	if errors.Is(err, errors.ErrUnsupported) {
		return nil, err
	}
	return deleted, m.count(OpDelete, start, 0, err)
}

// DeleteBatch implements BatchDeleter.
func (s *prefixed) DeleteBatch(sc *host.Scope, keys []string) ([]bool, error) {
	full := make([]string, len(keys))
	for i, key := range keys {
		if err := CheckKey(key); err != nil {
			return nil, err
		}
		full[i] = s.prefix + key
	}
	return DeleteBatch(sc, s.store, full)
}
