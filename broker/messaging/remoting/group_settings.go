package remoting

import (
	"github.com/weirmq/weir/broker/internal/config/groupconfig"
	"github.com/weirmq/weir/broker/internal/replica"
	"github.com/weirmq/weir/broker/internal/session"
	"github.com/weirmq/weir/broker/messaging/queueing/bus"
	wire "github.com/weirmq/weir/broker/messaging/remoting/remotingwire"
	"github.com/weirmq/weir/controller/metadata"
)

// settingsOf takes the stored name of a group.
func settingsOf(member *session.Member, group string) (settings groupconfig.RocketMQ) {
	member.Meta.Read(func(state *metadata.State) { settings = groupconfig.LookupRocketMQ(state, group) })
	return settings
}

// RefusePausedGroup fails if an administrator has stopped deliveries to a group. It takes the stored name.
func (s *Server) RefusePausedGroup(group string) error {
	if settingsOf(s.Member, group).Consume {
		return nil
	}
	return replica.Explain(bus.ErrDenied, "the group's consumeEnable is false; mqadmin updateSubGroup -s true sets it")
}

// checkGroupSettings fails if the group's settings forbid a pull.
func (k *call) checkGroupSettings() error {
	g := k.queue.group
	k.c.mu.Lock()
	broadcasts := g.profile.Broadcasts
	k.c.mu.Unlock()
	if broadcasts && !settingsOf(k.s.Member, g.name).Broadcast {
		return refuse(wire.NoPermission,
			"the group's consumeBroadcastEnable is false; mqadmin updateSubGroup -d true sets it")
	}
	return k.s.RefusePausedGroup(g.name)
}

// retryLimit returns how often a message is retried. As in RocketMQ, the client's limit overrides the group's.
func (k *call) retryLimit(group string) int64 {
	settings := settingsOf(k.s.Member, k.c.nc.Client().Namespace.Add(weirName(group)))
	return k.optional("maxReconsumeTimes", int64(settings.Retries))
}
