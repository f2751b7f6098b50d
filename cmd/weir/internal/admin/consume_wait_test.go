package admin

import (
	"context"
	"io"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/weirmq/weir/broker/node"
	"github.com/weirmq/weir/cmd/weir/internal/clitest"
	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/controller/metadata/metadatapb"
)

func TestConsumeWaitsOnlyForWhatAFailoverEnds(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		first   error // of the first attempt; the second succeeds
		timeout time.Duration
		want    string
	}{
		{kerr.LeaderNotAvailable, time.Minute, ""},
		{kerr.NotLeaderForPartition, time.Minute, ""},
		{syscall.ECONNREFUSED, time.Minute, ""},
		{kerr.LeaderNotAvailable, -time.Second, "(--timeout): LEADER_NOT_AVAILABLE: no broker leads the partition"},
		{kerr.KafkaStorageError, time.Minute, "has lost records"},
		{kerr.UnknownTopicOrPartition, time.Minute, "UNKNOWN_TOPIC_OR_PARTITION"},
		{kerr.TopicAuthorizationFailed, time.Minute, "TOPIC_AUTHORIZATION_FAILED"},
	} {
		reader := consumer{consumeOptions: &consumeOptions{exit: true, timeout: c.timeout}}
		attempts := 0
		err := reader.outlastFailover(t.Context(), io.Discard, func(context.Context) error {
			attempts++
			if attempts == 1 {
				return markFailover(c.first)
			}
			return nil
		})
		if c.want == "" {
			require.NoError(t, err, c.first)
			require.Equal(t, 2, attempts, c.first)
		} else {
			require.ErrorContains(t, err, c.want)
		}
	}
}

func TestAPartitionThatLostItsWALIsNotCalledAnElection(t *testing.T) {
	t.Parallel()
	n := clitest.StartNode(t, func(*node.Config) {})
	weir := newCLI(t, "-b", n.Advertised())
	weir.Run("topic create orders")
	mark := &metadatapb.MarkHole{To: metadata.Open, Why: "a test lost it"}
	n.Metadata().Read(func(s *metadata.State) {
		topic, _ := s.TopicByName("orders")
		w := s.WALs()[0]
		mark.Stream = topic.Streams[0]
		mark.Wal = w.ID[:]
		mark.Generation = w.Generation
	})
	result, err := n.Metadata().Propose(nil, metadata.NewCommand(mark))
	require.NoError(t, err)
	require.Zero(t, result.GetRefusal(), result.GetDetail())
	require.EventuallyWithT(t, func(c *assert.CollectT) {
		out, _ := weir.Try("", "topic", "describe", "orders")
		assert.Contains(c, out, " offline (lost: offsets from 0 on; see weir recover)\n")
	}, time.Minute, 100*time.Millisecond)
	weir.Fails("consume orders -e", "it is offline and has lost offsets from 0 on; see weir recover")
}
