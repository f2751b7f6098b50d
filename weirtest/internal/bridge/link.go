package bridge

import (
	"bytes"
	"cmp"
	"errors"
	"io"
	"net"
	"os"
	"syscall"
	"time"

	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/sim"
)

// Link is the world's end of an application's connection: two tasks that copy between its buffers and the simulated
// network. Only the world may use it.
type Link struct {
	client *Client
	conn   *conn
	socket host.Conn

	peer            *sim.Machine
	peerIncarnation int
	isToClient      bool // its peer is another machine of the application

	sender, receiver host.Parker
	undelivered      int // bytes that were received in this turn of the world
	hasSent          bool
	watcher          Watcher // nil if nobody watches
	loss             Loss    // see LoseResponse
	isMuted          bool
	hasEnded         bool
}

// Watcher is told of each piece of data on one connection, before that is passed on. The world calls it.
type Watcher interface {
	Request(data []byte)
	Response(data []byte)
}

// Loss decides whether a response of some size is lost, and how many of its bytes still arrive.
type Loss func(size int) (arriving int, isLost bool)

// Go's dialers and listeners turn TCP keepalive on, with these settings.
const (
	keepAliveInterval = 15 * time.Second
	keepAliveProbes   = 9
	// SilenceTimeout is how long a connection survives a peer that does not respond.
	SilenceTimeout = keepAliveProbes * keepAliveInterval
)

// Addr returns the address that the application has dialed.
func (l *Link) Addr() string { return string(l.conn.remote) }

// Client returns the Client at the application's end.
func (l *Link) Client() *Client { return l.client }

// Peer returns the machine at the other end.
func (l *Link) Peer() *sim.Machine { return l.peer }

// HasSent reports whether the application's first bytes have left.
func (l *Link) HasSent() bool { return l.hasSent }

// LoseResponse asks loss when the next bytes arrive. If they are lost, the connection is reset.
func (l *Link) LoseResponse(loss Loss) { l.loss = loss }

// Mute drops what the application writes from now on, including the request that the Watcher is being told of.
func (l *Link) Mute() { l.isMuted = true }

// IsOpen reports whether both ends still use the connection.
func (l *Link) IsOpen() bool {
	_, closed := l.conn.pending()
	return !closed && !l.hasEnded
}

// Reset breaks the connection. A request that the Watcher is being told of is lost.
func (l *Link) Reset() {
	l.hasEnded = true
	sim.Reset(l.socket)
}

// run serves an established connection, until the application closes it or it breaks.
func (l *Link) run(h host.Host, sc *host.Scope, socket host.Conn) {
	peer, _, _ := net.SplitHostPort(socket.Peer().Addr) // the simulator has made this address
	l.socket = socket
	l.peer = l.client.bridge.world.Machine(peer)
	l.peerIncarnation = l.peer.Incarnation()
	l.sender = h.Parker()
	l.receiver = h.Parker()
	l.client.links = append(l.client.links, l)
	if !l.isToClient && l.client.watch != nil {
		l.watcher = l.client.watch(l)
	}
	h.Go(nil, "application.receive", func(sc *host.Scope) { l.receive(h, sc) })
	l.send(sc)
}

func (l *Link) wake() {
	if l.sender != nil {
		l.sender.Unpark()
		l.receiver.Unpark()
	}
}

// send copies to the network until the application closes the connection or that breaks.
func (l *Link) send(sc *host.Scope) {
	for {
		unsent, closed := l.conn.pending()
		switch {
		case len(unsent) > 0:
			if err := l.write(unsent); err != nil {
				l.breakWrites(socketError("write", err))
				return
			}
			l.conn.takeSent(len(unsent))
			l.deliver(func() {})
		case closed:
			_ = l.socket.Close() // it may be broken already
			return
		case l.sender.Park(sc, 0) != nil:
			return
		}
	}
}

func (l *Link) write(data []byte) error {
	if l.watcher != nil {
		l.watcher.Request(data)
	}
	l.hasSent = true
	if l.isMuted {
		return nil
	}
	_, err := l.socket.Write(data)
	return err
}

// receive copies from the network while the application's buffer has room.
func (l *Link) receive(h host.Host, sc *host.Scope) {
	defer l.client.forget(l)
	buffer := make([]byte, socketBuffer/8)
	for {
		if _, closed := l.conn.pending(); !closed && l.conn.unread()+l.undelivered >= socketBuffer {
			if l.receiver.Park(sc, 0) != nil {
				return
			}
			continue
		}
		n, err := l.read(h, buffer)
		if n > 0 && l.watcher != nil {
			l.watcher.Response(buffer[:n])
		}
		if loss := l.loss; n > 0 && loss != nil {
			l.loss = nil
			if arriving, isLost := loss(n); isLost {
				sim.Reset(l.socket)
				n, err = arriving, host.ErrReset
			}
		}
		if n > 0 {
			l.deliverBytes(bytes.Clone(buffer[:n]))
		}
		if err != nil {
			l.breakReads(socketError("read", err))
			return
		}
	}
}

// read waits for bytes, and probes the peer meanwhile. Without the probes, a client that has no deadline would wait for
// ever for a machine that has disappeared, which it does not on a real network.
func (l *Link) read(h host.Host, buffer []byte) (int, error) {
	for missedProbes := 0; ; {
		l.socket.SetDeadlines(h.Now().Add(keepAliveInterval), 0)
		n, err := l.socket.Read(buffer)
		if !errors.Is(err, host.ErrTimeout) {
			return n, err
		}
		switch {
		case !l.peer.Alive() || l.client.bridge.world.Blocked(l.client.MachineName(), l.peer.Name()):
			missedProbes++
		case l.peer.Incarnation() != l.peerIncarnation:
			sim.Reset(l.socket)
			return 0, host.ErrReset
		default:
			missedProbes = 0
		}
		if missedProbes > keepAliveProbes {
			sim.Reset(l.socket)
			return 0, host.ErrTimeout
		}
	}
}

func (l *Link) deliver(change func()) { l.client.bridge.deliver(func() { l.conn.update(change) }) }

func (l *Link) deliverBytes(p []byte) {
	l.undelivered += len(p)
	l.deliver(func() {
		l.undelivered -= len(p)
		if !l.conn.closed {
			l.conn.received = append(l.conn.received, p...)
		}
		// The receiver may have paused for bytes that the application takes before its buffer is ever full.
		l.receiver.Unpark()
	})
}

func (l *Link) breakWrites(err error) {
	l.deliver(func() { l.conn.writeErr = cmp.Or(l.conn.writeErr, err) })
}

// breakReads also fails the writes after a reset. After an orderly close they go on until the peer resets.
func (l *Link) breakReads(err error) {
	l.hasEnded = true
	l.deliver(func() {
		l.conn.readErr = cmp.Or(l.conn.readErr, err)
		if err != io.EOF {
			l.conn.writeErr = cmp.Or(l.conn.writeErr, socketError("write", syscall.EPIPE))
		}
	})
}

// socketError returns the error that a real socket has in the place of a simulated one.
func socketError(call string, err error) error {
	errno := syscall.ECONNRESET
	switch {
	case err == io.EOF:
		return err
	case errors.Is(err, host.ErrRefused):
		errno = syscall.ECONNREFUSED
	case errors.Is(err, host.ErrTimeout):
		errno = syscall.ETIMEDOUT
	case errors.Is(err, host.ErrInUse):
		errno = syscall.EADDRINUSE
	case errors.Is(err, syscall.EPIPE):
		errno = syscall.EPIPE
	}
	return os.NewSyscallError(call, errno)
}
