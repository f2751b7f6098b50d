package storehttp

import (
	"errors"
	"hash"
	"io"
	"sync"

	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/objectstore"
)

// errAborted replaces the body's own error, which an SDK could mistake for the end of the body, and then commit a
// truncated object.
var errAborted = errors.New("upload aborted")

// Body is an upload's content as an HTTP transport reads it. The transport's goroutine can outlive the call when the
// server responds early or the call is cancelled. Once Stop has returned, Body no longer reads the content, so the
// caller may reuse its memory.
type Body struct {
	size    int64
	mu      sync.Mutex // held during Read
	r       io.Reader
	stopped bool
	err     error // the read failure
}

// OpenBody opens body for one request. The caller must call Stop before it returns.
func OpenBody(sc *host.Scope, body objectstore.Body) (*Body, error) {
	b := &Body{size: body.Size(), r: objectstore.OpenBody(sc, body)}
	if b.size == 0 { // transports never read an empty body, so check its size here
		if _, err := b.r.Read(make([]byte, 1)); err != io.EOF {
			return nil, err
		}
	}
	return b, nil
}

// ObjectSize implements objstore.ObjectSizer.
func (b *Body) ObjectSize() (int64, error) { return b.size, nil }

// Read implements io.Reader.
func (b *Body) Read(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.stopped {
		return 0, errAborted
	}
	n, err := b.r.Read(p)
	if err != nil && err != io.EOF {
		b.err, b.stopped = err, true
		return 0, errAborted
	}
	return n, err
}

// Stop waits for a running Read and fails later ones. Given the request's error, it returns the cause: the body's
// read failure if there was one.
func (b *Body) Stop(requestErr error) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.stopped = true
	if b.err != nil {
		return b.err
	}
	return requestErr
}

// Checksum reads body into sum, for a service that needs the checksum before the content. If a bandwidth limiter
// wraps the body, this local pass bypasses it.
func Checksum(sc *host.Scope, body objectstore.Body, sum hash.Hash) error {
	if paced, ok := body.(interface{ Unpaced() objectstore.Body }); ok {
		body = paced.Unpaced()
	}
	_, err := io.Copy(sum, objectstore.OpenBody(sc, body))
	return err
}
