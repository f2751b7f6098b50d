package mqtt

import (
	"fmt"
	"slices"

	"github.com/weirmq/weir/broker/internal/access"
	"github.com/weirmq/weir/broker/internal/access/acl"
	"github.com/weirmq/weir/broker/messaging/mqtt/mqttproto"
)

// unreadableDealsMax is how often a shared message is dealt to brokers whose members may not read it, before it is
// dropped. Keeping it for ever would stall a subscription whose filter also matches a topic that is denied to all.
const unreadableDealsMax = 8

// entitledMembers returns the members, except those that have lost the right to the group or to all topics of the
// filter. Those get nothing, so the messages wait for other members.
func (sh *share) entitledMembers() []*subscription {
	return slices.DeleteFunc(sh.currentMembers(), sh.isRevoked)
}

func (sh *share) isRevoked(member *subscription) bool {
	c := member.feed.c
	rights := c.client.Permissions()
	if rights.Unrestricted() {
		return false
	}
	return !rights.May(acl.Read, acl.Group, c.resource(mqttproto.SharePrefix+sh.queue.Group)) ||
		!rights.MayReadFilter(c.resource(sh.queue.Filter.Expression))
}

// reportRevoked logs a member that has lost its rights, because MQTT cannot tell a client that one of its subscriptions
// has stopped.
func (sh *share) reportRevoked() {
	members := sh.currentMembers()
	if i := slices.IndexFunc(members, sh.isRevoked); i >= 0 {
		sh.s.warn("a member of a shared MQTT subscription gets no messages; it lacks Read on the group or on the topics",
			"principal", members[i].feed.c.client.Principal, "share", fmt.Sprintf("%.200s", sh.queue.Group))
	}
}

func (c *conn) mayRead(rights access.Permissions, m *message) bool {
	return rights.Unrestricted() || rights.May(acl.Read, acl.Topic, c.resource(m.Topic))
}

// deal gives a message to the next member that may read it and has room. It reports false if the message has to wait.
func (k *shareConsumer) deal(members []*subscription, m *message, l *lease) bool {
	readers := 0
	turn := k.turn.Load() // once, or an Offer of another partition could make this one skip the only reader
	for range members {
		turn++
		member := members[turn%uint64(len(members))]
		if c := member.feed.c; !c.mayRead(c.client.Permissions(), m) {
			continue
		}
		if member.feed.offerShared(member, m, l) {
			k.turn.Store(turn)
			return true
		}
		readers++
	}
	switch {
	case readers == len(members): // all may read it, but none has room
		return false
	case readers > 0 || len(k.entitledMembers()) == 0:
		// Pause, because the members that may not read the message still have room, and would fetch it again at once.
		k.pausedUntil.Store(int64(k.s.h.Now().Add(sharePause)))
		return false
	}
	// No member here may read the message. In a cluster, release it for the members on other brokers, a limited number of
	// times. Otherwise accept it, which drops it.
	othersMayRead := k.s.deps.Member.Failover() && l.receipt.Count < unreadableDealsMax
	l.end(!othersMayRead)
	return true
}
