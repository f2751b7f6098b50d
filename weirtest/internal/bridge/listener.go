package bridge

import (
	"fmt"
	"net"
	"net/netip"
	"os"
	"strconv"
	"sync"
	"syscall"

	"github.com/weirmq/weir/internal/host"
)

// listener is the application's end of a listening socket.
type listener struct {
	client *Client
	addr   *net.TCPAddr
	socket host.Listener // belongs to the world

	mu       sync.Mutex
	changed  *sync.Cond
	accepted []*conn // that the application has not taken yet
	closed   bool
}

// Listen accepts connections on a port of the client's machine. Only the application may call it.
func (c *Client) Listen(addr string) (net.Listener, error) {
	l := &listener{client: c}
	l.changed = sync.NewCond(&l.mu)
	var err error
	c.bridge.Call(func() { err = l.open(addr) })
	if err != nil {
		return nil, &net.OpError{Op: "listen", Net: "tcp", Addr: address(addr), Err: err}
	}
	return l, nil
}

func (l *listener) open(addr string) error {
	c := l.client
	name, port, err := net.SplitHostPort(addr)
	if err != nil {
		return err
	}
	if _, err := strconv.ParseUint(port, 10, 16); err != nil {
		return fmt.Errorf("the port %q is not a number below 65536", port)
	}
	if c.isKilled || !isLocal(name) && name != c.name && name != c.ip.String() {
		return os.NewSyscallError("bind", syscall.EADDRNOTAVAIL)
	}
	h := c.machine.Host()
	l.socket, err = h.Network().Listen(":" + port)
	if err != nil {
		return socketError("bind", err)
	}
	_, port, _ = net.SplitHostPort(l.socket.Addr()) // the simulator has made this address
	l.addr = net.TCPAddrFromAddrPort(netip.MustParseAddrPort(c.ip.String() + ":" + port))
	c.ports = append(c.ports, port)
	h.Go(nil, "application.accept", func(sc *host.Scope) { l.serve(h, sc) })
	return nil
}

// serve completes connections, as the kernel does before the application accepts them.
func (l *listener) serve(h host.Host, sc *host.Scope) {
	for {
		socket, err := l.socket.Accept(sc)
		if err != nil {
			return
		}
		link := l.client.newLink(address(l.addr.String()), address(socket.Peer().Addr))
		link.isToClient = true
		h.Go(nil, "application.send", func(sc *host.Scope) { link.run(h, sc, socket) })
		l.client.bridge.deliver(func() { l.add(link.conn) })
	}
}

func (l *listener) add(c *conn) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.closed {
		_ = c.Close() // it is new, so this cannot fail
		return
	}
	l.accepted = append(l.accepted, c)
	l.changed.Broadcast()
}

// Accept implements net.Listener. A kill does not end it, because servers take its error for a reason to exit, and
// that would end the whole run.
func (l *listener) Accept() (net.Conn, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for !l.closed && len(l.accepted) == 0 {
		l.changed.Wait()
	}
	if l.closed {
		return nil, &net.OpError{Op: "accept", Net: "tcp", Addr: l.addr, Err: net.ErrClosed}
	}
	c := l.accepted[0]
	l.accepted = l.accepted[1:]
	return c, nil
}

// Close implements net.Listener.
func (l *listener) Close() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.closed {
		return &net.OpError{Op: "close", Net: "tcp", Addr: l.addr, Err: net.ErrClosed}
	}
	l.closed = true
	for _, c := range l.accepted {
		_ = c.Close() // nobody else has it
	}
	l.changed.Broadcast()
	l.client.bridge.Post(func() { _ = l.socket.Close() }) // a kill may have closed it
	return nil
}

// Addr implements net.Listener.
func (l *listener) Addr() net.Addr { return l.addr }
