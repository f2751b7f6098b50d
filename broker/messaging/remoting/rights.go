package remoting

import (
	"maps"
	"slices"

	"github.com/weirmq/weir/broker/internal/access"
	"github.com/weirmq/weir/broker/internal/access/acl"
	"github.com/weirmq/weir/internal/host"
)

// recheckPull checks the client's rights again before a pull delivers, because the pull may have waited for long.
func (k *call) recheckPull() error {
	if err := k.client.Recheck(requestName, access.ReadGroup(k.queue.group.name)); err != nil {
		return err
	}
	if err := k.checkGroupSettings(); err != nil {
		return err
	}
	return k.authorize(k.request.Fields.Get("topic"), acl.Read)
}

// watchMember takes a member out of its group once it loses the right to read the group. Clients divide the queues
// among all members, so this member's share would otherwise stay unread. c.mu is held.
func (c *conn) watchMember(g *consumer) {
	if g.unwatch != nil {
		g.unwatch()
	}
	leave := func(sc *host.Scope, _ error) { c.leave(sc, g.name) }
	g.unwatch = c.nc.Client().Watch(requestName, leave, access.ReadGroup(g.name))
}

// adoptKey is called when a request has another access key than the previous one. It makes the connection's groups
// depend on the new key, so that the old one can be deleted.
func (k *call) adoptKey() {
	c := k.c
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, name := range slices.Sorted(maps.Keys(c.groups)) {
		if g := c.groups[name]; g.member != nil {
			c.watchMember(g)
		}
	}
	for _, group := range slices.Sorted(maps.Keys(c.producers)) {
		stop := c.producers[group]
		stop()
		c.offerForChecks(group, k.request.Encoding)
	}
}
