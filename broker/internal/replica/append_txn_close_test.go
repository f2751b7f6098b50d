package replica

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/broker/partition"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/sim"
)

func TestAMarkerThatBecomesDurableAfterCloseIsNotAcknowledged(t *testing.T) {
	w := sim.New(sim.Config{Seed: 1})
	var results []error
	require.NoError(t, w.Do(w.Machine("m"), func(h host.Host, _ *host.Scope) error {
		log, err := partition.Open(0, 0, 0, partition.NewState())
		if err != nil {
			return err
		}
		p := &Partition{Replica: &Replica{}, ps: &Partitions{h: h}, log: log, config: &topicConfig{}}
		p.mu.Init(h)
		done := markerDone(func(err error) { results = append(results, err) })
		(&Append{Done: done, part: p}).Durable(nil)
		p.Close(ErrNotLeader)
		(&Append{Done: done, part: p}).Durable(nil)
		return nil
	}))
	require.NoError(t, results[0])
	require.ErrorIs(t, results[1], ErrUnknownOutcome)
	require.NoError(t, w.Close())
}
