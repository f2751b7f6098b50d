package cluster

import (
	"math/rand/v2"
	"time"

	"github.com/weirmq/weir/sim/workload"
)

// drawFeatures adds the clients of features, and moves of the partitions that they depend on.
func drawFeatures(seed uint64, s *workload.Settings) {
	topics, small := s.DrawSmallWorld(seed)
	if !small {
		s.DrawTrimmer(workload.Stream(seed, "trimmer", 0))
		drawTransactions(workload.Stream(seed, "transactions", 0), s)
		topics = s.DrawFeatures(seed)
	}
	drawTopicMoves(workload.Stream(seed, "feature moves", 0), s, topics)
}

// drawTransactions adds transactional clients to some runs, and moves of their partitions and coordinators.
func drawTransactions(rng *rand.Rand, s *workload.Settings) {
	if s.DrawTransactions(rng) {
		drawTopicMoves(rng, s, []string{workload.PaymentsTopic, workload.BalancesTopic, "__transaction_state",
			"__transaction_state", "__consumer_offsets"})
	}
}

// drawTopicMoves adds moves of partitions of the given topics.
func drawTopicMoves(rng *rand.Rand, s *workload.Settings, topics []string) {
	if len(topics) == 0 {
		return
	}
	c := s.Cluster
	brokers := names(c, func(n *workload.ClusterNode) bool { return n.Broker })
	for range rng.IntN(40) {
		c.Strikes = append(c.Strikes, workload.Strike{
			At: time.Duration(rng.Int64N(int64(s.Duration))), Kind: workload.StrikeMove,
			Nodes: []string{pick(rng, brokers...)}, Partition: rng.Int32N(1 << 10), Topic: pick(rng, topics...),
		})
	}
}
