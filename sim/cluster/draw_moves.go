package cluster

import (
	"math/rand/v2"
	"time"

	"github.com/weirmq/weir/sim/workload"
)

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
