package metadata

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/controller/metadata/metadatapb"
)

func newRecoveryWorld(t *testing.T) *world {
	w := newWorld(t)
	w.ok(&metadatapb.RaiseLevel{Level: uint32(LevelRecovery)})
	return w
}

func TestForgettingNeedsItsLevel(t *testing.T) {
	w := newWorld(t)
	w.ok(&metadatapb.RaiseLevel{Level: uint32(LevelTransactions)})
	const why = metadatapb.Refusal_REFUSAL_LEVEL
	w.no(why, &metadatapb.ForgetBroker{Broker: 1, Epoch: 1})
	w.no(why, &metadatapb.ForgetWal{Wal: uid(1), Swept: true})
	w.no(why, &metadatapb.AssignNodeId{Nonce: uid(1), Previous: FirstAssignedNodeID})
}

func TestForgottenBrokerStaysFencedAndRejoins(t *testing.T) {
	w := newRecoveryWorld(t)
	other, epoch := w.broker(2, 2), w.broker(1, 1)
	stream := w.topic("t", 10, 1)[0]
	w.ok(commit(1, epoch, 1, 1, 1, with(entry(stream, 0, 0, 9))))
	w.ok(&metadatapb.SetPins{Topic: "t", Broker: ptr(1)})
	forget := &metadatapb.ForgetBroker{Broker: 1, Epoch: epoch}
	w.no(metadatapb.Refusal_REFUSAL_STILL_LIVE, forget)
	w.ok(&metadatapb.Fence{Broker: 1, Epoch: epoch})
	w.no(metadatapb.Refusal_REFUSAL_OWED, forget)
	require.Empty(t, w.s.RecoveredBrokers())
	w.ok(&metadatapb.AssignRecoverer{Wal: uid(1), Broker: 2, Epoch: other})
	w.ok(&metadatapb.SealRecovered{Wal: uid(1), Generation: 2, Entries: []*metadatapb.SealEntry{{Stream: stream, End: 9}}})
	w.ok(&metadatapb.ReleaseWal{Wal: uid(1), Generation: 2})
	require.Len(t, w.s.RecoveredBrokers(), 1)
	w.no(metadatapb.Refusal_REFUSAL_FENCED, &metadatapb.ForgetBroker{Broker: 1, Epoch: other})
	newest := w.s.Registrations()[1]
	w.ok(forget)
	w.ok(forget)
	w.reload()

	require.Len(t, w.s.Brokers(), 1)
	require.Equal(t, newest, w.s.Registrations()[1], "the bucket's newest claim is compared with it")
	w.no(metadatapb.Refusal_REFUSAL_FENCED, commit(1, epoch, 1, 1, 2, entry(stream, 0, 9, 12)))
	require.False(t, w.s.Garbage(ObjectID{1, epoch, 1}), "it is committed")
	require.True(t, w.s.Garbage(ObjectID{1, epoch, 2}))
	require.False(t, w.s.Garbage(ObjectID{1, epoch + 1, 1}), "that epoch may still be issued")
	require.Equal(t, epoch+1, w.broker(1, 3))
	pin, _ := w.s.Pin(stream)
	require.EqualValues(t, 1, pin)
}

func TestChurnDoesNotGrowTheMetadata(t *testing.T) {
	w := newRecoveryWorld(t)
	assign := func(nonce byte, previous int32) int32 {
		return w.ok(&metadatapb.AssignNodeId{Nonce: uid(nonce), Previous: previous}).GetNodeId().GetId()
	}
	size := 0
	for n := byte(1); n <= 200; n++ {
		b := assign(n, 0)
		require.Equal(t, FirstAssignedNodeID+int32(n)-1, b, "a forgotten id goes to no other node")
		e := w.ok(&metadatapb.Register{Broker: b, Nonce: uid(n), Disk: uid(n)}).GetRegister().GetEpoch()
		w.ok(&metadatapb.CreateWal{Broker: b, Epoch: e, Wal: uid(n), Kind: metadatapb.WalKind_WAL_KIND_OBJECT, Capacity: 1})
		swept := &metadatapb.ForgetWal{Wal: uid(n), Swept: true}
		w.no(metadatapb.Refusal_REFUSAL_WAL_STATE, swept)
		w.ok(&metadatapb.Fence{Broker: b, Epoch: e})
		w.ok(&metadatapb.ForgetBroker{Broker: b, Epoch: e})
		w.ok(swept)
		w.reload()
		if n == 1 {
			size = len(w.s.Snapshot())
		}
	}
	require.InDelta(t, size, len(w.s.Snapshot()), 8)
	require.EqualValues(t, 1006, assign(7, 1006), "a broker that returns keeps its id")
	require.EqualValues(t, 1200, assign(201, 1006))
}
