package node_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/sim"
)

func TestRepeatedCrashesDoNotGrowTheMetadataOfIdlePartitions(t *testing.T) {
	const crashes, rangesMax = 30, 12
	r := newRig(t, sim.Config{Seed: 1})
	require.NoError(t, r.boot())
	r.client(func(c *client) error { return c.createTopic(testTopic, 3) })
	r.client(func(c *client) error { // metadata folds this partition's ranges, and drops those of the empty ones
		_, err := c.produce(0, "the only record")
		return err
	})
	for range crashes {
		r.m.KillWith(sim.KeepUnsynced)
		require.NoError(t, r.boot())
		var ranges []int
		r.client(func(c *client) error {
			r.node.Metadata().Read(func(s *metadata.State) {
				topic, _ := s.TopicByName(testTopic)
				for _, id := range topic.Streams {
					stream, _ := s.Stream(id)
					ranges = append(ranges, len(stream.Ranges))
				}
			})
			return c.h.Sleep(c.sc, time.Second)
		})
		require.Len(t, ranges, 3)
		for _, count := range ranges {
			require.LessOrEqual(t, count, rangesMax)
		}
	}
	require.NoError(t, r.stop())
}
