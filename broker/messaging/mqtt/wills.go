package mqtt

import (
	"slices"

	"github.com/weirmq/weir/broker/internal/access"
	"github.com/weirmq/weir/broker/internal/access/acl"
	"github.com/weirmq/weir/broker/messaging/mqtt/mqttsession"
	"github.com/weirmq/weir/broker/tenant"
	"github.com/weirmq/weir/internal/host"
)

// A will is authorized when it is set, and again when it is published. A connection that ends does that itself. The
// owner of the session does it for a will that was delayed, or whose broker is gone.

func mayPublishWill(client *access.Client, topic string) bool {
	return client.Recheck("MQTT will", access.WriteTopic(client.Namespace.Add(acl.MQTTPrefix+topic))) == nil
}

// willAuthor returns what the session's owner needs to authorize the will later.
func (c *conn) willAuthor() *mqttsession.Author {
	return &mqttsession.Author{Holder: c.holder, Host: c.client.Host, StoredUser: c.client.HasStoredUser()}
}

// revokeWills makes commands discard the wills that their authors may no longer publish. The decision is part of the
// command, so that every replay of the log comes to the same state.
func (p *sessionPartition) revokeWills(sc *host.Scope, commands ...*mqttsession.Command) {
	revokes := func(c *mqttsession.Command) bool { return p.revokedWill(c) != mqttsession.Holder{} }
	if !slices.ContainsFunc(commands, revokes) {
		return
	}
	// The connection's broker may know a grant that this one has yet to see.
	p.s.deps.Gateway.Access.CatchUp(sc)
	for _, c := range commands {
		c.Revoked = p.revokedWill(c)
	}
}

// revokedWill returns the connection that has set the session's will, if the command could publish that will and its
// author has lost the right to it. Otherwise it returns the zero Holder.
func (p *sessionPartition) revokedWill(c *mqttsession.Command) (none mqttsession.Holder) {
	if c.Kind == mqttsession.Update || c.Kind == mqttsession.Disconnect && c.Clean {
		return none
	}
	var session mqttsession.Session
	p.Locked(func() {
		if stored := p.store.Session(c.Client); stored != nil {
			session = *stored
		}
	})
	will := session.Will
	if will == nil || will.Author == nil {
		return none
	}
	id := access.Identity{
		Principal: session.User, Host: will.Author.Host, Namespace: tenant.Of(c.Client),
		ID: propertiesOf(&will.Record).publisher,
	}
	if mayPublishWill(p.s.deps.Gateway.Access.Absent(id, will.Author.StoredUser), string(will.Key)) {
		return none
	}
	return will.Author.Holder
}
