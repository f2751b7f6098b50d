package groupcoord

import (
	"github.com/weirmq/weir/broker/internal/config/groupconfig"
	"github.com/weirmq/weir/broker/internal/groupcoord/group"
	"github.com/weirmq/weir/controller/clustersettings"
	"github.com/weirmq/weir/controller/metadata"
)

// timeouts returns the cluster's timeouts and limits for groups. Call it without a partition's mutex.
func (gs *Groups) timeouts() group.Timeouts {
	v := gs.topics.Settings()
	return group.Timeouts{
		InitialDelay: v.Duration(clustersettings.InitialDelay), Retention: v.Duration(clustersettings.OffsetRetention),
		SessionMin: v.Duration(clustersettings.MinSession), SessionMax: v.Duration(clustersettings.MaxSession),
		ConsumerSession:   v.Duration(clustersettings.ConsumerSession),
		ConsumerHeartbeat: v.Duration(clustersettings.ConsumerHeartbeat),
		ShareSession:      v.Duration(clustersettings.ShareSession),
		ShareHeartbeat:    v.Duration(clustersettings.ShareHeartbeat),

		MaxMembers: v.Int(clustersettings.ClassicSize), MaxConsumerMembers: v.Int(clustersettings.ConsumerSize),
		MaxShareMembers: v.Int(clustersettings.ShareSize), MaxMetadata: v.Int(clustersettings.OffsetMetadata),
	}
}

// Overrides returns the timeouts that are set for one group. Call it without a partition's mutex.
func (gs *Groups) Overrides(id string) group.Overrides {
	var c groupconfig.Config
	gs.member.Meta.Read(func(s *metadata.State) { c = groupconfig.Lookup(s, id) })
	return group.Overrides{
		ConsumerSession: c.ConsumerSession, ConsumerHeartbeat: c.ConsumerHeartbeat,
		ShareSession: c.ShareSession, ShareHeartbeat: c.ShareHeartbeat,
	}
}
