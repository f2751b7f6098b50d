package metadata

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/controller/metadata/metadatapb"
)

// The leader epoch of a fenced broker's partition stays current until the recovery seals it.
func TestALateTrimOfAFencedLeaderChangesNothing(t *testing.T) {
	w := newWorld(t)
	epoch := w.broker(1, 1)
	stream := w.topic("a", 9, 1)[0]
	w.ok(&metadatapb.RaiseLevel{Level: uint32(LevelStorage)})
	w.ok(commit(1, epoch, 1, w.walOf(1).Generation, 1, with(entry(stream, 0, 0, 10))))
	w.ok(&metadatapb.Fence{Broker: 1, Epoch: epoch})
	w.ok(&metadatapb.TrimStreams{Entries: []*metadatapb.TrimEntry{{Stream: stream, Offset: 5}}})
	v, _ := w.s.PartitionOf(stream)
	require.Zero(t, v.LogStart)
}

// Unlike a recoverer, that broker writes the WAL, so only its fence may take the WAL from it.
func TestNoRecovererReplacesABrokerThatHasResumedItsWAL(t *testing.T) {
	w := newWorld(t)
	w.broker(1, 1)
	other := w.broker(2, 2)
	w.topic("a", 9, 1)
	w.ok(&metadatapb.Register{Broker: 1, Nonce: uid(77), Disk: uid(2), Proof: true})
	resumed := w.walOf(1)
	require.True(t, resumed.Resumed)
	w.no(metadatapb.Refusal_REFUSAL_HELD,
		&metadatapb.AssignRecoverer{Wal: uid(1), Broker: 2, Epoch: other, Replaces: resumed.Generation})
}
