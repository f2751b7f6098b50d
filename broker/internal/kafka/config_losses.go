package kafka

import (
	"strconv"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/broker/internal/config/topicconfig"
	"github.com/weirmq/weir/controller/health"
	"github.com/weirmq/weir/controller/metadata"
)

// lossEntries has a setting for each partition of a topic that has lost records, because the Kafka protocol has no
// other place for that. They are read-only defaults, which tools that copy settings leave out.
func lossEntries(s *Server, topic string) (entries []configEntry) {
	s.Member.Meta.Read(func(state *metadata.State) {
		t, _ := state.TopicByName(topic)
		damaged := health.FindDamage(state)
		for p, stream := range t.Streams {
			if lost := damaged.Describe(stream); lost != "" {
				entries = append(entries, configEntry{
					configLayer: configLayer{health.LossConfigPrefix + strconv.Itoa(p), lost, kmsg.ConfigSourceDefaultConfig},
					kind:        topicconfig.String, doc: "What this partition has lost; see weir recover.", readOnly: true,
				})
			}
		}
	})
	return entries
}
