package admin

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

func TestTopicListShowsSizesIfTheUserMaySeeThem(t *testing.T) {
	s := startTenantServer(t)
	s.admin.Run("topic create empty")
	s.admin.Run("topic create full -p 2")
	producer := s.client("admin", kgo.ProducerBatchCompression(kgo.NoCompression()),
		kgo.RecordPartitioner(kgo.ManualPartitioner()))
	for partition := range int32(2) {
		record := &kgo.Record{Topic: "full", Partition: partition, Value: make([]byte, 100<<10)}
		require.NoError(t, producer.ProduceSync(s.context(), record).FirstErr())
	}
	require.Regexp(t, `\nempty +1 +[\w-]{22} +0 B\nfull +2 +[\w-]{22} +200\.\d KiB\n$`, s.admin.Run("topic list"))
	var described topicDescription
	require.NoError(t, json.Unmarshal([]byte(s.admin.Run("topic describe full --json")), &described))
	require.InEpsilon(t, 200<<10, described.Bytes, 0.01)
	require.Equal(t, described.Bytes, 2*described.Partitions[1].Bytes)

	s.admin.Write(tenantTestPassword, "user", "set", "viewer")
	s.admin.Run("acl create --principal viewer --operation describe --topic full")
	out, notes := s.run("viewer", "topic", "list")
	require.True(t, strings.HasSuffix(out, described.ID+"  -\n"), out)
	require.Equal(t, "note: the size of 1 topic is unknown: it needs the right Describe on the cluster\n", notes)
}

func TestATopicsSizeCountsOneCopyOfEveryPartition(t *testing.T) {
	broker := func(sizes map[int32]int64) kadm.DescribedLogDirs {
		partitions := map[int32]kadm.DescribedLogDirPartition{}
		for index, size := range sizes {
			partitions[index] = kadm.DescribedLogDirPartition{Topic: "t", Partition: index, Size: size}
		}
		return kadm.DescribedLogDirs{"/logs": {Topics: kadm.DescribedLogDirTopics{"t": partitions}}}
	}
	topic := kadm.TopicDetail{Partitions: kadm.PartitionDetails{
		0: {Topic: "t", Partition: 0, Leader: 1}, 1: {Topic: "t", Partition: 1, Leader: 2},
	}}
	for name, c := range map[string]struct {
		sizes logSizes
		want  int64
	}{
		"replicas":         {logSizes{1: broker(map[int32]int64{0: 10, 1: 4}), 2: broker(map[int32]int64{0: 9, 1: 5})}, 15},
		"a relaying node":  {logSizes{1: broker(map[int32]int64{0: 10, 1: 5}), 2: broker(map[int32]int64{1: 0})}, 15},
		"a leader is down": {logSizes{1: broker(map[int32]int64{0: 10, 1: 0})}, -1},
	} {
		require.Equal(t, c.want, c.sizes.ofTopic(topic), name)
	}
}

func TestTopicIDsAreSpeltAsInKafkasTools(t *testing.T) {
	id := kadm.TopicID{0xb1, 0x76, 0x30, 0xca, 0x34, 0x84, 0xee, 0x8e, 0xff, 0x1f, 0x20, 0xd2, 0xc8, 0x00, 0x51, 0x6a}
	require.Equal(t, "sXYwyjSE7o7_HyDSyABRag", topicID(kadm.TopicDetail{ID: id}))
}
