package thanosstore

import (
	"context"
	"errors"
	"fmt"
	"hash"
	"io"
	"slices"

	"github.com/thanos-io/objstore"

	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/objectstore"
	"github.com/weirmq/weir/objectstore/confirm"
	"github.com/weirmq/weir/objectstore/storehttp"
)

// pageSize is the most keys requested in one list call.
const pageSize = 1000

// thanosBucket is the part of objstore.Bucket that weir uses.
type thanosBucket interface {
	io.Closer
	Upload(ctx context.Context, key string, r io.Reader, opts ...objstore.ObjectUploadOption) error
	GetRange(ctx context.Context, key string, off, length int64) (io.ReadCloser, error)
	Attributes(ctx context.Context, key string) (objstore.ObjectAttributes, error)
	Delete(ctx context.Context, key string) error
	IsObjNotFoundErr(err error) bool
	IsConditionNotMetErr(err error) bool
}

// provider is a Thanos bucket plus the operations that its interface lacks.
type provider interface {
	thanosBucket
	// list sends one request. The page may begin before the first key greater than q.After.
	list(ctx context.Context, q objectstore.Query) (objectstore.Page, error)
	// response extracts the service's response from an SDK error; it is zero if there was none.
	response(err error) response
	// warning implements Store.Warning.
	warning(ctx context.Context) string
	redundancy(ctx context.Context) (name string, survivesZone bool, err error)
}

// Store keeps objects in a Thanos bucket.
type Store struct {
	bucket      provider
	name        string
	transport   *storehttp.Pool
	newChecksum func() hash.Hash // uploads read the body twice, first for its checksum
	role        *ramRole         // nil unless requests need its credentials
}

// uploadBody is the reader that a provider's Upload receives.
type uploadBody struct {
	*storehttp.Body
	checksum []byte
}

// Name implements objectstore.Store.
func (s *Store) Name() string { return s.name }

// Close releases the client and its idle connections.
func (s *Store) Close() error {
	s.transport.CloseIdleConnections()
	return s.bucket.Close()
}

// Warning describes a setting of the bucket that is costly or obsolete, and how to change it. It returns "" if there is
// none, or if the credentials may not read the settings. It sends at most one request.
func (s *Store) Warning(ctx context.Context) string {
	warning, _ := guarded(func() (string, error) { return s.bucket.warning(withoutAzureRetries(ctx)), nil })
	return warning
}

// softDeleteWarning takes the number of days and the command that disables soft delete.
const softDeleteWarning = "soft delete keeps and bills every object that weir deletes for %d more days; " +
	"unless you want that, run: %s"

// call runs one operation and classifies its error.
func (s *Store) call(sc *host.Scope, op objectstore.Op, key string, do func(context.Context) error) error {
	if op != objectstore.OpList {
		if err := objectstore.CheckKey(key); err != nil {
			return err
		}
	}
	err := sc.Err()
	if err == nil {
		ctx, cancel := context.WithCancel(withoutAzureRetries(storehttp.Context(sc)))
		defer cancel() // aborts an unfinished upload
		if s.role != nil {
			err = s.role.await(ctx)
		}
		if err == nil {
			err = do(ctx)
		}
		if err == nil {
			return nil
		}
		if end := sc.Err(); end != nil {
			err = fmt.Errorf("%w: %w", end, err)
		} else {
			err = classify(s.bucket, op, err)
		}
	}
	return fmt.Errorf("%s %s in %s: %w", op, key, s.name, redacted{err})
}

// Put implements objectstore.Store.
func (s *Store) Put(sc *host.Scope, key string, body objectstore.Body) error {
	return s.put(sc, objectstore.OpPut, key, body)
}

// PutIfAbsent implements objectstore.Store.
func (s *Store) PutIfAbsent(sc *host.Scope, key string, body objectstore.Body) error {
	return s.put(sc, objectstore.OpPutIfAbsent, key, body, objstore.WithIfNotExists())
}

func (s *Store) put(
	sc *host.Scope, op objectstore.Op, key string, body objectstore.Body, opts ...objstore.ObjectUploadOption,
) error {
	return s.call(sc, op, key, func(ctx context.Context) error {
		sum := s.newChecksum()
		if err := storehttp.Checksum(sc, body, sum); err != nil {
			return err
		}
		r, err := storehttp.OpenBody(sc, body)
		if err != nil {
			return err
		}
		opts = append(opts, objstore.WithContentType("application/octet-stream"))
		if err := r.Stop(s.bucket.Upload(ctx, key, uploadBody{r, sum.Sum(nil)}, opts...)); err != nil {
			return err
		}
		confirm.Verified(body) // each of the services verifies the request's checksum
		return nil
	})
}

// GetRange implements objectstore.Store. A suffix read costs an extra request for the object's size.
func (s *Store) GetRange(sc *host.Scope, key string, off int64, dst []byte) error {
	return s.StreamRange(sc, key, off, int64(len(dst)), objectstore.Fill(dst))
}

// StreamRange implements objectstore.RangeStreamer.
func (s *Store) StreamRange(sc *host.Scope, key string, off, n int64, read func(io.Reader) error) error {
	return s.call(sc, objectstore.OpGet, key, func(ctx context.Context) (err error) {
		if off < 0 || n == 0 {
			if off, err = s.span(ctx, key, off, int(n)); err != nil || n == 0 {
				return err
			}
		}
		r, err := guarded(func() (io.ReadCloser, error) { return s.bucket.GetRange(ctx, key, off, n) })
		if err != nil {
			return err
		}
		defer func() { _ = r.Close() }() // the result is decided by then
		if err := read(io.LimitReader(r, n)); err != nil {
			// Only the object's size tells a short object from a broken connection.
			if _, spanErr := s.span(ctx, key, off, int(n)); errors.Is(spanErr, objectstore.ErrRange) {
				return spanErr
			}
			return fmt.Errorf("read the response: %w", err)
		}
		if extra, _ := r.Read(make([]byte, 1)); extra > 0 {
			return errRangeIgnored
		}
		return nil
	})
}

// span resolves a range against the object's size.
func (s *Store) span(ctx context.Context, key string, off int64, n int) (int64, error) {
	size, err := s.size(ctx, key)
	if err != nil {
		return 0, err
	}
	return objectstore.Span(off, n, size)
}

func (s *Store) size(ctx context.Context, key string) (int64, error) {
	attrs, err := guarded(func() (objstore.ObjectAttributes, error) { return s.bucket.Attributes(ctx, key) })
	if err == nil && attrs.Size < 0 {
		return 0, fmt.Errorf("the response gives the object's size as %d", attrs.Size)
	}
	return attrs.Size, err
}

// Head implements objectstore.Store.
func (s *Store) Head(sc *host.Scope, key string) (info objectstore.Info, err error) {
	err = s.call(sc, objectstore.OpHead, key, func(ctx context.Context) error {
		size, err := s.size(ctx, key)
		info = objectstore.Info{Key: key, Size: size}
		return err
	})
	return info, err
}

// List implements objectstore.Store.
func (s *Store) List(sc *host.Scope, q objectstore.Query) (page objectstore.Page, err error) {
	err = q.Check()
	if err != nil {
		return page, err
	}
	q.Limit = min(q.Limit, pageSize)
	err = s.call(sc, objectstore.OpList, q.Prefix, func(ctx context.Context) error {
		page, err = guarded(func() (objectstore.Page, error) { return s.bucket.list(ctx, q) })
		return err
	})
	if err != nil {
		return objectstore.Page{}, err
	}
	page.Objects = slices.DeleteFunc(page.Objects, func(info objectstore.Info) bool {
		return objectstore.CheckKey(info.Key) != nil // another program's object
	})
	// Only leading keys are dropped, so that the caller sees a page that is out of order.
	for len(page.Objects) > 0 && page.Objects[0].Key <= q.After {
		page.Objects = page.Objects[1:]
	}
	return page, nil
}

// Delete implements objectstore.Store.
func (s *Store) Delete(sc *host.Scope, key string) error {
	err := s.call(sc, objectstore.OpDelete, key, func(ctx context.Context) error { return s.bucket.Delete(ctx, key) })
	if errors.Is(err, objectstore.ErrNotFound) {
		return nil
	}
	return err
}
