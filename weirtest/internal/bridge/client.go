package bridge

import (
	"context"
	"fmt"
	"net"
	"os"
	"slices"
	"syscall"

	"github.com/weirmq/weir/host"
	"github.com/weirmq/weir/sim"
)

// Client is a simulated machine from which the application dials.
type Client struct {
	bridge    *Bridge
	name      string
	machine   *sim.Machine
	onRequest func(*Link)

	// These belong to the world.
	links   []*Link
	dialing []*dial
}

// dial is a connection attempt.
type dial struct {
	link   *Link
	result chan error
}

// NewClient boots a machine. onRequest is called in the world before each piece of data that the application sends.
// Only the world may call it.
func (b *Bridge) NewClient(name string, onRequest func(*Link)) *Client {
	// Two clients may have one name, as a process and its successor do.
	machine := b.world.Machine(fmt.Sprint("client", len(b.world.Machines())))
	machine.Boot(nil)
	return &Client{bridge: b, name: name, machine: machine, onRequest: onRequest}
}

// MachineName returns the client's name in the simulated network.
func (c *Client) MachineName() string { return c.machine.Name() }

// Dial connects to a listener of the world. Only the application may call it.
func (c *Client) Dial(ctx context.Context, addr string) (net.Conn, error) {
	link := &Link{client: c}
	link.conn = newConn(address(c.MachineName()+":0"), address(addr), func() { c.bridge.Post(link.wake) })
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

func (c *Client) beginDial(d *dial) {
	c.dialing = append(c.dialing, d)
	if !c.machine.Alive() {
		c.endDial(d, errKilled)
		return
	}
	h := c.machine.Host()
	h.Go(nil, "application.send", func(sc *host.Scope) {
		socket, err := h.Network().Dial(sc, d.link.Addr())
		if err != nil {
			c.endDial(d, socketError("connect", err))
			return
		}
		d.link.socket = socket
		d.link.sender = h.Parker()
		d.link.receiver = h.Parker()
		c.links = append(c.links, d.link)
		c.endDial(d, nil)
		h.Go(nil, "application.receive", d.link.receive)
		d.link.send(sc)
	})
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
// Only the world may call it.
func (c *Client) Kill() {
	for _, l := range c.links {
		l.deliver(func() { l.conn.received = nil })
		l.breakReads(socketError("read", host.ErrReset))
	}
	for _, d := range slices.Clone(c.dialing) {
		c.endDial(d, errKilled)
	}
	c.machine.KillWith(sim.KeepUnsynced)
}
