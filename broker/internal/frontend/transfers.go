package frontend

import (
	"time"

	"github.com/weirmq/weir/broker/internal/access"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/transfer"
)

// Transfers holds the memory budgets for bytes that are being received or sent, which takes as long as the client makes
// it. A connection reserves from a budget through a transfer.Hold. The budgets are separate so that a task may wait for
// one while it holds an earlier one: Logins or Inbound, then the RequestMemory, then Remote or Gathered, then Outbound.
type Transfers struct {
	Logins   *transfer.Budget // what arrives before its sender is authenticated
	Inbound  *transfer.Budget // requests, until they are whole and have their RequestMemory
	Remote   *transfer.Budget // large messages of queues, on their way from a leader on another broker
	Gathered *transfer.Budget // the offsets of share groups, while a request waits for the rest from other brokers
	Outbound *transfer.Budget // responses, from before they are built until they are written
}

// NewTransfers returns the budgets that go with so much request memory.
func NewTransfers(h host.Host, requestMemory int64) Transfers {
	return Transfers{
		Logins:   transfer.NewBudget(h, requestMemory/4),
		Inbound:  transfer.NewBudget(h, requestMemory),
		Remote:   transfer.NewBudget(h, requestMemory/4),
		Gathered: transfer.NewBudget(h, requestMemory/4),
		Outbound: transfer.NewBudget(h, requestMemory/2),
	}
}

// Used returns the bytes that all budgets hold.
func (t Transfers) Used() int64 {
	return t.Logins.Used() + t.Inbound.Used() + t.Remote.Used() + t.Gathered.Used() + t.Outbound.Used()
}

// transferOwner returns a client's tenant, or else its user, or else its address.
func transferOwner(client *access.Client) string {
	switch {
	case client.Namespace != "":
		return string(client.Namespace)
	case client.Principal != access.Anonymous:
		return client.Principal
	}
	return client.Host
}

// NewPeer returns a transfer.Peer that measures the progress of one direction of the connection. The connection is
// aborted if it stalls while others wait for its memory.
func (c *Conn) NewPeer(patience time.Duration) *transfer.Peer {
	return transfer.NewPeer(c.gateway.h, patience, c.evict)
}

func (c *Conn) evict() {
	g := c.gateway
	if suppressed, ok := g.refusals.Admit(g.h.Now()); ok {
		g.h.Log().Warn("closing a connection that has stalled while others wait for its memory; "+
			"check the client and its network, or raise --memory",
			"client", c.description.Address, "listener", c.Listener.Name, "suppressed", suppressed)
	}
	c.Abort()
}

// LoginHold returns an empty hold for bytes whose sender is not authenticated yet. They count for its address.
func (c *Conn) LoginHold() *transfer.Hold { return c.LoginHoldOf(c.NewPeer(transfer.Patience)) }

// LoginHoldOf is LoginHold for a front end that measures the sender itself.
func (c *Conn) LoginHoldOf(sender *transfer.Peer) *transfer.Hold {
	return c.gateway.Transfers.Logins.NewHold(c.slot.ip, sender)
}

// RequestHold returns an empty hold for a request that is arriving.
func (c *Conn) RequestHold(client *access.Client, sender *transfer.Peer) *transfer.Hold {
	return c.gateway.Transfers.Inbound.NewHold(transferOwner(client), sender)
}

// GatherHold returns an empty hold for what a request collects from other brokers before it builds its response.
func (c *Conn) GatherHold(client *access.Client) *transfer.Hold {
	return c.gateway.Transfers.Gathered.NewHold(transferOwner(client), nil)
}

// ResponseHold returns an empty hold for a response that is yet to be built.
func (c *Conn) ResponseHold(client *access.Client, receiver *transfer.Peer) *transfer.Hold {
	return c.gateway.Transfers.Outbound.NewHold(transferOwner(client), receiver)
}

// DeliveryHold is ResponseHold for the messages of queues. A queue's leader admits them for its tenant when it reads
// them, so they go on counting for that owner, with transfer.Hold.Force. client may be nil.
func (c *Conn) DeliveryHold(client *access.Client, receiver *transfer.Peer) *transfer.Hold {
	return c.gateway.Transfers.Outbound.NewHold(string(namespaceOf(client)), receiver)
}
