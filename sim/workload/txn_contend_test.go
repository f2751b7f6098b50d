package workload

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestContendingClientsMeetInOnePartition(t *testing.T) {
	seed := uint64(1)
	for s := Draw(seed); len(s.Clients) < 2 || !s.Clients[len(s.Clients)-2].Contends; s = Draw(seed) {
		seed++
	}
	plan, kinds := Options{Seed: seed}.Plan(Draw), map[OpKind]bool{}
	for _, op := range plan.Ops {
		if plan.Settings.client(op.Client).Contends {
			kinds[op.Kind] = true
			if op.Kind == OpTransact {
				op.Partition = op.Batches[len(op.Batches)-1].Partition
			}
			require.Zero(t, op.Partition, op.Kind)
		}
	}
	require.True(t, kinds[OpTransact] && kinds[OpReadCommitted], kinds)
}
