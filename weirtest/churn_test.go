package weirtest_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirmq/weir/weirtest"
)

// A killed broker's tasks keep running until they notice. They must neither panic, hang nor touch unmapped memory.
func TestBrokersStopUnderLoad(t *testing.T) {
	t.Parallel()
	for _, brokers := range []int32{1, 3} {
		t.Run(fmt.Sprint(brokers), func(t *testing.T) {
			t.Parallel()
			c := weirtest.Start(t, weirtest.WithBrokers(int(brokers)))
			c.CreateTopic(topic, 1)
			client := connect(t, c, kgo.ConsumeTopics(topic), kgo.ConsumerGroup("billing"))
			ctx, stop := context.WithCancel(t.Context())
			defer stop()
			go func() {
				for ctx.Err() == nil {
					client.PollFetches(ctx)
				}
			}()
			rng := rand.New(rand.NewPCG(1, uint64(brokers)))
			const rounds, records = 9, 200
			var want []string
			results := make(chan error, records)
			for round := range rounds {
				for range records {
					want = append(want, fmt.Sprintf("%01000d", len(want)))
					client.Produce(bounded(t), kgo.StringRecord(want[len(want)-1]), func(_ *kgo.Record, err error) { results <- err })
				}
				require.NoError(t, <-results)
				leader := c.Leader(topic, 0)
				if round%3 == 0 {
					c.Notice(leader)
				}
				c.Restart(leader)
				c.Move(topic, 0, 1+rng.Int32N(brokers))
				for range records - 1 {
					require.NoError(t, <-results)
				}
			}
			require.Equal(t, want, consume(t, c, len(want)))
		})
	}
}
