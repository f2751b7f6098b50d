package frontend

import (
	"bytes"
	"encoding/binary"
	"errors"
	"io"

	"github.com/weirmq/weir/internal/host"
)

// Errors of Exchange.
var (
	ErrResponseTooLarge = errors.New("the response is too large")
	ErrNoResponse       = errors.New("the connection was closed without a response")
)

// AwaitAccepting reports whether the Gateway serves clients, and so can verify logins. A broker counts as started a
// moment before its task calls Accept, so AwaitAccepting waits for that call.
func (g *Gateway) AwaitAccepting(sc *host.Scope) bool {
	for !g.accepting.Load() && !g.Supervisor.Draining() {
		if g.h.Sleep(sc, acceptRetry) != nil {
			return false
		}
	}
	return !g.Supervisor.Draining()
}

// Exchange serves one Kafka request as a connection of its own, so that ACLs, tenants, quotas, connection limits and
// metering apply as to any other. The caller has authenticated peer.Name, which is empty for an anonymous client.
// Request and response begin with their size. The client is told each broker's first listener.
func (g *Gateway) Exchange(sc *host.Scope, peer host.Peer, request []byte, limit int) ([]byte, error) {
	c := &exchangeConn{peer: peer, request: bytes.NewReader(request), limit: limit}
	c.mu.Init(g.h)
	c.changed.Init(g.h, &c.mu)
	defer c.end()
	kafka := g.sockets[0].protocol // Kafka's listener is bound first
	protocol := kafka
	protocol.Serve = func(conn *Conn) {
		c.mu.Lock()
		c.cancel = conn.Cancel
		c.mu.Unlock()
		kafka.Serve(conn)
	}
	g.admit(c, &socket{protocol: protocol})
	c.mu.Lock()
	defer c.mu.Unlock()
	for !c.complete() {
		if c.err != nil {
			return nil, c.err
		}
		if err := c.changed.Wait(sc, 0); err != nil {
			return nil, err
		}
	}
	return c.response, nil
}

// exchangeConn is the connection of a client that sends one request, and waits for the response.
type exchangeConn struct {
	peer    host.Peer
	request *bytes.Reader
	limit   int

	mu       host.Mutex // guards the fields below
	changed  host.Cond
	response []byte
	err      error  // why the connection has ended
	cancel   func() // nil until the connection is served
}

func (c *exchangeConn) complete() bool {
	return len(c.response) >= 4 && len(c.response)-4 >= int(binary.BigEndian.Uint32(c.response))
}

// end also cancels the connection, which would otherwise stay for as long as a quota mutes it.
func (c *exchangeConn) end() {
	_ = c.Close()
	c.mu.Lock()
	cancel := c.cancel
	c.mu.Unlock()
	if cancel != nil {
		cancel()
	}
}

// Read blocks after the request until the connection ends, because an EOF would cancel the request.
func (c *exchangeConn) Read(p []byte) (int, error) {
	if c.request.Len() > 0 {
		return c.request.Read(p)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	for c.err == nil {
		_ = c.changed.Wait(nil, 0) // it has neither a scope nor a deadline to fail by
	}
	return 0, io.EOF
}

func (c *exchangeConn) Write(p []byte) (int, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	defer c.changed.Broadcast()
	if c.err == nil && len(c.response)+len(p) > c.limit {
		c.err = ErrResponseTooLarge
	}
	if c.err != nil {
		return 0, host.ErrClosed
	}
	c.response = append(c.response, p...)
	return len(p), nil
}

func (c *exchangeConn) Writev(bufs [][]byte) (total int64, _ error) {
	for _, p := range bufs {
		if _, err := c.Write(p); err != nil {
			return total, err
		}
		total += int64(len(p))
	}
	return total, nil
}

// SetDeadlines does nothing: writes never block, and the scope of Exchange bounds reads.
func (*exchangeConn) SetDeadlines(_, _ host.Time) {}

func (c *exchangeConn) Peer() host.Peer { return c.peer }

func (c *exchangeConn) Close() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.err == nil {
		c.err = ErrNoResponse
	}
	c.changed.Broadcast()
	return nil
}
