package run

import (
	"time"

	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/sim"
	"github.com/weirmq/weir/sim/cluster"
	"github.com/weirmq/weir/sim/workload"
)

// SpotLossPlanJSON is the file that holds SpotLossPlan, beside SpotLossJSON.
const SpotLossPlanJSON = "spot-loss-plan.json"

const (
	spotNode       = "n3"
	spotPartitions = 6
	spotWriteEvery = 50 * time.Millisecond

	// The topic is created as soon as the first broker is up, so it is spread over the brokers once all have joined.
	spotSpreadAt = 2 * time.Second
	spotNoticeAt = 4 * time.Second
	spotDuration = 9 * time.Second // outlasts the lease and the recovery

	// The notice is long enough for the moves and too short for the uploads, so the timeline also shows a WAL recovery.
	spotGrace        = 100 * time.Millisecond
	spotStoreLatency = 50 * time.Millisecond
)

// SpotLossPlan returns a run whose only fault is the loss of one of three brokers after a termination notice.
func SpotLossPlan() workload.Plan {
	s := cluster.Plain()
	s.Duration = spotDuration
	s.Partitions = spotPartitions
	s.Store.Latency = sim.Latency{Min: spotStoreLatency, Max: spotStoreLatency}
	s.Clients = nil
	c := s.Cluster
	c.Hints = true
	for i := range c.Nodes {
		c.Nodes[i].Controller = i == 0 // no election disturbs the timeline
	}
	for partition := range int32(spotPartitions) {
		// With a producer for each partition, one that waits delays no other.
		s.Clients = append(s.Clients, workload.Client{
			ID: partition + 1, Role: workload.RoleExactly, Machine: workload.CoreClients, Think: spotWriteEvery,
		})
		leader := c.Nodes[int(partition)*len(c.Nodes)/spotPartitions].Name
		c.Strikes = append(c.Strikes, workload.Strike{
			At: spotSpreadAt, Kind: workload.StrikeMove, Nodes: []string{leader}, Partition: partition,
		})
	}
	c.Strikes = append(c.Strikes, workload.Strike{
		At: spotNoticeAt, Kind: workload.StrikeNotice, Nodes: []string{spotNode}, Grace: spotGrace,
	})
	plan := workload.NewPlan(1, workload.Settings{}) // without clients, it draws no operations
	plan.Settings = s
	plan.Ops = steadyWrites()
	plan.Note = "one spot loss and no other fault: the timeline of the correctness report"
	return *plan
}

// steadyWrites has each producer write one small record to its own partition at a fixed interval.
func steadyWrites() (ops []workload.Op) {
	for at := time.Duration(0); at < spotDuration; at += spotWriteEvery {
		for partition := range int32(spotPartitions) {
			ops = append(ops, workload.Op{
				Client: partition + 1, At: host.Time(at), Kind: workload.OpProduce, Partition: partition,
				Batches:    []workload.Batch{{Partition: partition, Records: []int{100}}},
				Idempotent: true, Retries: 10,
				Patience: host.Time(5 * time.Second), Pause: host.Time(20 * time.Millisecond),
			})
		}
	}
	return ops
}
