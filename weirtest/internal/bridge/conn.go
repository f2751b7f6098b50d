package bridge

import (
	"io"
	"net"
	"os"
	"sync"
	"time"
)

// socketBuffer is how many bytes a connection holds in each direction, besides those in the simulated network. Past
// that, a writer blocks until its peer reads.
const socketBuffer = 64 << 10

// address is a simulated TCP address, which has a name where a real one has an IP address.
type address string

func (address) Network() string  { return "tcp" }
func (a address) String() string { return string(a) }

// conn is the application's end of a connection. It holds the two socket buffers, which its Link fills and drains.
type conn struct {
	local, remote address
	notify        func() // tells the Link that a buffer has changed

	// Nothing waits with mu held, because a goroutine that waits for a mutex keeps the bubble's clock from advancing.
	mu      sync.Mutex
	changed *sync.Cond

	received []byte
	readErr  error // follows what was received
	unsent   []byte
	writeErr error
	writing  bool // a Write is under way, with which no other may interleave
	closed   bool

	readDeadline, writeDeadline time.Time
}

var _ net.Conn = (*conn)(nil)

func newConn(local, remote address, notify func()) *conn {
	c := &conn{local: local, remote: remote, notify: notify}
	c.changed = sync.NewCond(&c.mu)
	return c
}

// Read implements net.Conn.
func (c *conn) Read(p []byte) (int, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	err := c.await(&c.readDeadline, func() bool { return len(p) == 0 || len(c.received) > 0 || c.readErr != nil })
	switch {
	case err != nil:
		return 0, c.fail("read", err)
	case len(p) > 0 && len(c.received) == 0:
		return 0, c.fail("read", c.readErr)
	}
	if len(c.received) >= socketBuffer {
		c.notify()
	}
	n := copy(p, c.received)
	c.received = c.received[n:]
	return n, nil
}

// Write implements net.Conn.
func (c *conn) Write(p []byte) (written int, _ error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if err := c.await(&c.writeDeadline, func() bool { return !c.writing }); err != nil {
		return 0, c.fail("write", err)
	}
	c.writing = true
	defer func() {
		c.writing = false
		c.changed.Broadcast()
	}()
	for written < len(p) {
		err := c.await(&c.writeDeadline, func() bool { return len(c.unsent) < socketBuffer || c.writeErr != nil })
		if err == nil {
			err = c.writeErr
		}
		if err != nil {
			return written, c.fail("write", err)
		}
		n := min(len(p)-written, socketBuffer-len(c.unsent))
		c.unsent = append(c.unsent, p[written:written+n]...)
		written += n
		c.notify()
	}
	return written, nil
}

// await waits, with mu held, until ready. The deadline may change meanwhile. As on a socket, a closed connection and
// a deadline that has passed take precedence over data.
func (c *conn) await(deadline *time.Time, ready func() bool) error {
	for {
		switch {
		case c.closed:
			return net.ErrClosed
		case !deadline.IsZero() && time.Until(*deadline) <= 0:
			return os.ErrDeadlineExceeded
		case ready():
			return nil
		case deadline.IsZero():
			c.changed.Wait()
		default:
			timer := time.AfterFunc(time.Until(*deadline), func() { c.update(func() {}) })
			c.changed.Wait()
			timer.Stop()
		}
	}
}

// update changes the connection and wakes its readers and writers.
func (c *conn) update(change func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	change()
	c.changed.Broadcast()
}

// fail wraps an error as package net does, by which clients decide whether to retry.
func (c *conn) fail(op string, err error) error {
	if err == io.EOF {
		return err
	}
	return &net.OpError{Op: op, Net: "tcp", Source: c.local, Addr: c.remote, Err: err}
}

// whileOpen is update for the application's calls, which fail once it has closed the connection.
func (c *conn) whileOpen(op string, change func()) (err error) {
	c.update(func() {
		if c.closed {
			err = c.fail(op, net.ErrClosed)
			return
		}
		change()
	})
	return err
}

// Close implements net.Conn. What has been written is still sent.
func (c *conn) Close() error {
	return c.whileOpen("close", func() {
		c.closed = true
		c.notify()
	})
}

// SetDeadline implements net.Conn.
func (c *conn) SetDeadline(t time.Time) error {
	return c.whileOpen("set", func() {
		c.readDeadline = t
		c.writeDeadline = t
	})
}

// SetReadDeadline implements net.Conn.
func (c *conn) SetReadDeadline(t time.Time) error {
	return c.whileOpen("set", func() { c.readDeadline = t })
}

// SetWriteDeadline implements net.Conn.
func (c *conn) SetWriteDeadline(t time.Time) error {
	return c.whileOpen("set", func() { c.writeDeadline = t })
}

// LocalAddr implements net.Conn.
func (c *conn) LocalAddr() net.Addr { return c.local }

// RemoteAddr implements net.Conn.
func (c *conn) RemoteAddr() net.Addr { return c.remote }

// pending returns what the Link has yet to send, and whether the application has closed the connection.
func (c *conn) pending() (unsent []byte, closed bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.unsent, c.closed
}

// takeSent removes bytes from the send buffer. It wakes no writer, because it is not the application's turn.
func (c *conn) takeSent(n int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.unsent = c.unsent[n:]
}

func (c *conn) unread() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return len(c.received)
}
