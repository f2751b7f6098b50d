package kafka

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/controller/metadata"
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

// kafkaFeatures are Kafka's features. Each is supported, and finalized at max, if the API with its key is served.
var kafkaFeatures = []struct {
	name string
	max  int16
	key  int16
}{
	{"group.version", 1, keyConsumerGroupHeartbeat},
	{"share.version", 1, keyShareFetch},
	{"streams.version", 1, keyStreamsGroupHeartbeat},
	{"transaction.version", 2, keyEndTxn},
}

// features returns the supported features and the cluster's feature level.
func features(s *Server) (list []feature, level metadata.Level) {
	s.Member.Meta.Read(func(state *metadata.State) { level = state.Level() })
	for _, k := range kafkaFeatures {
		if s.apiFor(k.key) != nil {
			list = append(list, feature{name: k.name, max: k.max, level: k.max})
		}
	}
	own := feature{levelFeature, int16(metadata.LevelMinimum), int16(metadata.LevelNewest), int16(level)}
	return append(list, own), level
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
