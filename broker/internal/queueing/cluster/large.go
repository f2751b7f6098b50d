package cluster

import (
	"github.com/weirmq/weir/broker/internal/queueing/queuedef"
	"github.com/weirmq/weir/broker/internal/queueing/queuerpc"
	"github.com/weirmq/weir/host"
	"github.com/weirmq/weir/internal/transfer"
	"github.com/weirmq/weir/metadata"
)

// This file admits the large messages that forward.Reader.ReadAdmitted does not: those that another broker leads.

// LimitSize makes a leader on another broker withhold large messages. A leader on this one admits what it reads.
func (c *Client) LimitSize(size *queuerpc.Size, topic metadata.UUID, partition int32) {
	member := c.Member
	t := c.Topics.ByID(topic)
	isRemote := member.Failover() && t != nil && t.Has(partition) && t.Partitions[partition].Leader != member.NodeID
	if isRemote && c.Has(SizeLimits) {
		size.MessageMax = queuedef.OrdinaryBytesMax
	}
}

// AdmitWithheld waits for the memory of up to count messages like one that was withheld, and lets a request ask for
// them. It waits no longer than a leader would, because settlements may wait behind it, and then returns nil.
func (c *Client) AdmitWithheld(
	sc *host.Scope, size *queuerpc.Size, topic metadata.UUID, withheld, count int,
) *transfer.Hold {
	owner := ""
	if t := c.Topics.ByID(topic); t != nil {
		owner = string(c.Namespace(t.Name))
	}
	room := max(withheld, min(withheld*count, size.MaxBytes))
	hold := c.Forwarder.AdmitRemote(sc, owner, room, c.Now().Add(queuerpc.SearchTimeout))
	if hold != nil {
		size.MessageMax = room
		size.MaxBytes = min(size.MaxBytes, room)
	}
	return hold
}
