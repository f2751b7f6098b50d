package forward

import (
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
	"pgregory.net/rapid"
)

func TestKeysGoWhereKafkaClientsSendThem(t *testing.T) {
	client := kgo.StickyKeyPartitioner(nil).ForTopic("t")
	rapid.Check(t, func(t *rapid.T) {
		key, n := []byte(rapid.StringN(1, 20, -1).Draw(t, "key")), rapid.IntRange(1, 10_000).Draw(t, "partitions")
		require.EqualValues(t, client.Partition(&kgo.Record{Key: key}, n), PartitionOf(key, n))
	})
}
