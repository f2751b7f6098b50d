package tlsnet

import (
	"errors"
	"net"
	"os"
	"sync"
	"time"

	"github.com/weirmq/weir/internal/host"
)

const (
	recordSize = 16 << 10  // the most plaintext in one TLS record
	batchSize  = 256 << 10 // the most ciphertext in one write to the socket
)

// Buffers are pooled so that idle connections hold none.
var (
	records = sync.Pool{New: func() any { return new([recordSize]byte) }}
	batches = sync.Pool{New: func() any { return new([batchSize]byte) }}
)

// transport is the net.Conn below a tls.Conn. It batches TLS records, because crypto/tls would write each with a system
// call of its own.
type transport struct {
	host.Conn

	mu    sync.Mutex       // the reader writes too: alerts and key updates
	batch *[batchSize]byte // non-nil between cork and uncork
	used  int
}

// Read reports a timeout as a temporary error, the only kind that crypto/tls survives.
func (t *transport) Read(p []byte) (int, error) {
	n, err := t.Conn.Read(p)
	if err != nil && errors.Is(err, host.ErrTimeout) {
		err = os.ErrDeadlineExceeded
	}
	return n, err
}

func (t *transport) Write(p []byte) (int, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.batch == nil {
		return t.Conn.Write(p)
	}
	if t.used+len(p) > batchSize {
		if err := t.flushLocked(); err != nil {
			return 0, err
		}
	}
	t.used += copy(t.batch[t.used:], p) // p is one record
	return len(p), nil
}

// cork makes Write collect records in a batch, until uncork sends what is left of it.
func (t *transport) cork() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.batch = batches.Get().(*[batchSize]byte)
}

func (t *transport) uncork() error {
	t.mu.Lock()
	defer t.mu.Unlock()
	err := t.flushLocked()
	batches.Put(t.batch)
	t.batch = nil
	return err
}

func (t *transport) flushLocked() error {
	if t.used == 0 {
		return nil
	}
	_, err := t.Conn.Write(t.batch[:t.used])
	t.used = 0
	return err
}

// Addresses and deadlines go through host.Conn, so crypto/tls needs none of these.

func (*transport) LocalAddr() net.Addr              { return &net.TCPAddr{} }
func (*transport) RemoteAddr() net.Addr             { return &net.TCPAddr{} }
func (*transport) SetDeadline(time.Time) error      { return nil }
func (*transport) SetReadDeadline(time.Time) error  { return nil }
func (*transport) SetWriteDeadline(time.Time) error { return nil }
