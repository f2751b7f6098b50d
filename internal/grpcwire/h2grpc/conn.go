package h2grpc

import (
	"bufio"
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"net"
	"sync"
	"time"

	"github.com/weirmq/weir/internal/grpcwire"
	"github.com/weirmq/weir/internal/host"
)

const (
	preface = "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"
	// tlsHandshake is the first byte of a TLS connection.
	tlsHandshake = 0x16
	// stallMax bounds the handshake with the preface, and each write to the socket.
	stallMax        = 10 * time.Second
	readBufferBytes = 8 << 10
)

// open reads up to the end of HTTP/2's preface, and returns a listener whose only connection begins with that.
func open(h host.Host, raw *grpcwire.Conn) (*listener, error) {
	defer time.AfterFunc(stallMax, func() { _ = raw.Close() }).Stop()
	c := newConn(socket{raw.Conn, h})
	first, err := c.in.Peek(1)
	if err != nil {
		return nil, err
	}
	if first[0] == tlsHandshake {
		config, err := selfSigned()
		if err != nil {
			return nil, err
		}
		c = newConn(tls.Server(c, config))
	}
	for n := 1; n <= len(preface); n++ { // another protocol's first request may be shorter
		got, err := c.in.Peek(n)
		if err != nil {
			return nil, err
		}
		if string(got) != preface[:n] {
			defer context.AfterFunc(raw.Accepting, func() { _ = raw.Close() })()
			raw.Refuse(c)
			return nil, grpcwire.ErrOtherProtocol
		}
	}
	return &listener{conn: c, closed: make(chan struct{})}, nil
}

var selfSigned = sync.OnceValues(func() (*tls.Config, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, err
	}
	template := &x509.Certificate{Subject: pkix.Name{CommonName: "weir"}, NotAfter: time.Now().Add(timeoutMax)}
	template.NotBefore = time.Now()
	der, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	return &tls.Config{
		Certificates: []tls.Certificate{{Certificate: [][]byte{der}, PrivateKey: key}},
		NextProtos:   []string{"h2"}, MinVersion: tls.VersionTLS12,
	}, err
})

// socket is a host.Conn as a net.Conn. It ignores the deadlines of its users: writes have their own, and pings find a
// client that has gone.
type socket struct {
	host.Conn
	clock host.Clock
}

func (s socket) Write(p []byte) (int, error) {
	s.SetDeadlines(0, s.clock.Now().Add(stallMax))
	return s.Conn.Write(p)
}

func (socket) LocalAddr() net.Addr              { return &net.TCPAddr{} }
func (socket) RemoteAddr() net.Addr             { return &net.TCPAddr{} }
func (socket) SetDeadline(time.Time) error      { return nil }
func (socket) SetReadDeadline(time.Time) error  { return nil }
func (socket) SetWriteDeadline(time.Time) error { return nil }

// conn buffers reads, and reports its end.
type conn struct {
	net.Conn
	in     *bufio.Reader
	closed chan struct{}
	once   sync.Once
}

func newConn(c net.Conn) *conn {
	return &conn{Conn: c, in: bufio.NewReaderSize(c, readBufferBytes), closed: make(chan struct{})}
}

func (c *conn) Read(p []byte) (int, error) { return c.in.Read(p) }

func (c *conn) Close() error {
	defer c.once.Do(func() { close(c.closed) })
	return c.Conn.Close()
}

// listener yields one connection, and fails when that or the listener is closed.
type listener struct {
	conn     *conn
	accepted bool
	closed   chan struct{}
}

func (l *listener) Accept() (net.Conn, error) {
	if !l.accepted {
		l.accepted = true
		return l.conn, nil
	}
	select {
	case <-l.closed:
	case <-l.conn.closed:
	}
	return nil, net.ErrClosed
}

// Close is called once by an http.Server.
func (l *listener) Close() error {
	close(l.closed)
	return nil
}

func (l *listener) Addr() net.Addr { return l.conn.LocalAddr() }
