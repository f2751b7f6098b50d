package storage

import (
	"io"
	"sync/atomic"

	"github.com/weirmq/weir/host"
	"github.com/weirmq/weir/objectstore"
)

// uploadProgress reports a recovery's uploads. A PUT makes progress when it succeeds, and while it gets further than
// any has since the last success. So a large object on a slow link is no stall, but one that the store keeps refusing
// after it has taken the body is.
type uploadProgress struct {
	objectstore.Store
	progress *progress
	furthest atomic.Int64 // in bytes of a body
}

// PutIfAbsent implements objectstore.Store.
func (u *uploadProgress) PutIfAbsent(sc *host.Scope, key string, body objectstore.Body) error {
	u.progress.uploading.Store(true)
	err := u.Store.PutIfAbsent(sc, key, &countedBody{Body: body, uploads: u})
	if err == nil {
		u.furthest.Store(0)
		u.progress.restart()
	}
	return err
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
