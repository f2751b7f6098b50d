package bus

import (
	"github.com/weirmq/weir/broker/internal/access/quota"
	"github.com/weirmq/weir/broker/internal/replica"
	"github.com/weirmq/weir/broker/messaging/queueing/queuedef"
	"github.com/weirmq/weir/broker/tenant"
	"github.com/weirmq/weir/internal/host"
)

// A stored name is the client's name with the prefixes of its tenant and its virtual host. Each call turns its client's
// names into stored ones first, and authorizes those. A name that a call fails to convert is outside the tenant's
// namespace, and so is denied.

func (c Client) namespace() tenant.Namespace {
	if c.client == nil {
		return ""
	}
	return c.client.Namespace + tenant.Namespace(c.hostPrefix)
}

// stored returns the stored name of a queue, a group or an exchange.
func (c Client) stored(name string) string { return c.namespace().Add(name) }

// visible is the inverse of stored. It is empty for a name outside the namespace, which an operator may have set.
func (c Client) visible(stored string) string {
	if !c.namespace().Owns(stored) {
		return ""
	}
	return c.namespace().Strip(stored)
}

func (c Client) storedQueue(q Queue) Queue {
	q.Name, q.Group = c.stored(q.Name), c.stored(q.Group)
	return q
}

// storedPrefix is stored for the prefix of a listing, which may be empty.
func (c Client) storedPrefix(prefix string) string { return string(c.namespace()) + prefix }

// visibleTarget returns dead-letter settings with the client's name of their queue. It returns none if that queue is
// outside the client's namespace.
func (c Client) visibleTarget(target DeadLetter) DeadLetter {
	if !c.namespace().Owns(target.Queue) && target.Queue != "" {
		return DeadLetter{}
	}
	target.Queue = c.visible(target.Queue)
	return target
}

func (c Client) visibleInfo(info Info) Info {
	info.Name, info.DeadLetter = c.visible(info.Name), c.visibleTarget(info.DeadLetter)
	return info
}

// visibleExchange returns x with the client's names. It changes the bindings in place.
func (c Client) visibleExchange(x Exchange) Exchange {
	x.Name = c.visible(x.Name)
	for i := range x.Bindings {
		x.Bindings[i].Queue = c.visible(x.Bindings[i].Queue)
	}
	return x
}

// hide removes the client's prefix from the names in the text of an error, which may be nil.
func (c Client) hide(err error) error {
	if err == nil || c.namespace() == "" {
		return err
	}
	if text := c.namespace().Hide(err.Error()); text != err.Error() {
		return replica.Explain(err, text)
	}
	return err
}

// exchangeResource returns the ACL resource of an exchange. It keeps the tenant's prefix in front, so that one prefixed
// ACL covers all that a tenant has. The resource is the same for every client, so an ACL on the prefix "exchange:"
// covers no tenant's exchange.
func (c Client) exchangeResource(stored string) string {
	if stored == "" {
		return c.stored(queuedef.ExchangePrefix)
	}
	return queuedef.ExchangeResource(stored)
}

// beginWrite waits for the client's produce quota. It fails with ErrLimit if the client's tenant has used up its
// storage.
func (c Client) beginWrite(sc *host.Scope) error {
	if c.client != nil {
		if err := c.client.CheckStorage(); err != nil {
			return replica.Explain(ErrLimit, err.Error())
		}
	}
	return c.awaitQuota(sc, quota.Produce)
}
