package bridge

import (
	"bytes"
	"cmp"
	"errors"
	"io"
	"os"
	"syscall"

	"github.com/weirmq/weir/host"
	"github.com/weirmq/weir/sim"
)

// Link is the world's end of an application's connection: two tasks that copy between its buffers and the simulated
// network. Only the world may use it.
type Link struct {
	client *Client
	conn   *conn
	socket host.Conn

	sender, receiver host.Parker
	undelivered      int         // bytes that were received in this turn of the world
	losesResponse    func() bool // see LoseResponse
}

// Addr returns the address that the application has dialed.
func (l *Link) Addr() string { return string(l.conn.remote) }

// ClientName returns the name of the Client that has dialed.
func (l *Link) ClientName() string { return l.client.name }

// LoseResponse asks lose when the next bytes arrive. If it agrees, they are dropped and the connection is reset.
func (l *Link) LoseResponse(lose func() bool) { l.losesResponse = lose }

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
			l.client.onRequest(l)
			if _, err := l.socket.Write(unsent); err != nil {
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

// receive copies from the network while the application's buffer has room.
func (l *Link) receive(sc *host.Scope) {
	defer l.client.forget(l)
	buffer := make([]byte, socketBuffer/8)
	for {
		if _, closed := l.conn.pending(); !closed && l.conn.unread()+l.undelivered >= socketBuffer {
			if l.receiver.Park(sc, 0) != nil {
				return
			}
			continue
		}
		n, err := l.socket.Read(buffer)
		if lose := l.losesResponse; n > 0 && lose != nil {
			l.losesResponse = nil
			if lose() {
				sim.Reset(l.socket)
				n, err = 0, host.ErrReset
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
	case errors.Is(err, syscall.EPIPE):
		errno = syscall.EPIPE
	}
	return os.NewSyscallError(call, errno)
}
