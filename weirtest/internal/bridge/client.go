package bridge

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"slices"
	"syscall"
	"time"

	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/sim"
)

// Client is a simulated machine on which a process of the application runs.
type Client struct {
	bridge  *Bridge
	name    string
	ip      netip.Addr
	machine *sim.Machine
	watch   func(*Link) Watcher

	// These belong to the world.
	links    []*Link
	dialing  []*dial
	ports    []string // on which it has listened
	isKilled bool
}

// dial is a connection attempt.
type dial struct {
	link   *Link
	result chan error
}

// ErrUnknownAddress is the error of a dial that can never succeed, because nothing in the world has that address.
var ErrUnknownAddress = errors.New("the address is not in the simulation")

// firstIP begins a range that is reserved for benchmarks (RFC 2544), so no real server has such an address.
var firstIP = netip.MustParseAddr("198.18.0.1")

// NewClient boots a machine, which other clients reach by its name or its IP address. It takes both over from an
// earlier client with that name, as the successor of a process does. watch, unless nil, is called in the world for
// each connection to a machine that is not a client. Only the world may call NewClient.
func (b *Bridge) NewClient(name string, watch func(*Link) Watcher) *Client {
	machine := b.world.Machine(fmt.Sprint("client", len(b.world.Machines())))
	machine.Boot(nil)
	c := &Client{bridge: b, name: name, ip: firstIP, machine: machine, watch: watch}
	for i, other := range b.clients {
		if other.name == name {
			b.clients[i] = c
			return c
		}
		c.ip = c.ip.Next()
	}
	b.clients = append(b.clients, c)
	return c
}

// Name returns the name that the client was given.
func (c *Client) Name() string { return c.name }

// MachineName returns the client's name in the simulated network.
func (c *Client) MachineName() string { return c.machine.Name() }

// Dial connects to a listener of the world or of a client. Only the application may call it.
func (c *Client) Dial(ctx context.Context, addr string) (net.Conn, error) {
	link := c.newLink(address(c.ip.String()+":0"), address(addr))
	err := ctx.Err()
	if err == nil {
		d := &dial{link: link, result: make(chan error, 1)}
		c.bridge.Post(func() { c.beginDial(d) })
		select {
		case err = <-d.result:
		case <-ctx.Done():
			err = ctx.Err()
		}
	}
	if err != nil {
		_ = link.conn.Close() // an attempt that is under way may still succeed
		return nil, &net.OpError{Op: "dial", Net: "tcp", Addr: address(addr), Err: err}
	}
	return link.conn, nil
}

func (c *Client) newLink(local, remote address) *Link {
	link := &Link{client: c}
	link.conn = newConn(local, remote, func() { c.bridge.Post(link.wake) })
	return link
}

func (c *Client) beginDial(d *dial) {
	c.dialing = append(c.dialing, d)
	if c.isKilled {
		c.endDial(d, errKilled)
		return
	}
	h := c.machine.Host()
	h.Go(nil, "application.send", func(sc *host.Scope) {
		socket, err := c.connect(h, sc, d.link)
		c.endDial(d, err)
		if err == nil {
			d.link.run(h, sc, socket)
		}
	})
}

// connectTimeout stands for the timeout of a library's own dialer, which is lost when the library is given another.
// It is that of franz-go and of kafka-go's reader.
const connectTimeout = 10 * time.Second

// connect tries again while the peer does not respond, as TCP repeats its SYN.
func (c *Client) connect(h host.Host, sc *host.Scope, link *Link) (host.Conn, error) {
	for givesUpAt := h.Now().Add(connectTimeout); ; {
		addr, err := c.resolve(link)
		if err != nil {
			return nil, err
		}
		socket, err := h.Network().Dial(sc, addr)
		if err == nil {
			return socket, nil
		}
		_, isAbandoned := link.conn.pending()
		if !errors.Is(err, host.ErrTimeout) || isAbandoned || h.Now() >= givesUpAt {
			return nil, socketError("connect", err)
		}
	}
}

// resolve returns the address in the simulated network that a link leads to now.
func (c *Client) resolve(link *Link) (string, error) {
	name, port, err := net.SplitHostPort(link.Addr())
	if err != nil {
		return "", ErrUnknownAddress
	}
	if peer := c.findClient(name, port); peer != nil {
		link.isToClient = true
		return peer.MachineName() + ":" + port, nil
	}
	machine, isKnown := c.bridge.Resolve(name)
	if !isKnown {
		return "", ErrUnknownAddress
	}
	return machine + ":" + port, nil
}

// findClient returns the client that has an address, if any. A local port on which the client has never listened is
// more likely the default address of a real server.
func (c *Client) findClient(name, port string) *Client {
	if isLocal(name) && slices.Contains(c.ports, port) {
		return c
	}
	for _, other := range c.bridge.clients {
		if other.name == name || other.ip.String() == name {
			return other
		}
	}
	return nil
}

func isLocal(name string) bool {
	ip := net.ParseIP(name)
	return name == "" || name == "localhost" || ip.IsLoopback() || ip.IsUnspecified()
}

var errKilled = os.NewSyscallError("connect", syscall.ENETDOWN)

func (c *Client) endDial(d *dial, err error) {
	c.dialing = slices.DeleteFunc(c.dialing, func(other *dial) bool { return other == d })
	c.bridge.deliver(func() { d.result <- err })
}

func (c *Client) forget(l *Link) {
	c.links = slices.DeleteFunc(c.links, func(other *Link) bool { return other == l })
}

// Kill resets the client's connections at both ends, drops what it has not sent or read, and fails every later dial.
// Its machine refuses connections from then on. Only the world may call it.
func (c *Client) Kill() {
	c.isKilled = true
	for _, l := range c.links {
		l.deliver(func() { l.conn.received = nil })
		l.breakReads(socketError("read", host.ErrReset))
	}
	for _, d := range slices.Clone(c.dialing) {
		c.endDial(d, errKilled)
	}
	c.machine.KillWith(sim.KeepUnsynced)
	c.machine.Boot(nil)
}
