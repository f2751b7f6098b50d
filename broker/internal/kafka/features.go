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
	keyEndTxn                 = 26
	keyShareFetch             = 78
	keyStreamsGroupHeartbeat  = 88
)

// kafkaFeatures are Kafka's features. Each is supported if the API with its key is served. It is finalized at max once
// the cluster's feature level has reached from, and is 0 before.
var kafkaFeatures = []struct {
	name string
	max  int16
	key  int16
	from metadata.Level
}{
	{"group.version", 1, keyConsumerGroupHeartbeat, metadata.LevelElastic},
	{"share.version", 1, keyShareFetch, metadata.LevelTransactions},
	{"streams.version", 1, keyStreamsGroupHeartbeat, metadata.LevelRecovery},
	{"transaction.version", 2, keyEndTxn, metadata.LevelTransactions},
}

// features returns the supported features and the cluster's feature level, which decides their finalized levels.
func features(s *Server) (list []feature, level metadata.Level) {
	s.Member.Meta.Read(func(state *metadata.State) { level = state.Level() })
	for _, k := range kafkaFeatures {
		if s.apiFor(k.key) == nil {
			continue
		}
		f := feature{name: k.name, max: k.max}
		if level >= k.from {
			f.level = k.max
		}
		list = append(list, f)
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
