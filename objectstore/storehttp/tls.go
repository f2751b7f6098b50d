package storehttp

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"net/http"
	"sync"
)

// tlsDialer makes the TLS connections of a transport without HTTP/2. The transport's own would send a request body with
// one system call for each record of 16 KiB.
// It uses that transport's DialContext and TLS settings, so that no connection bypasses them.
type tlsDialer struct{ transport *http.Transport }

var errHandshakeTimeout = errors.New("TLS handshake timeout")

// DialContext is for http.Transport.DialTLSContext.
func (d tlsDialer) DialContext(ctx context.Context, network, addr string) (net.Conn, error) {
	config := d.transport.TLSClientConfig.Clone()
	if config.ServerName == "" {
		name, _, err := net.SplitHostPort(addr)
		if err != nil {
			return nil, err
		}
		config.ServerName = name
	}
	conn, err := d.transport.DialContext(ctx, network, addr)
	if err != nil {
		return nil, err
	}
	raw := &corkedConn{Conn: conn}
	secured := tls.Client(raw, config)
	limited, cancel := context.WithTimeout(ctx, d.transport.TLSHandshakeTimeout)
	defer cancel()
	if err := secured.HandshakeContext(limited); err != nil {
		_ = conn.Close()
		if limited.Err() != nil && ctx.Err() == nil { // the request's own deadline has not passed
			return nil, errHandshakeTimeout
		}
		return nil, err
	}
	return &tlsConn{Conn: secured, raw: raw}, nil
}

// tlsConn is a TLS connection that sends many records of a request body at once.
type tlsConn struct {
	*tls.Conn
	raw *corkedConn
}

// ReadFrom implements io.ReaderFrom, through which a transport sends a request body.
func (c *tlsConn) ReadFrom(r io.Reader) (int64, error) { return copyBody(recordWriter{c}, r) }

// Close sends no close_notify. That would wait behind a body which the server has stopped reading, and so keep a
// cancelled request from ending.
func (c *tlsConn) Close() error { return c.raw.Close() }

// recordWriter sends all records of one write together.
type recordWriter struct{ conn *tlsConn }

func (w recordWriter) Write(p []byte) (int, error) {
	held := recordBuffers.Get().(*[recordBuffer]byte)
	defer recordBuffers.Put(held)
	w.conn.raw.cork(held[:0])
	n, err := w.conn.Write(p)
	if flushErr := w.conn.raw.uncork(); flushErr != nil {
		return 0, flushErr
	}
	return n, err
}

// recordBuffer has room for a sendBuffer with the headers and tags of its records.
const recordBuffer = sendBuffer + 8<<10

var recordBuffers = sync.Pool{New: func() any { return new([recordBuffer]byte) }}

// corkedConn holds writes back between cork and uncork.
type corkedConn struct {
	net.Conn
	mu   sync.Mutex // crypto/tls also writes from Read, and no record may overtake those that are held
	held []byte     // nil unless it is corked
}

func (c *corkedConn) cork(buffer []byte) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.held = buffer
}

func (c *corkedConn) uncork() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	_, err := c.Conn.Write(c.held)
	c.held = nil
	return err
}

// Write implements net.Conn.
func (c *corkedConn) Write(p []byte) (int, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.held == nil {
		return c.Conn.Write(p)
	}
	c.held = append(c.held, p...)
	return len(p), nil
}
