package frontend

import (
	"sync/atomic"

	"github.com/weirmq/weir/broker/internal/access"
	"github.com/weirmq/weir/broker/internal/frontend/holdback"
	"github.com/weirmq/weir/broker/internal/frontend/metering"
	"github.com/weirmq/weir/internal/host"
)

// Conn is an admitted client connection. It counts towards the broker's limits until Close.
type Conn struct {
	host.Conn
	Listener *Listener
	Counters *Counters
	// Scope ends when the connection is canceled, aborted or closed, or the broker ends.
	Scope *host.Scope
	// Tab is what the client's tenant is charged for. Admit opens it. Read, Write, Writev and CountRequest count on it.
	Tab metering.Tab
	// Tunneled is set if the client is connected to an entry broker in its own zone, which relays its frames.
	Tunneled bool
	Pipeline Pipeline
	// Flow finds out whether the client is held back. The front end tells it of publishes and acknowledgements.
	Flow holdback.Tracker

	gateway *Gateway
	id      uint64 // in the order of arrival
	slot    connSlot
	role    portRole
	metered bool // its protocol leaves metering to Tab
	cancel  func()
	onDrain atomic.Pointer[func(until host.Time)]
	client  atomic.Pointer[access.Client] // see Admit

	readsContinuously bool // see Protocol

	followsMetadata bool        // see Protocol
	shed            atomic.Bool // Shed or Dismiss is ending the connection
	suspended       atomic.Bool
	onSuspend       hook
	hintTaker       atomic.Pointer[HintTaker]
	mobility        mobility

	description Description // without its Name and Software
	name        atomic.Pointer[clientName]
	rack        atomic.Pointer[string] // see SetRack
	software    atomic.Pointer[string] // see SetSoftware
	subnetZone  string

	unmatchedReported atomic.Bool // see reportUnmatchedZone

	in, out                   atomic.Int64 // bytes
	collectedIn, collectedOut int64        // the part that zoneMeter has counted; guarded by Gateway.mu
}

// hook is a function that a front end may set while the Gateway calls it.
type hook struct{ atomic.Pointer[func()] }

func (h *hook) call() {
	if f := h.Load(); f != nil {
		(*f)()
	}
}

// Identify returns the client before any login: the subject of its certificate, unless the listener requires a login,
// or else access.Anonymous. Call it after the first successful read, which completes a TLS handshake.
func (c *Conn) Identify() *access.Client {
	peer := c.Peer()
	client := c.gateway.Access.Unauthenticated(peer.Addr, c.Listener.Name)
	if peer.Name != "" && !c.Listener.Security.RequiresLogin() {
		return client.As(peer.Name)
	}
	return client
}

// LogLoginFailure logs why the client was not authenticated, at a limited rate.
func (c *Conn) LogLoginFailure(reason error) {
	c.gateway.Access.Users.LogLoginFailure(c.Peer().Addr, c.Listener.Name, reason)
}

// OnDrain replaces what the Gateway does when the broker stops, which is to end reads at once and writes at until. The
// function must not block. A drain may have begun before this call, so check Draining afterwards.
func (c *Conn) OnDrain(drain func(until host.Time)) { c.onDrain.Store(&drain) }

func (c *Conn) drain(until host.Time) {
	if drain := c.onDrain.Load(); drain != nil {
		(*drain)(until)
		return
	}
	c.SetDeadlines(c.gateway.h.Now(), until)
}

// Cancel ends Scope, and leaves the socket open.
func (c *Conn) Cancel() { c.cancel() }

// Abort ends Scope and closes the socket. Drain still waits for Close, so the front end can finish what the client left
// behind. Any task may call it.
func (c *Conn) Abort() {
	c.gateway.Meter.Close(&c.Tab) // first, so that no time is charged after the client has seen the end
	_ = c.Conn.Close()
	c.cancel() // last, so that the client never sees the errors of the requests that this interrupts
}

// Close is Abort, and gives the connection's slot back. It may be called repeatedly.
func (c *Conn) Close() error {
	c.Abort()
	c.gateway.remove(c)
	return nil
}

// CountRequest counts a request in the listener's metrics and on Tab.
func (c *Conn) CountRequest() {
	c.Counters.Requests.Add(1)
	c.Tab.Received(1, 0)
}

// Received counts requests and bytes for the client's tenant and zone. A front end that bypasses Read calls it.
func (c *Conn) Received(requests, bytes int) {
	c.in.Add(int64(bytes))
	c.Tab.Received(requests, bytes)
}

// Sent is like Received, for Write and Writev.
func (c *Conn) Sent(bytes int64) {
	c.out.Add(bytes)
	c.Tab.Sent(bytes)
}

func (c *Conn) transferred() int64 { return c.in.Load() + c.out.Load() }

// Read implements host.Conn.
func (c *Conn) Read(p []byte) (int, error) {
	n, err := c.ReadUncounted(p)
	c.Counters.BytesIn.Add(int64(n))
	c.Received(0, n)
	return n, err
}

// ReadUncounted is Read for a front end that calls Received itself.
func (c *Conn) ReadUncounted(p []byte) (int, error) {
	if c.readsContinuously {
		return c.Flow.Read(c.Conn, p)
	}
	return c.Conn.Read(p)
}

// Write implements host.Conn.
func (c *Conn) Write(p []byte) (int, error) {
	n, err := c.Conn.Write(p)
	c.Counters.BytesOut.Add(int64(n))
	c.Sent(int64(n))
	return n, err
}

// Writev implements host.Conn.
func (c *Conn) Writev(bufs [][]byte) (int64, error) {
	n, err := c.Conn.Writev(bufs)
	c.Counters.BytesOut.Add(n)
	c.Sent(n)
	return n, err
}
