package kafka

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/metadata"
)

// feature is a versioned feature of KIP-584. Clients act on Kafka's features, so only those that are served are listed.
type feature struct {
	name            string
	min, max, level int16
}

const (
	levelFeature              = "weir.version" // the cluster's feature level
	keyConsumerGroupHeartbeat = 68
)

// features returns the supported features and the cluster's feature level, which decides their finalized levels.
func features(s *Server) (list []feature, level metadata.Level) {
	s.Member.Meta.Read(func(state *metadata.State) { level = state.Level() })
	if s.apiFor(keyConsumerGroupHeartbeat) != nil {
		groups := feature{name: "group.version", max: 1}
		if level >= metadata.LevelElastic {
			groups.level = 1
		}
		list = append(list, groups)
	}
	return append(list, feature{levelFeature, int16(metadata.LevelBase), int16(metadata.LevelNewest), int16(level)}), level
}

func addFeatures(s *Server, resp *kmsg.ApiVersionsResponse) {
	list, level := features(s)
	resp.FinalizedFeaturesEpoch = int64(level)
	for _, f := range list {
		if f.min > 0 || resp.Version >= 4 { // older clients fail on a minimum of 0 (KAFKA-17011)
			resp.SupportedFeatures = append(resp.SupportedFeatures,
				kmsg.ApiVersionsResponseSupportedFeature{Name: f.name, MinVersion: f.min, MaxVersion: f.max})
		}
		if f.level > 0 {
			resp.FinalizedFeatures = append(resp.FinalizedFeatures,
				kmsg.ApiVersionsResponseFinalizedFeature{Name: f.name, MinVersionLevel: f.level, MaxVersionLevel: f.level})
		}
	}
}
