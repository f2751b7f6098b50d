package storehttp

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"sync"
	"time"

	"github.com/thanos-io/objstore/exthttp"

	"github.com/weirmq/weir/internal/host/oshost"
	"github.com/weirmq/weir/objectstore"
)

// Defaults for the zero fields of objectstore.HTTPConfig.
const (
	ResponseTimeout     = 30 * time.Second
	dialTimeout         = 5 * time.Second
	tlsHandshakeTimeout = 10 * time.Second
	idleConnTimeout     = 60 * time.Second
	maxConnsPerHost     = 256
	maxIdleConnsPerHost = 128
	// Large reads and writes bypass these buffers.
	readBuffer, writeBuffer = 8 << 10, 64 << 10
)

// NewTransport returns a connection pool configured by cfg.
func NewTransport(cfg objectstore.HTTPConfig) (*http.Transport, error) {
	settings := exthttp.TLSConfig(cfg.TLS)
	settings.InsecureSkipVerify = settings.InsecureSkipVerify || cfg.InsecureSkipVerify
	tlsConfig, err := exthttp.NewTLSConfig(&settings)
	if err != nil {
		return nil, fmt.Errorf("http_config.tls_config: %w", err)
	}
	stall := cmp.Or(cfg.ResponseHeaderTimeout, ResponseTimeout)
	transport := &http.Transport{
		Proxy: http.ProxyFromEnvironment,
		DialContext: func(ctx context.Context, network, addr string) (net.Conn, error) {
			conn, err := Dial(ctx, network, addr)
			if err != nil {
				return nil, err
			}
			return &ProgressConn{Conn: conn, Stall: stall}, nil
		},
		TLSClientConfig:       tlsConfig,
		ForceAttemptHTTP2:     cfg.ForceAttemptHTTP2,
		HTTP2:                 &http.HTTP2Config{SendPingTimeout: stall / 2},
		TLSHandshakeTimeout:   cmp.Or(cfg.TLSHandshakeTimeout, tlsHandshakeTimeout),
		ResponseHeaderTimeout: stall,
		IdleConnTimeout:       cmp.Or(cfg.IdleConnTimeout, idleConnTimeout),
		MaxConnsPerHost:       cmp.Or(cfg.MaxConnsPerHost, maxConnsPerHost),
		MaxIdleConnsPerHost:   cmp.Or(cfg.MaxIdleConnsPerHost, maxIdleConnsPerHost),
		WriteBufferSize:       writeBuffer,
		ReadBufferSize:        readBuffer,
		DisableCompression:    true, // objects are compressed already, and ranges must be exact
	}
	if !cfg.ForceAttemptHTTP2 { // HTTP/2 needs the transport's own connections
		transport.DialTLSContext = tlsDialer{transport}.DialContext
	}
	return transport, nil
}

// Dial is the DialContext of transports to the store and its token services. It survives DNS outages.
func Dial(ctx context.Context, _, addr string) (net.Conn, error) {
	return oshost.DialService(ctx, &net.Dialer{Timeout: dialTimeout, KeepAlive: 15 * time.Second}, addr)
}

// ProgressConn fails when no bytes move in either direction for Stall. The transport's own timeouts do not cover a
// server that stops reading a request or stops in the middle of a response. Idle pooled connections expire too.
type ProgressConn struct {
	net.Conn
	Stall time.Duration
}

// Read implements net.Conn.
func (c *ProgressConn) Read(p []byte) (int, error) {
	if err := c.SetDeadline(time.Now().Add(c.Stall)); err != nil {
		return 0, err
	}
	return c.Conn.Read(p)
}

// Write implements net.Conn. It also extends the deadline of the Read that waits for the response.
func (c *ProgressConn) Write(p []byte) (int, error) {
	if err := c.SetDeadline(time.Now().Add(c.Stall)); err != nil {
		return 0, err
	}
	return c.Conn.Write(p)
}

// sendBuffer is the size of a write of a request body. With io.Copy's 32 KiB, system calls and the peer's wake-ups cost
// more than the bytes.
const sendBuffer = 256 << 10

var sendBuffers = sync.Pool{New: func() any { return new([sendBuffer]byte) }}

// ReadFrom implements io.ReaderFrom, through which a transport sends a request body unless it uses TLS.
func (c *ProgressConn) ReadFrom(r io.Reader) (int64, error) {
	return copyBody(struct{ io.Writer }{c}, r) // hides this method from CopyBuffer
}

func copyBody(w io.Writer, r io.Reader) (int64, error) {
	buf := sendBuffers.Get().(*[sendBuffer]byte)
	defer sendBuffers.Put(buf)
	return io.CopyBuffer(w, r, buf[:])
}
