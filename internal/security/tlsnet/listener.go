package tlsnet

import (
	"cmp"
	"container/list"
	"crypto/tls"
	"errors"
	"io"
	"slices"
	"sync"
	"time"

	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/observe/failing"
)

const (
	// maxPending bounds the connections that Accept has not returned yet. The oldest is closed to admit another, so
	// stalled handshakes cannot lock out other clients.
	maxPending = 4096
	// handshakeGrace is how long a pending connection is safe from eviction under ListenerConfig.PendingFiles. Meanwhile
	// new connections wait in the kernel's queue, where they take no descriptor, so the clients of a burst do not evict
	// each other. The listener checks for room every roomPoll.
	handshakeGrace, roomPoll = time.Second, 2 * time.Millisecond
	// alertLinger is how long a rejected client has to read the alert. An immediate close could reset it first.
	alertLinger = time.Second
	acceptRetry = 100 * time.Millisecond
	// emptySubject names a verified client whose certificate has no subject, since "" means unauthenticated.
	emptySubject = "EMPTY_SUBJECT"
)

// protocolVersionAlert is a fatal TLS alert. Kafka clients recognise it and report that the port requires TLS.
var protocolVersionAlert = []byte{0x15, 0x03, 0x03, 0x00, 0x02, 0x02, 0x46}

// ListenerConfig configures a TLS listener.
type ListenerConfig struct {
	TLS            *tls.Config // see Credentials.ServerConfig
	AllowPlaintext bool        // also accept clients that do not start a handshake, unauthenticated
	PendingFiles   int         // the descriptors that connections may take before Accept returns them; 0 = any
	CommonName     bool        // name clients by the common name of their certificate, not by its whole subject
}

// listener performs handshakes concurrently, and queues the connections that complete one.
type listener struct {
	host.Listener
	h        host.Host
	cfg      ListenerConfig
	failures *failureLog

	mu      sync.Mutex
	pending list.List // of *pendingConn, oldest first
	ready   []*pendingConn
	err     error          // why accepting ended
	waiters []*host.Parker // of the tasks in Accept
}

type pendingConn struct {
	raw, established host.Conn
	element          *list.Element
	acceptedAt       host.Time
	evicted          bool
}

// NewListener wraps l, and takes over accepting from it. Accept returns only connections whose handshake is complete,
// so Peer().Name is set from the start. Failed handshakes are logged, at a limited rate.
func NewListener(h host.Host, l host.Listener, cfg ListenerConfig) host.Listener {
	out := &listener{Listener: l, h: h, cfg: cfg, failures: newFailureLog(h, l.Addr())}
	h.Go(nil, "tls.accept", out.run)
	return out
}

func (l *listener) run(sc *host.Scope) {
	task := failing.Accept.For(l.Addr())
	defer task.Report(l.h.Log(), nil) // a listener that is closed has not failed
	for {
		raw, err := l.Listener.Accept(sc)
		task.Report(l.h.Log(), err)
		if err == nil {
			l.awaitRoom(sc)
			if p := l.admit(raw); p != nil {
				go l.establish(p)
			}
			continue
		}
		if sc.Err() == nil && !errors.Is(err, host.ErrClosed) && !errors.Is(err, host.ErrKilled) {
			l.h.Log().Warn("failed to accept connection", "listener", l.Addr(), "error", err)
			err = l.h.Sleep(sc, acceptRetry)
		}
		if err != nil {
			l.fail(err)
			return
		}
	}
}

// awaitRoom returns when a descriptor is free, the oldest connection may be evicted, or sc has ended.
func (l *listener) awaitRoom(sc *host.Scope) {
	for l.mustWait() {
		if l.h.Sleep(sc, roomPoll) != nil {
			return
		}
	}
}

func (l *listener) mustWait() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.lacksFilesLocked() && l.h.Now().Sub(l.pending.Front().Value.(*pendingConn).acceptedAt) < handshakeGrace
}

func (l *listener) lacksFilesLocked() bool {
	return l.cfg.PendingFiles > 0 && l.pending.Len() >= l.cfg.PendingFiles
}

// admit adds raw to the pending connections. At a limit it first closes the oldest of them. It returns nil, and closes
// raw, if the listener has ended.
func (l *listener) admit(raw host.Conn) *pendingConn {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.err != nil {
		_ = raw.Close()
		return nil
	}
	if l.pending.Len() >= maxPending || l.lacksFilesLocked() {
		oldest := l.pending.Remove(l.pending.Front()).(*pendingConn)
		oldest.evicted = true
		if i := slices.Index(l.ready, oldest); i >= 0 {
			l.ready = slices.Delete(l.ready, i, i+1)
		}
		_ = oldest.raw.Close()
		l.failures.report(oldest.raw.Peer().Addr, errTooManyHandshakes)
	}
	p := &pendingConn{raw: raw, acceptedAt: l.h.Now()}
	p.element = l.pending.PushBack(p)
	return p
}

func (l *listener) establish(p *pendingConn) {
	c, err := l.handshake(p.raw)
	if err != nil {
		if !errors.Is(err, errNoData) && !errors.Is(err, host.ErrClosed) {
			l.failures.report(p.raw.Peer().Addr, err)
			p.raw.SetDeadlines(l.h.Now().Add(alertLinger), 0)
			_, _ = io.CopyN(io.Discard, p.raw, 64<<10)
		}
		_ = p.raw.Close()
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if err != nil || l.err != nil || p.evicted {
		l.pending.Remove(p.element)
		return
	}
	p.established, l.ready = c, append(l.ready, p)
	l.wakeLocked()
}

func (l *listener) handshake(raw host.Conn) (host.Conn, error) {
	until := l.h.Now().Add(HandshakeTimeout)
	raw.SetDeadlines(until, until)
	defer raw.SetDeadlines(0, 0)
	prefix := make([]byte, 2)
	if _, err := io.ReadFull(raw, prefix); err != nil {
		return nil, errNoData
	}
	replayed := &prefixedConn{Conn: raw, prefix: prefix}
	if !IsHandshake(prefix) {
		if l.cfg.AllowPlaintext {
			return replayed, nil
		}
		_, _ = raw.Write(protocolVersionAlert)
		return nil, errPlaintext
	}
	t := &transport{Conn: replayed}
	server := tls.Server(t, l.cfg.TLS)
	if err := server.Handshake(); err != nil {
		return nil, err
	}
	if counted, ok := raw.(interface{ RestartWriteCount() }); ok {
		counted.RestartWriteCount() // host.OrderlyAfter counts responses, which handshake messages are not
	}
	c := newConn(server, t)
	if chains := server.ConnectionState().VerifiedChains; len(chains) > 0 {
		c.peer.Name = cmp.Or(Subject(chains[0][0]), emptySubject)
		if l.cfg.CommonName {
			c.peer.Name = chains[0][0].Subject.CommonName
		}
		if c.peer.Name == "" || c.peer.Name == "ANONYMOUS" { // both stand for an unauthenticated client
			return nil, errors.New("the client certificate needs a common name, other than ANONYMOUS")
		}
	}
	return c, nil
}

// Accept implements host.Listener.
func (l *listener) Accept(sc *host.Scope) (host.Conn, error) {
	parker := l.h.Parker()
	defer parker.Release() // next has removed it from l.waiters; tasks of a real host do not unwind
	for err := sc.Err(); ; err = parker.Park(sc, 0) {
		if c, err := l.next(&parker, err); c != nil || err != nil {
			return c, err
		}
	}
}

// next returns a connection or an error, or else registers the waiter.
func (l *listener) next(waiter *host.Parker, waitErr error) (host.Conn, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.waiters = slices.DeleteFunc(l.waiters, func(w *host.Parker) bool { return w == waiter })
	if err := cmp.Or(waitErr, l.err); err != nil {
		return nil, err
	}
	if len(l.ready) == 0 {
		l.waiters = append(l.waiters, waiter)
		return nil, nil
	}
	p := l.ready[0]
	l.ready[0], l.ready = nil, l.ready[1:]
	l.pending.Remove(p.element)
	return p.established, nil
}

func (l *listener) wakeLocked() {
	for _, w := range l.waiters {
		(*w).Unpark()
	}
}

// fail ends accepting and closes the pending connections.
func (l *listener) fail(err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.err, l.ready = cmp.Or(l.err, err), nil
	for l.pending.Len() > 0 {
		_ = l.pending.Remove(l.pending.Front()).(*pendingConn).raw.Close()
	}
	l.wakeLocked()
}

// Close implements host.Listener.
func (l *listener) Close() error {
	l.fail(host.ErrClosed)
	return l.Listener.Close()
}

// prefixedConn returns bytes that were already read before reading more.
type prefixedConn struct {
	host.Conn
	prefix []byte
}

func (c *prefixedConn) Read(p []byte) (int, error) {
	if len(c.prefix) == 0 {
		return c.Conn.Read(p)
	}
	n := copy(p, c.prefix)
	c.prefix = c.prefix[n:]
	return n, nil
}

// IsHandshake reports whether the first bytes of a connection start a TLS handshake. As the length of a Kafka request
// they would exceed 350 MiB.
func IsHandshake(prefix []byte) bool {
	return len(prefix) >= 2 && prefix[0] == 0x16 && prefix[1] == 0x03
}
