package workload

import "github.com/twmb/franz-go/pkg/kmsg"

// From version 8, OffsetFetch has a list of groups, and brokers serve it with other code. Clients write and read the
// older form, and these functions translate it.
const (
	offsetFetchOfGroups = 8
	offsetFetchByID     = 10 // the older form has no place for the id of a topic
)

// offsetFetchAt returns a request for the offset of one partition in a version up to 9.
func offsetFetchAt(version int16, group, topic string, partition int32) *kmsg.OffsetFetchRequest {
	partitions := []int32{partition}
	return &kmsg.OffsetFetchRequest{
		Version: version, Group: group, Topics: []kmsg.OffsetFetchRequestTopic{{Topic: topic, Partitions: partitions}},
		Groups: []kmsg.OffsetFetchRequestGroup{{
			Group: group, MemberEpoch: -1, Topics: []kmsg.OffsetFetchRequestGroupTopic{{Topic: topic, Partitions: partitions}},
		}},
	}
}

// flattenOffsets copies the answer about a single group to where the older versions have it.
func flattenOffsets(resp *kmsg.OffsetFetchResponse) {
	if resp.Version < offsetFetchOfGroups || resp.Version >= offsetFetchByID || len(resp.Groups) != 1 {
		return
	}
	resp.ErrorCode = resp.Groups[0].ErrorCode
	for _, t := range resp.Groups[0].Topics {
		flat := kmsg.OffsetFetchResponseTopic{Topic: t.Topic}
		for _, p := range t.Partitions {
			flat.Partitions = append(flat.Partitions, kmsg.OffsetFetchResponseTopicPartition(p))
		}
		resp.Topics = append(resp.Topics, flat)
	}
}
