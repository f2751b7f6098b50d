package bucket

import (
	"testing"
	"uuid"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/controller/metadata/metadatapb"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/objectstore"
	"github.com/weirmq/weir/sim"
)

// These tests have another node of the cluster act between two steps of this one.

func withBucket(t *testing.T, test func(w *sim.World, sc *host.Scope, b Bucket)) {
	w := sim.New(sim.Config{Seed: 1})
	defer func() { require.NoError(t, w.Close()) }()
	require.NoError(t, w.Do(w.Machine("m"), func(h host.Host, sc *host.Scope) error {
		test(w, sc, Bucket{Host: h, Store: w.Store(h), Cluster: testID})
		return nil
	}))
}

// Without catching up, the node would take that epoch for a clone's, and exit.
func TestAnEpochThatTheReplicaHasYetToApplyIsNoClone(t *testing.T) {
	for name, check := range map[string]func(*Guard, *host.Scope, View) error{
		"at the start": (*Guard).Verify, "while running": (*Guard).checkSuperseded,
	} {
		withBucket(t, func(_ *sim.World, sc *host.Scope, b Bucket) {
			replica, current := unmarkedState(t, false, false), unmarkedState(t, false, false)
			nonce := uuid.UUID{3}
			register := metadata.NewCommand(&metadatapb.Register{Broker: 2, Nonce: nonce[:], Disk: nonce[:]})
			register.Format = 2
			register.Term = 1
			index, _ := current.Index()
			assert.Empty(t, current.Apply(index+1, 1, register).GetDetail())
			viewOf := func(s *metadata.State) View {
				return View{
					Read: func(fn func(*metadata.State)) { fn(s) },
					Sync: func(*host.Scope) error {
						s = current
						return nil
					},
				}
			}
			assert.NoError(t, (&Guard{Bucket: b, Founder: true}).Verify(sc, viewOf(current)), name)
			assert.NoError(t, check(&Guard{Bucket: b}, sc, viewOf(replica)), name)
		})
	}
}

// The WALs of the first broker name its id. With another marker, their store would pass for an emptied one.
func TestTheFirstMarkerOfAWALStoreStays(t *testing.T) {
	withBucket(t, func(_ *sim.World, sc *host.Scope, b Bucket) {
		mark := func() uuid.UUID {
			stores := &WALStores{Data: b, Own: &WALStore{Store: b.Store}}
			assert.NoError(t, stores.Mark(sc))
			return stores.Own.marked
		}
		first := mark()
		assert.Equal(t, first, mark())
	})
}

func TestTheFirstMarkerOfAZonalStoreStays(t *testing.T) {
	withBucket(t, func(_ *sim.World, sc *host.Scope, b Bucket) {
		stores := &ZonalStores{h: b.Host, data: b}
		mark := func() uuid.UUID {
			marker, err := stores.mark(sc, &zonalEntry{zone: "a", store: objectstore.WithMeter(b.Host, b.Store)})
			assert.NoError(t, err)
			return marker.id()
		}
		first := mark()
		assert.Equal(t, first, mark())
	})
}

// Objects may have been deleted on the word of the first snapshot, which was read back. A second put could spoil it.
func TestAStoredSnapshotIsNotWrittenAgain(t *testing.T) {
	withBucket(t, func(w *sim.World, sc *host.Scope, b Bucket) {
		key, first := b.SnapshotKey(SnapshotID{}), unmarkedState(t, false, false).Snapshot()
		assert.NoError(t, b.PutState(sc, key, first, 0))
		assert.NoError(t, b.repeating().PutState(sc, key, []byte("spoilt on its way"), 0))
		stored, _ := w.Object(key)
		assert.Equal(t, first, stored)
	})
}
