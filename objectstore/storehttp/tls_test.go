package storehttp

import (
	"bytes"
	"context"
	"crypto/rand"
	"crypto/tls"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/objectstore"
)

type countedConn struct {
	net.Conn
	writes *atomic.Int64
}

func (c countedConn) Write(p []byte) (int, error) {
	c.writes.Add(1)
	return c.Conn.Write(p)
}

func putBody(ctx context.Context, transport *http.Transport, url string, body []byte) ([]byte, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodPut, url, io.NopCloser(bytes.NewReader(body)))
	if err != nil {
		return nil, err
	}
	req.ContentLength = int64(len(body))
	resp, err := transport.RoundTrip(req)
	if err != nil {
		return nil, err
	}
	defer func() { _ = resp.Body.Close() }()
	return io.ReadAll(resp.Body)
}

func TestABodyCrossesTLSWholeInFewWrites(t *testing.T) {
	server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		_, _ = w.Write(body)
	}))
	defer server.Close()
	transport, err := NewTransport(objectstore.HTTPConfig{InsecureSkipVerify: true})
	require.NoError(t, err)
	var writes atomic.Int64
	transport.DialContext = func(ctx context.Context, network, addr string) (net.Conn, error) {
		conn, err := Dial(ctx, network, addr)
		return countedConn{conn, &writes}, err
	}
	defer transport.CloseIdleConnections()
	for _, size := range []int{1, 16 << 10, sendBuffer, sendBuffer + 1, 4 << 20} {
		body := make([]byte, size)
		_, _ = rand.Read(body)
		writes.Store(0)
		echo, err := putBody(t.Context(), transport, server.URL, body)
		require.NoError(t, err)
		require.True(t, bytes.Equal(body, echo), "%d bytes", size)
		require.LessOrEqual(t, writes.Load(), int64(size/sendBuffer+10), "the handshake and the header take a few")
	}
}

func TestTheTransportVerifiesTheServersCertificate(t *testing.T) {
	server := httptest.NewTLSServer(http.NotFoundHandler())
	defer server.Close()
	transport, err := NewTransport(objectstore.HTTPConfig{})
	require.NoError(t, err)
	_, err = putBody(t.Context(), transport, server.URL, []byte{1})
	require.ErrorAs(t, err, new(*tls.CertificateVerificationError))
}

func TestACancelledUploadEndsAlthoughTheServerDoesNotRead(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan struct{})
	server := httptest.NewTLSServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {
		time.AfterFunc(100*time.Millisecond, cancel) // by when the socket's buffers are full
		<-ended
	}))
	defer server.Close()
	defer close(ended)
	transport, err := NewTransport(objectstore.HTTPConfig{InsecureSkipVerify: true, ResponseHeaderTimeout: time.Hour})
	require.NoError(t, err)
	_, err = putBody(ctx, transport, server.URL, make([]byte, 32<<20))
	require.ErrorIs(t, err, context.Canceled)
}
