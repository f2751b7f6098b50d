package frontend

import (
	"errors"
	"time"

	"github.com/weirmq/weir/broker/internal/access"
	"github.com/weirmq/weir/broker/internal/replica"
	"github.com/weirmq/weir/broker/tenant"
)

// Admit assigns the connection to a client. Call it after each login, or else after Identify. The connection counts
// towards the client's tenant until Close, and is ended if the client's access is revoked (see AbortRevoked). The error
// is access.ErrTenantLimit or access.ErrDenied, with a text for the client. Any task may call it. With
// Protocol.MetersRequests, Admit takes no lock unless the tenant changes.
func (c *Conn) Admit(client *access.Client) error {
	if previous := c.client.Load(); namespaceOf(previous) != client.Namespace {
		if err := c.gateway.changeTenant(c, client); err != nil {
			return err
		}
	} else if !c.client.CompareAndSwap(previous, client) {
		return c.Admit(client)
	}
	if err := client.CheckStanding(); err != nil { // last, so that either this or AbortRevoked sees a change
		return err
	}
	if c.metered && (client.Principal != access.Anonymous || !c.Listener.Security.RequiresLogin()) {
		c.gateway.Meter.Open(&c.Tab, client.Namespace.Name())
	}
	return nil
}

// Client returns the latest client that was admitted, or nil.
func (c *Conn) Client() *access.Client { return c.client.Load() }

func namespaceOf(client *access.Client) tenant.Namespace {
	if client == nil {
		return ""
	}
	return client.Namespace
}

// changeTenant counts a connection for the tenant of another client.
func (g *Gateway) changeTenant(c *Conn, client *access.Client) error {
	t := client.Tenant()
	g.mu.Lock()
	defer g.mu.Unlock()
	if _, open := g.conns[c.id]; !open {
		return nil
	}
	if t != nil && namespaceOf(c.Client()) != t.Namespace {
		if limit := t.Limits[tenant.Connections]; limit > 0 && g.byTenant[t.Namespace] >= limit {
			return replica.Explain(access.ErrTenantLimit,
				t.Refusal(tenant.Connections, "connections to each broker", "close unused clients"))
		}
	}
	g.countForTenant(c.client.Swap(client), -1)
	g.countForTenant(client, 1)
	return nil
}

// countForTenant needs g.mu. client may be nil.
func (g *Gateway) countForTenant(client *access.Client, change int64) {
	n := namespaceOf(client)
	if n == "" {
		return
	}
	g.byTenant[n] += change
	if g.byTenant[n] == 0 {
		delete(g.byTenant, n)
	}
}

// revokedGrace lets a user that deletes itself get the response. It is half of the time that a revocation may take.
const revokedGrace = time.Second

// AbortRevoked closes the connections of clients that may do nothing any more, so that they log in anew.
func (g *Gateway) AbortRevoked() {
	for _, c := range g.openConns() {
		client := c.Client()
		if client == nil {
			continue
		}
		switch err := client.CheckStanding(); {
		case err == nil:
		case errors.Is(err, access.ErrKeyDeleted) && !c.metered: // each request is verified, and the next may have a new key
		case errors.Is(err, access.ErrUserDeleted), errors.Is(err, access.ErrKeyDeleted):
			c.dismissWithin(revokedGrace)
		default:
			c.Abort()
		}
	}
}
