package metadata

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/controller/metadata/metadatapb"
)

func TestASnapshotTellsThatAFencedBrokerWasDraining(t *testing.T) {
	for level, want := range map[Level]bool{LevelTransactions: false, LevelRecovery: true} {
		w := newWorld(t)
		w.ok(&metadatapb.RaiseLevel{Level: uint32(level)})
		w.broker(1, 1)
		b, _ := w.s.Broker(1)
		w.ok(&metadatapb.Drain{Broker: 1, Epoch: b.Epoch})
		w.ok(&metadatapb.Fence{Broker: 1, Epoch: b.Epoch})
		reloaded, err := Restore(w.s.Snapshot())
		require.NoError(t, err)
		b, _ = reloaded.Broker(1)
		require.Equal(t, want, b.FencedDraining, "level %d", level)
	}
}
