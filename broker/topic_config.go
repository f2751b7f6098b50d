package broker

import (
	"fmt"

	"github.com/weirmq/weir/broker/internal/topicconfig"
	"github.com/weirmq/weir/host"
	"github.com/weirmq/weir/metadata"
)

// offsetsPolicy is the cleanup.policy of the offsets topic, whose checkpoints keep the latest offset of every key.
const offsetsPolicy = "compact"

// topicConfig is a topic's effective settings at one version.
type topicConfig struct {
	topicconfig.Config
	version uint64
}

func resolveTopicConfig(t *metadata.Topic, defaults Retention) topicConfig {
	return topicConfig{topicconfig.Resolve(topicOverrides(t.Name, t.Configs), defaults.overrides()), t.ConfigVersion}
}

// topicOverrides returns a topic's stored settings together with those that are fixed for it.
func topicOverrides(name string, stored []metadata.Config) topicconfig.Overrides {
	if name != offsetsTopic {
		return stored
	}
	o := topicconfig.Overrides{{Key: topicconfig.CleanupPolicy, Value: offsetsPolicy}}
	for _, c := range stored {
		if c.Key != topicconfig.CleanupPolicy {
			o = append(o, c)
		}
	}
	return o
}

// warnIfCompact tells the operator that a topic asks for compaction and does not get it.
func warnIfCompact(h host.Host, name string, o topicconfig.Overrides) {
	if name != offsetsTopic && topicconfig.Resolve(o, nil).Compact {
		h.Log().Warn("weir does not compact logs; the topic keeps superseded records and tombstones", "topic", name)
	}
}

func hasStorageLevel(meta metadata.Service) (ok bool) {
	meta.Read(func(s *metadata.State) { ok = s.Level() >= metadata.LevelStorage })
	return ok
}

// needsUpgrade is the message for a feature that the cluster's feature level does not allow yet.
func needsUpgrade(feature string) string {
	return fmt.Sprintf("%s needs feature level %d; upgrade every node, then run weir cluster upgrade",
		feature, metadata.LevelStorage)
}
