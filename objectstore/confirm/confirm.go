package confirm

import (
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"log/slog"

	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/observe/failing"
	"github.com/weirmq/weir/internal/probe"
	"github.com/weirmq/weir/objectstore"
)

const (
	// A response can be corrupted in transit, so an object counts as altered only if sameReads reads return the same wrong
	// bytes. After maxReads reads that disagree, the outcome is unknown.
	sameReads = 3
	maxReads  = 8

	bufferBytes = 256 << 10
)

// ErrAltered is wrapped by the error about an object that the store has accepted, but does not hold as it was sent.
var ErrAltered = errors.New("the store reported success, but does not hold the bytes that were sent")

// Put creates an object as objectstore.PutOnce does, and then reads it back.
//
// After ErrAltered the caller must never use the key again: Put has asked the store to delete the object, and that
// request could land after another PUT.
func Put(sc *host.Scope, log *slog.Logger, store objectstore.Store, key string, body objectstore.Body) error {
	return put(sc, store, key, body, func(sent *sentBody) error { return checkBody(sc, log, store, key, sent) })
}

// Upload is Put for the records of a WAL. If the store has verified their checksum, it asks only for the object's size.
// It reads from reads, which is the same store as another class of traffic may see it.
func Upload(sc *host.Scope, log *slog.Logger, store, reads objectstore.Store, key string, body objectstore.Body) error {
	return put(sc, store, key, body, func(sent *sentBody) error { return checkUpload(sc, log, reads, key, sent) })
}

// Replace is Upload for a copy whose key is given. It overwrites what the key holds, and deletes nothing after
// ErrAltered, so the caller may try the same key again.
func Replace(sc *host.Scope, log *slog.Logger, store objectstore.Store, key string, body objectstore.Body) error {
	sent := &sentBody{Body: body}
	err := store.Put(sc, key, sent)
	if err != nil || sent.synced.Load() {
		return err
	}
	return checkUpload(sc, log, store, key, sent)
}

func checkUpload(sc *host.Scope, log *slog.Logger, store objectstore.Store, key string, sent *sentBody) error {
	if sent.verified.Load() {
		info, err := store.Head(sc, key)
		if err == nil && info.Size == sent.Size() {
			return nil
		}
		if err != nil && !errors.Is(err, objectstore.ErrNotFound) {
			return fmt.Errorf("ask for the size of %s: %w", key, err)
		}
	}
	return checkBody(sc, log, store, key, sent)
}

func put(
	sc *host.Scope, store objectstore.Store, key string, body objectstore.Body, confirm func(*sentBody) error,
) error {
	sent := &sentBody{Body: body}
	attempt := &putAttempt{Store: store}
	// If the key existed, PutOnce has compared every byte already.
	if err := objectstore.PutOnce(sc, attempt, key, sent); err != nil || attempt.existed || sent.synced.Load() {
		return err
	}
	err := confirm(sent)
	if errors.Is(err, ErrAltered) {
		_ = store.Delete(sc, key) // the sweep removes what is left
	}
	return err
}

// putAttempt notes whether a PUT has found its key taken.
type putAttempt struct {
	objectstore.Store
	existed bool
}

func (a *putAttempt) PutIfAbsent(sc *host.Scope, key string, body objectstore.Body) error {
	err := a.Store.PutIfAbsent(sc, key, body)
	a.existed = errors.Is(err, objectstore.ErrExists)
	return err
}

// StreamRange implements objectstore.RangeStreamer.
func (a *putAttempt) StreamRange(sc *host.Scope, key string, off, n int64, read func(io.Reader) error) error {
	return objectstore.StreamRange(sc, a.Store, key, off, n, read)
}

// DeleteBatch implements objectstore.BatchDeleter.
func (a *putAttempt) DeleteBatch(sc *host.Scope, keys []string) ([]bool, error) {
	return objectstore.DeleteBatch(sc, a.Store, keys)
}

func checkBody(sc *host.Scope, log *slog.Logger, store objectstore.Store, key string, sent *sentBody) error {
	want, err := sent.digest(sc)
	if err != nil {
		return err
	}
	return check(sc, log, store, key, want)
}

// Bytes reads the object at key back, and returns nil if it has exactly the given content.
func Bytes(sc *host.Scope, log *slog.Logger, store objectstore.Store, key string, content []byte) error {
	return check(sc, log, store, key, digest{size: int64(len(content)), crc: crc32.ChecksumIEEE(content)})
}

// Altered reports an altered object in the log and in the node's health, and returns the error for it.
func Altered(log *slog.Logger, store objectstore.Store, key, finding string) error {
	probe.Hit(probe.StoreAltered)
	err := fmt.Errorf("confirm %s in %s: %w: %s; weir keeps the source and writes it again; test the store with "+
		"weir check", key, store.Name(), ErrAltered, finding)
	failing.StoreConfirmation.Alarm(log, err)
	return err
}

func check(sc *host.Scope, log *slog.Logger, store objectstore.Store, key string, want digest) error {
	seen := map[digest]int{}
	for range maxReads {
		got, err := readBack(sc, store, key, want.size)
		switch {
		case errors.Is(err, objectstore.ErrNotFound):
			return Altered(log, store, key, "the object does not exist")
		case errors.Is(err, objectstore.ErrRange):
			return Altered(log, store, key, fmt.Sprintf("the object has fewer than its %d bytes", want.size))
		case err != nil:
			return fmt.Errorf("read %s back: %w", key, err)
		case got == want:
			return nil
		case got.size != want.size:
			return Altered(log, store, key, fmt.Sprintf("the object has %d bytes instead of %d", got.size, want.size))
		}
		seen[got]++
		if seen[got] == sameReads {
			return Altered(log, store, key, "the object has the right size, but other content")
		}
	}
	return fmt.Errorf("read %s back from %s: each read returns different bytes", key, store.Name())
}

// objectSizeOf returns the size of the whole object if the response that r reads has told it, and otherwise -1.
func objectSizeOf(r io.Reader) int64 {
	switch r := r.(type) {
	case interface{ ObjectSize() int64 }:
		return r.ObjectSize()
	case interface{ Unwrap() io.Reader }:
		return objectSizeOf(r.Unwrap())
	}
	return -1
}

// readBack returns the size of the object at key, with the checksum of its first size bytes.
func readBack(sc *host.Scope, store objectstore.Store, key string, size int64) (digest, error) {
	var done digest
	objectSize := int64(-1)
	buffer := make([]byte, min(size, bufferBytes))
	for done.size < size {
		from := done
		err := objectstore.StreamRange(sc, store, key, from.size, size-from.size, func(r io.Reader) error {
			objectSize = objectSizeOf(r)
			attempt := from
			err := attempt.readFrom(r, buffer, size)
			if attempt.size > done.size {
				done = attempt
			}
			return err
		})
		// A request that has made progress is continued. On a slow link, a large object outlasts every request's deadline.
		if err != nil && (done.size == from.size || done.size == size || objectstore.Definite(err)) {
			return digest{}, err
		}
	}
	if objectSize < 0 {
		info, err := store.Head(sc, key)
		if err != nil {
			return digest{}, err
		}
		objectSize = info.Size
	}
	return digest{size: objectSize, crc: done.crc}, nil
}
