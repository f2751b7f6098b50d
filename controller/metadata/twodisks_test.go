package metadata

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/controller/metadata/metadatapb"
)

// Two nodes were given one broker id. Each has the lock on its own disk, which proves nothing of the other.
func TestAnotherDisksLockProvesNoDeath(t *testing.T) {
	w := newWorld(t)
	e := w.broker(1, 1) // on the disk uid(2)
	late := &metadatapb.Register{Broker: 1, Nonce: uid(77), Disk: uid(9), Proof: true}
	w.no(metadatapb.Refusal_REFUSAL_STILL_LIVE, late)
	require.True(t, w.s.Live(1, e))

	w.ok(&metadatapb.Fence{Broker: 1, Epoch: e})
	r := w.ok(late).GetRegister()
	for _, held := range w.s.HeldBy(1, r.GetEpoch()) {
		t.Errorf("WAL %s of another disk was given to be written", held.ID)
	}
	require.Len(t, w.s.Orphans(), 1, "it waits for somebody who reads it")
}

// TestARingGoesOnOnlyOnTheDiskThatItWasCreatedOn: the second node with a broker's id restarts, with proof that its own
// last run is dead; the first one may still write. A snapshot on the way changes nothing.
func TestARingGoesOnOnlyOnTheDiskThatItWasCreatedOn(t *testing.T) {
	w := newWorld(t)
	w.ok(&metadatapb.Fence{Broker: 1, Epoch: w.broker(1, 1)})
	first := w.s.Orphans()[0].ID
	second := w.ok(&metadatapb.Register{Broker: 1, Nonce: uid(77), Disk: uid(9)}).GetRegister().GetEpoch()
	w.ok(&metadatapb.CreateWal{Broker: 1, Epoch: second, Wal: uid(78), Volume: uid(9), Capacity: 1 << 20})
	w.ok(&metadatapb.OpenWal{Broker: 1, Epoch: second, Wal: uid(78)})

	s, err := Restore(w.s.Snapshot())
	require.NoError(t, err)
	require.Equal(t, w.s.Snapshot(), s.Snapshot())
	w.s = s
	again := w.ok(&metadatapb.Register{Broker: 1, Nonce: uid(79), Disk: uid(9), Proof: true}).GetRegister()
	require.Len(t, again.GetWals(), 1)
	require.Equal(t, uid(78), again.GetWals()[0].GetWal(), "its own")
	require.Equal(t, first, w.s.Orphans()[0].ID, "the first node's waits for somebody who reads it")

	w.ok(&metadatapb.Fence{Broker: 1, Epoch: again.GetEpoch()})
	w.ok(&metadatapb.Register{Broker: 1, Nonce: uid(80), Disk: uid(2), Proof: true})
	back := w.ok(&metadatapb.Register{Broker: 1, Nonce: uid(81), Disk: uid(2), Proof: true}).GetRegister()
	require.Len(t, back.GetWals(), 1)
	require.Equal(t, first[:], back.GetWals()[0].GetWal(), "the first node has proof for its own again")
}
