package groupconfig

import (
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/weirmq/weir/broker/internal/config/topicconfig"
	"github.com/weirmq/weir/broker/internal/streamsgroup"
	"github.com/weirmq/weir/controller/clustersettings"
	"github.com/weirmq/weir/controller/metadata"
)

// Names of the settings of streams groups.
const (
	streamsSession   = "streams.session.timeout.ms"
	streamsHeartbeat = "streams.heartbeat.interval.ms"
	streamsDelay     = "streams.initial.rebalance.delay.ms"
	streamsStandbys  = "streams.num.standby.replicas"
	streamsTags      = "streams.rack.aware.assignment.tags"
)

var tagsDomain = topicconfig.NewDomain(topicconfig.List, "a list of distinct UTF-8 tag keys",
	func(v string) (string, bool) {
		keys := slices.Sorted(slices.Values(tagKeys(v)))
		return v, utf8.ValidString(v) && len(keys) == len(slices.Compact(keys))
	})

func tagKeys(list string) (keys []string) {
	for key := range strings.SplitSeq(list, ",") {
		if strings.TrimSpace(key) != "" {
			keys = append(keys, strings.TrimSpace(key))
		}
	}
	return keys
}

// Streams returns the settings of a streams group, with the cluster's defaults for those that it does not override.
func Streams(s *metadata.State, group string, cluster *clustersettings.Effective) streamsgroup.Settings {
	own, server := s.Entities().Get(Kind, group), ServerDefaults(cluster)
	value := func(name string) string {
		for _, o := range []topicconfig.Overrides{own, server} {
			if v, ok := o.Get(name); ok {
				return v
			}
		}
		return Settings[slices.IndexFunc(Settings, func(x topicconfig.Setting) bool { return x.Name == name })].Default
	}
	c := streamsgroup.Settings{
		Session: millis(value(streamsSession)), Heartbeat: millis(value(streamsHeartbeat)),
		InitialDelay: millis(value(streamsDelay)),
		Standbys:     min(number(value(streamsStandbys)), clustersettings.MaxStandbys),
		RequiredTags: tagKeys(value(streamsTags)), MaxMembers: cluster.Int(clustersettings.StreamsSize),
	}
	if c.Heartbeat >= c.Session { // one was changed at the broker, or stored by an earlier release
		c.Heartbeat = c.Session / 2
	}
	return c
}
