package oshost

import (
	"context"
	"errors"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/weirmq/weir/internal/dnscache"
	"github.com/weirmq/weir/internal/host"
)

// longAgo is a deadline that wakes a blocked call at once.
var longAgo = time.Unix(1, 0)

type network struct{ h *Host }

// Network implements host.Host with TCP.
func (h *Host) Network() host.Network { return network{h} }

// Dial implements host.Network.
func (n network) Dial(sc *host.Scope, addr string) (host.Conn, error) {
	if err := n.h.alive(sc); err != nil {
		return nil, err
	}
	var ctx context.Context = n.h.root
	if sc != nil {
		ctx = sc
	}
	c, err := dialTCP(ctx, &net.Dialer{}, addr, dnscache.Strict)
	if err == nil {
		return n.h.newConn(c.(*net.TCPConn), false)
	}
	ended := sc.Err()
	switch {
	case ended == nil:
		return nil, n.h.fail(err)
	case errors.Is(err, dnscache.ErrUnresolved):
		return nil, &hostError{kind: ended, cause: err}
	}
	return nil, ended
}

// alive returns why nothing can be started any more in sc, or nil.
func (h *Host) alive(sc *host.Scope) error {
	if h.dead.Load() {
		return host.ErrKilled
	}
	return sc.Err()
}

// Listen implements host.Network.
func (n network) Listen(addr string) (host.Listener, error) {
	if n.h.dead.Load() {
		return nil, host.ErrKilled
	}
	l, err := net.Listen("tcp", addr)
	if err != nil {
		return nil, n.h.fail(err)
	}
	ln := &listener{h: n.h, l: l.(*net.TCPListener), addr: l.Addr().String()}
	ln.turn.Init(n.h, 1)
	if err := n.h.adopt(&n.h.handles, ln); err != nil {
		return nil, err
	}
	return ln, nil
}

// listener accepts for one task at a time, because the scope's end reaches a blocked accept through the
// one deadline a socket has.
type listener struct {
	h    *Host
	l    *net.TCPListener
	addr string
	turn host.Semaphore
	// warnedAt is when the holder of turn last logged a lack of descriptors.
	warnedAt time.Time
}

func (l *listener) Accept(sc *host.Scope) (host.Conn, error) {
	if err := l.turn.Acquire(sc, 1); err != nil {
		return nil, err
	}
	defer l.turn.Release(1)
	if err := l.l.SetDeadline(l.h.wallAt(sc.Until())); err != nil {
		return nil, l.h.fail(err)
	}
	w := host.Waiter{Wake: func() { _ = l.l.SetDeadline(longAgo) }} // fails only when closed
	if err := sc.Enlist(&w); err != nil {
		return nil, err
	}
	defer sc.Delist(&w)
	for {
		c, err := l.l.AcceptTCP()
		if err == nil {
			return l.h.newConn(c, true)
		}
		if ended := l.h.alive(sc); ended != nil {
			return nil, ended
		}
		if err := l.retry(sc, err); err != nil {
			return nil, err
		}
	}
}

// retry returns nil when accepting may go on after err: a client that left before it was accepted is not
// our caller's affair, and a machine out of descriptors has some again when a connection closes.
func (l *listener) retry(sc *host.Scope, err error) error {
	const pause, warnEvery = 10 * time.Millisecond, 10 * time.Second
	failed := l.h.fail(err)
	if errors.Is(failed, host.ErrReset) {
		return nil
	}
	for _, short := range []error{syscall.EMFILE, syscall.ENFILE, syscall.ENOBUFS, syscall.ENOMEM} {
		if errors.Is(err, short) {
			if time.Since(l.warnedAt) >= warnEvery {
				l.warnedAt = time.Now()
				l.h.log.WarnContext(sc, "cannot accept connections: raise the open file limit",
					"address", l.addr, "error", err.Error())
			}
			return l.h.Sleep(sc, pause)
		}
	}
	return failed
}

func (l *listener) Addr() string { return l.addr }

func (l *listener) Close() error {
	l.h.disown(&l.h.handles, l)
	return l.h.fail(l.l.Close())
}

// conn is a TCP connection without delay (TCP_NODELAY is Go's default).
type conn struct {
	h    *Host
	c    *net.TCPConn
	peer host.Peer
	vec  net.Buffers // of the writer task's Writev: kept here to save an allocation
	mute int         // writes until a close is in order; writer task only

	accepted bool
	// wroteAt is the host.Time of the latest write of an accepted connection whose close is in order. It is 0 before
	// that, and once the peer has closed.
	wroteAt atomic.Int64

	mu          sync.Mutex // guards the deadlines last set
	read, write host.Time
}

func (h *Host) newConn(c *net.TCPConn, accepted bool) (host.Conn, error) {
	out := &conn{h: h, c: c, accepted: accepted, peer: host.Peer{Addr: c.RemoteAddr().String()}}
	if accepted {
		out.mute = host.OrderlyAfter
		_ = c.SetLinger(0) // until speak; an error means that the connection is closed, as for deadlines
	}
	if err := h.adopt(&h.handles, out); err != nil {
		return nil, err
	}
	return out, nil
}

func (c *conn) Read(p []byte) (int, error) {
	n, err := c.c.Read(p)
	if err == io.EOF {
		c.wroteAt.Store(0) // no input can follow, so a close resets nothing
	}
	return n, c.h.fail(err)
}

// speak comes before a write. From the second on a close is in order and loses nothing. Until then it is a reset,
// however the process ends: a client takes an orderly end before its first answers for a refusal (ADR 0022).
func (c *conn) speak() {
	if c.mute == 0 {
		return
	}
	if c.mute--; c.mute == 0 {
		_ = c.c.SetLinger(-1) // an error means that it is closed
	}
}

func (c *conn) noteWrite() {
	if c.accepted && c.mute == 0 {
		c.wroteAt.Store(int64(c.h.Now()))
	}
}

// RestartWriteCount makes an accepted connection count towards host.OrderlyAfter from zero, after a TLS handshake.
func (c *conn) RestartWriteCount() {
	c.mute = host.OrderlyAfter
	c.wroteAt.Store(0)
	_ = c.c.SetLinger(0) // an error means that it is closed
}

func (c *conn) Write(p []byte) (int, error) {
	c.speak()
	n, err := c.c.Write(p)
	c.noteWrite()
	return n, c.h.fail(err)
}

// A write of largeWrite bytes does not fit in a socket's usual buffer, and so waits for the peer in any case. It keeps
// only largeWriteUnsent bytes queued beyond those in flight, so they leave while they are in the processor's cache.
const (
	largeWrite       = 4 << 20
	largeWriteUnsent = 128 << 10
)

// Writev implements host.Conn; net.Buffers makes it writev(2), 1024 buffers a call.
func (c *conn) Writev(bufs [][]byte) (int64, error) {
	c.speak()
	size := 0
	for _, p := range bufs {
		size += len(p)
	}
	if size >= largeWrite {
		limitUnsent(c.c, largeWriteUnsent)
		defer limitUnsent(c.c, 0)
	}
	c.vec = bufs
	n, err := c.vec.WriteTo(c.c)
	c.vec = nil
	c.noteWrite()
	return n, c.h.fail(err)
}

func (c *conn) SetDeadlines(read, write host.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	// An error means that the connection is closed, which the next call on it tells.
	if read != c.read {
		c.read = read
		_ = c.c.SetReadDeadline(c.h.wallAt(read))
	}
	if write != c.write {
		c.write = write
		_ = c.c.SetWriteDeadline(c.h.wallAt(write))
	}
}

func (c *conn) Peer() host.Peer { return c.peer }

func (c *conn) Close() error {
	c.h.disown(&c.h.handles, c)
	// A client that has got nothing lately may be one that only sends. A reset tells it soonest that nobody reads.
	wroteAt := host.Time(c.wroteAt.Swap(0))
	until := wroteAt.Add(lingerTime)
	if wroteAt != 0 && c.h.Now() < until {
		return c.h.fail(c.h.lingerers.close(c.c, c.h.wallAt(until)))
	}
	return c.h.fail(c.c.Close())
}
