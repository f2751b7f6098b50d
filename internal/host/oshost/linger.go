package oshost

import (
	"io"
	"net"
	"os"
	"sync"
	"syscall"
	"time"
)

const (
	// lingerTime is how long after the last write a client may still need to read it.
	lingerTime = time.Second
	// lingerersMax bounds the descriptors that are open beyond the limit on connections.
	lingerersMax = 256
)

// lingerers keeps closed connections half open, so that their clients get the last responses. The kernel resets a
// closed socket that has or receives input. A client that is still sending then fails before it reads its
// acknowledgements, and sends those records again.
type lingerers struct {
	mu    sync.Mutex
	count int
	idle  chan struct{} // closed when count returns to 0
}

// close closes c. Until the deadline, or until the peer closes too, a duplicate of its socket discards the input.
func (l *lingerers) close(c *net.TCPConn, deadline time.Time) error {
	if !l.add() {
		return c.Close()
	}
	duplicate, err := c.File()
	if err != nil { // c is closed already, or no descriptor is free
		l.done()
		return c.Close()
	}
	err = c.Close()
	go func() {
		defer l.done()
		discardInput(duplicate, deadline)
	}()
	return err
}

// discardInput ends the output of a socket, reads until the peer does the same, and closes it. Every error means that
// the connection is over, so none is reported.
func discardInput(socket *os.File, deadline time.Time) {
	defer func() { _ = socket.Close() }()
	raw, err := socket.SyscallConn()
	if err != nil || socket.SetReadDeadline(deadline) != nil {
		return
	}
	_ = raw.Control(func(fd uintptr) { _ = syscall.Shutdown(int(fd), syscall.SHUT_WR) })
	_, _ = io.Copy(io.Discard, socket)
}

func (l *lingerers) add() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.count == lingerersMax {
		return false
	}
	if l.count == 0 {
		l.idle = make(chan struct{})
	}
	l.count++
	return true
}

func (l *lingerers) done() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.count--
	if l.count == 0 {
		close(l.idle)
	}
}

// AwaitClosedConnections returns once the clients of closed connections have had time to read their last responses. A
// process calls it after Close, because its exit would reset them.
func (h *Host) AwaitClosedConnections() {
	h.lingerers.mu.Lock()
	idle := h.lingerers.idle
	h.lingerers.mu.Unlock()
	if idle != nil {
		<-idle
	}
}
