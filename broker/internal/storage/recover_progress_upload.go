package storage

import (
	"errors"
	"io"
	"sync/atomic"

	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/objectstore"
)

// uploadProgress reports a recovery's uploads. A PUT makes progress when it succeeds, and while it gets further than
// any has since the last success. So a large object on a slow link is no stall, but one that the store keeps refusing
// after it has taken the body is.
type uploadProgress struct {
	objectstore.Store
	progress *progress
	furthest atomic.Int64           // in bytes of a body
	found    atomic.Pointer[string] // the last key that existed already
}

// PutIfAbsent implements objectstore.Store.
func (u *uploadProgress) PutIfAbsent(sc *host.Scope, key string, body objectstore.Body) error {
	u.progress.uploading.Store(true)
	err := u.Store.PutIfAbsent(sc, key, &countedBody{Body: body, uploads: u})
	if err == nil || errors.Is(err, objectstore.ErrExists) && u.firstFound(key) {
		u.furthest.Store(0)
		u.progress.restart()
	}
	return err
}

// firstFound reports whether it is news that an earlier attempt has stored key. If the comparison of its bytes keeps
// failing, that is a stall.
func (u *uploadProgress) firstFound(key string) bool {
	last := u.found.Swap(&key)
	return last == nil || *last != key
}

// StreamRange implements objectstore.RangeStreamer.
func (u *uploadProgress) StreamRange(sc *host.Scope, key string, off, n int64, read func(io.Reader) error) error {
	return objectstore.StreamRange(sc, u.Store, key, off, n, read)
}

// DeleteBatch implements objectstore.BatchDeleter.
func (u *uploadProgress) DeleteBatch(sc *host.Scope, keys []string) ([]bool, error) {
	return objectstore.DeleteBatch(sc, u.Store, keys)
}

// countedBody tells how far each of its readers has got.
type countedBody struct {
	objectstore.Body
	uploads *uploadProgress
	// A store may read the whole body for its checksum before it sends it, so the readers after that start further on.
	start atomic.Int64
}

// Unwrap lets a store see the kind of the body.
func (b *countedBody) Unwrap() objectstore.Body { return b.Body }

// Open implements objectstore.Body.
func (b *countedBody) Open(sc *host.Scope) io.Reader {
	return &countedReader{r: b.Body.Open(sc), body: b, position: b.start.Load()}
}

type countedReader struct {
	r        io.Reader
	body     *countedBody
	position int64
}

func (c *countedReader) Read(p []byte) (int, error) {
	n, err := c.r.Read(p)
	c.position += int64(n)
	if c.position == c.body.Size() {
		c.body.start.Store(c.position)
	}
	if uploads := c.body.uploads; c.position > uploads.furthest.Load() {
		uploads.furthest.Store(c.position) // if a parallel PUT overwrites this, a few bytes count twice
		uploads.progress.restart()
	}
	return n, err
}

// confirmProgress reports the reads that confirm a recovery's uploads. On a slow link one takes as long as its PUT.
type confirmProgress struct {
	objectstore.Store
	progress *progress
}

// StreamRange implements objectstore.RangeStreamer.
func (s confirmProgress) StreamRange(sc *host.Scope, key string, off, n int64, read func(io.Reader) error) error {
	var furthest int64 // a retry makes progress only beyond it
	return objectstore.StreamRange(sc, s.Store, key, off, n, func(r io.Reader) error {
		return read(&confirmReader{r: r, progress: s.progress, furthest: &furthest})
	})
}

// DeleteBatch implements objectstore.BatchDeleter.
func (s confirmProgress) DeleteBatch(sc *host.Scope, keys []string) ([]bool, error) {
	return objectstore.DeleteBatch(sc, s.Store, keys)
}

type confirmReader struct {
	r        io.Reader
	progress *progress
	position int64
	furthest *int64
}

func (c *confirmReader) Read(p []byte) (int, error) {
	n, err := c.r.Read(p)
	c.position += int64(n)
	if c.position > *c.furthest {
		*c.furthest = c.position
		c.progress.restart()
	}
	return n, err
}

// Unwrap lets the confirmation see what the response says about the object.
func (c *confirmReader) Unwrap() io.Reader { return c.r }
