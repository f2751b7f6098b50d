package metadata

import (
	"strings"

	"github.com/weirmq/weir/controller/metadata/metadatapb"
)

// PartitionsUnder counts the partitions of the topics whose names begin with prefix, except for those that are being
// deleted. It looks at every topic.
func PartitionsUnder(s *State, prefix string) (n int64) {
	for _, t := range s.topics {
		if !t.deleting && strings.HasPrefix(t.name, prefix) {
			n += int64(len(t.streams))
		}
	}
	return n
}

// checkPartitionLimit refuses so many more partitions. Only here is the count exact while brokers create topics
// concurrently.
func checkPartitionLimit(s *State, limit *metadatapb.PartitionLimit, more int) *metadatapb.Result {
	if limit != nil && PartitionsUnder(s, limit.GetPrefix())+int64(more) > limit.GetMax() {
		return refuse(metadatapb.Refusal_REFUSAL_FULL, "%s", limit.GetRefusal())
	}
	return nil
}
