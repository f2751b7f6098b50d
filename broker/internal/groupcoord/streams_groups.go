package groupcoord

import (
	"github.com/weirmq/weir/broker/internal/config/groupconfig"
	"github.com/weirmq/weir/broker/internal/groupcoord/group"
	"github.com/weirmq/weir/broker/internal/streamsgroup"
	"github.com/weirmq/weir/controller/metadata"
)

// DescribeStreams is Describe for streams groups.
func (gs *Groups) DescribeStreams(id string) (d group.StreamsDescription, found bool, err error) {
	var kind group.Kind
	err = gs.read(id, func(c *group.Coordinator) { d, kind = c.DescribeStreams(id) })
	return d, err == nil && kind == group.OK, err
}

// StreamsSettings returns the settings of a streams group. Call it without a partition's mutex.
func (gs *Groups) StreamsSettings(id string) (settings streamsgroup.Settings) {
	cluster := gs.topics.Settings()
	gs.member.Meta.Read(func(s *metadata.State) { settings = groupconfig.Streams(s, id, cluster) })
	return settings
}
