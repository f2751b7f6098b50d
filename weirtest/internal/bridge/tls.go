package bridge

import (
	"cmp"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"os"
	"syscall"
	"time"
)

// ServeTLS returns a connection on which the application finds a TLS server. The server passes the plaintext to and
// from inner, a connection of [Client.Dial], and fails as that does. onRefusal is told of a handshake that fails while
// the application still takes part. Only the application may call ServeTLS.
//
// TLS ends here because crypto/tls holds mutexes while it waits, which the tasks of a simulated machine must not.
func ServeTLS(inner net.Conn, config *tls.Config, onRefusal func(error)) net.Conn {
	outer := newConn(address(inner.LocalAddr().String()), address(inner.RemoteAddr().String()), nil)
	outer.notify = outer.changed.Broadcast
	server := tls.Server(farEnd{outer}, config)
	go func() {
		defer func() { _ = inner.Close() }() // nothing else closes it
		if err := server.Handshake(); err != nil {
			if !errors.Is(err, io.EOF) && !errors.Is(err, io.ErrUnexpectedEOF) {
				onRefusal(err)
			}
			outer.breakWith(io.EOF)
			return
		}
		go func() {
			_, err := io.Copy(server, inner)
			if err == nil {
				_ = server.CloseWrite() // the application may have closed its end
			}
			outer.breakWith(cmp.Or(errors.Unwrap(err), io.EOF))
		}()
		// If inner breaks, it stays open until the other direction has passed on its last bytes and its error.
		_, _ = io.Copy(inner, server)
		_, _ = io.Copy(io.Discard, server)
	}()
	return outer
}

// breakWith ends the application's reads after the bytes that it has received, and fails its writes.
func (c *conn) breakWith(err error) {
	c.update(func() {
		c.readErr = cmp.Or(c.readErr, err)
		c.writeErr = cmp.Or(c.writeErr, error(os.NewSyscallError("write", syscall.EPIPE)))
	})
}

// farEnd is the other side of a conn's buffers, in the place of a Link. It has what crypto/tls calls.
type farEnd struct{ *conn }

// SetWriteDeadline keeps the deadline of the server's last alert from becoming the application's.
func (farEnd) SetWriteDeadline(time.Time) error { return nil }

// Read returns what the application has written.
func (e farEnd) Read(p []byte) (int, error) {
	e.mu.Lock()
	defer e.mu.Unlock()
	for len(e.unsent) == 0 {
		if e.closed || e.writeErr != nil {
			return 0, io.EOF
		}
		e.changed.Wait()
	}
	n := copy(p, e.unsent)
	e.unsent = e.unsent[n:]
	e.changed.Broadcast()
	return n, nil
}

// Write gives the application something to read.
func (e farEnd) Write(p []byte) (int, error) {
	e.mu.Lock()
	defer e.mu.Unlock()
	for len(e.received) >= socketBuffer && !e.closed {
		e.changed.Wait()
	}
	if !e.closed {
		e.received = append(e.received, p...)
		e.changed.Broadcast()
	}
	return len(p), nil
}
