package storage

import (
	"bytes"
	"testing"
	"time"
	"uuid"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/broker/internal/session"
	"github.com/weirmq/weir/broker/peer"
	"github.com/weirmq/weir/controller/metadata"
	pb "github.com/weirmq/weir/controller/metadata/metadatapb"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/objectstore"
	"github.com/weirmq/weir/sim"
	"github.com/weirmq/weir/wal/stream"
)

// inWorld runs a test in a task of a new machine, which it returns.
func inWorld(t *testing.T, test func(w *sim.World, h host.Host, sc *host.Scope)) *sim.Machine {
	w := sim.New(sim.Config{Seed: 1})
	t.Cleanup(func() { require.NoError(t, w.Close()) })
	m := w.Machine("m")
	require.NoError(t, w.Do(m, func(h host.Host, sc *host.Scope) error {
		sc, cancel := sc.Child(h.Now().Add(time.Minute))
		defer cancel()
		test(w, h, sc)
		return nil
	}))
	return m
}

func TestAHandedOverStateServesOnlyItsOwnRange(t *testing.T) {
	for _, c := range []struct {
		name       string
		epoch      int32
		end        int64
		want, left []byte
	}{
		{"its range", 5, 100, []byte("epoch 5"), nil},
		{"another end", 5, 101, nil, nil},
		{"a later epoch", 6, 100, nil, nil},
		{"an earlier epoch", 4, 100, nil, []byte("epoch 5")},
	} {
		inWorld(t, func(_ *sim.World, h host.Host, _ *host.Scope) {
			m := newHandovers(h)
			m.Keep(peer.HandOver{Stream: 1, LeaderEpoch: 5, End: 100, State: []byte("epoch 5")})
			m.Keep(peer.HandOver{Stream: 1, LeaderEpoch: 4, End: 100, State: []byte("a late message")})
			assert.Equal(t, c.want, m.takeState(1, c.epoch, c.end), c.name)
			assert.Equal(t, c.left, m.takeState(1, 5, 100), c.name)
		})
	}
}

func TestARecoveryIsCurrentOnlyForItsHolderAndGeneration(t *testing.T) {
	meta, id := withReleasedWAL(t), uuid.UUID{6}
	create := &pb.CreateWal{Broker: 1, Epoch: 1, Wal: id[:], Volume: bytes.Repeat([]byte{7}, 16), Capacity: 1 << 20}
	result, err := meta.Propose(nil, metadata.NewCommand(create))
	require.NoError(t, err)
	require.Zero(t, result.GetRefusal(), result.GetDetail())
	for _, c := range []struct {
		node              int32
		epoch, generation int64
		want              bool
	}{{1, 1, 1, true}, {2, 1, 1, false}, {1, 2, 1, false}, {1, 1, 2, false}} {
		rc := &recoverer{meta: meta, member: &session.Member{NodeID: c.node, Epoch: c.epoch}}
		r := &recovery{rc: rc, w: metadata.WAL{ID: id, Generation: c.generation}}
		assert.Equal(t, c.want, r.current(), "%+v", c)
		if !c.want { // it has no volumes to detach from the next holder
			assert.ErrorIs(t, r.seal(nil), stream.ErrFenced, "%+v", c)
		}
	}
}

// The WAL may have acknowledged records of an earlier run's range, of which this run's durable ends say nothing.
func TestAStopSealsOnlyTheRangesOfItsOwnGeneration(t *testing.T) {
	meta, id := withReleasedWAL(t), uuid.UUID{6}
	for _, body := range []any{
		&pb.CreateWal{Broker: 1, Epoch: 1, Wal: id[:], Volume: id[:], Capacity: 1 << 20},
		&pb.OpenWal{Broker: 1, Epoch: 1, Wal: id[:]},
		&pb.CreateTopic{Name: "orders", Id: id[:], Nonce: id[:], Owners: []int32{1}},
	} {
		result, err := meta.Propose(nil, metadata.NewCommand(body))
		require.NoError(t, err)
		require.Zero(t, result.GetRefusal(), result.GetDetail())
	}
	assert.Len(t, (&Storage{meta: meta, WALID: id, walGen: 1}).uploadedRanges(nil), 1)
	assert.Empty(t, (&Storage{meta: meta, WALID: id, walGen: 2}).uploadedRanges(nil))
}

func TestEachGenerationOfAWALIsRecoveredOnce(t *testing.T) {
	inWorld(t, func(_ *sim.World, h host.Host, _ *host.Scope) {
		rc := newRecoverer(&Storage{h: h})
		var claimed []bool
		for _, generation := range []int64{2, 2, 1, 3} {
			claimed = append(claimed, rc.claimRecovery(metadata.WAL{Generation: generation}))
		}
		assert.Equal(t, []bool{true, false, false, true}, claimed)
	})
}

func TestAScanReturnsItsTurn(t *testing.T) {
	inWorld(t, func(_ *sim.World, h host.Host, sc *host.Scope) {
		rc := newRecoverer(&Storage{h: h})
		for range scansAtOnce + 1 {
			leave, err := rc.enter(sc, &metadata.WAL{})
			require.NoError(t, err)
			leave()
		}
	})
}

func TestNoWrapperOfTheStoreOverwritesAnObject(t *testing.T) {
	inWorld(t, func(w *sim.World, h host.Host, sc *host.Scope) {
		w.PutObject("key", []byte("tombstone"))
		store, p := w.Store(h), &progress{clock: h}
		for _, wrapper := range []objectstore.Store{
			deniedPuts{store}, progressStore{store, p}, &uploadProgress{Store: store, progress: p},
		} {
			err := wrapper.PutIfAbsent(sc, "key", objectstore.BytesBody([]byte("records")))
			assert.ErrorIs(t, err, objectstore.ErrExists, "%T", wrapper)
		}
	})
}

func TestARemovedRingStaysRemovedAfterACrash(t *testing.T) {
	m := inWorld(t, func(_ *sim.World, h host.Host, sc *host.Scope) {
		volume, err := h.Disk().Volume(sc, "v")
		require.NoError(t, err)
		file, err := volume.Open("ring", host.Create)
		require.NoError(t, err)
		require.NoError(t, file.Close())
		require.NoError(t, volume.SyncDir(""))
		require.NoError(t, removeRing(volume, "ring"))
	})
	m.KillWith(sim.LoseUnsynced)
	assert.Empty(t, m.Volume("v").Files())
}
