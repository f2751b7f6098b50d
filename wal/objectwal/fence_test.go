package objectwal_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/objectstore"
	"github.com/weirmq/weir/sim"
	"github.com/weirmq/weir/wal"
	"github.com/weirmq/weir/wal/objectwal"
)

func TestAnObjectOfAnotherWriterIsDamage(t *testing.T) {
	run(t, nil, func(r *rig) error {
		r.fill(t, 4)
		third, _ := r.w.Object(objectwal.Key(testID, 2))
		r.w.PutObject(objectwal.Key(testID, 1), third) // whole, and at a key that is not its own
		_, rec := r.fence(t, nil)
		require.Equal(t, []int64{0, 2, 3}, bases(rec.Entries))
		require.Len(t, rec.Damage, 1)
		return nil
	})
}

func TestObjectsAreReadAheadOfTheWalk(t *testing.T) {
	run(t, nil, func(r *rig) error {
		r.fill(t, 40)
		var took [2]time.Duration
		for i, ahead := range []int{1, 8} {
			began := r.h.Now()
			_, rec, err := objectwal.Fence(r.sc, r.h, objectwal.ReadConfig{Store: r.store, Ahead: ahead},
				objectwal.Expect{WAL: testID, Broker: 2, BrokerEpoch: 8, Generation: 2})
			require.NoError(t, err)
			require.Len(t, rec.Entries, 40)
			took[i] = r.h.Now().Sub(began)
		}
		require.Less(t, 3*took[1], took[0])
		return nil
	})
}

func TestDamageIsNamedAndTheWalkGoesOn(t *testing.T) {
	third := objectwal.Key(testID, 2)
	for name, c := range map[string]struct {
		spoil  func(w *sim.World)
		trim   func(*objectwal.Expect)
		found  []int64
		at     wal.Position
		listed bool
	}{
		"a header": {spoil: func(w *sim.World) { w.FlipObject(third, 40, 1) }, found: []int64{0, 1, 3, 4}, at: 2 * object},
		"a body": {spoil: func(w *sim.World) { w.FlipObject(third, 3000, 1) }, found: []int64{0, 1, 3, 4}, at: 2 * object,
			listed: true},
		"a table": {spoil: func(w *sim.World) { w.FlipObject(third, 5140, 1) }, found: []int64{0, 1, 3, 4}, at: 2 * object},
		"a short object": {spoil: func(w *sim.World) { w.PutObject(third, []byte("short")) }, found: []int64{0, 1, 3, 4},
			at: 2 * object},
		"a key that metadata knows of": {spoil: func(w *sim.World) { w.DeleteObject(third) }, found: []int64{0, 1, 3, 4},
			trim: func(e *objectwal.Expect) { e.Durable = 5 * object }, at: 2 * object},
	} {
		t.Run(name, func(t *testing.T) {
			run(t, nil, func(r *rig) error {
				notes := r.fill(t, 5)
				c.spoil(r.w)
				l, rec := r.fence(t, c.trim)
				require.Equal(t, c.found, bases(rec.Entries))
				require.Equal(t, 5*object, rec.End)
				require.Len(t, rec.Damage, 1)
				require.Equal(t, c.at, rec.Damage[0].From)
				require.Equal(t, c.listed, rec.Damage[0].Listed)
				if c.listed {
					require.Equal(t, []int64{2}, bases(rec.Damage[0].Lost))
				}
				at := notes[2].at
				at.Slab = nil
				require.ErrorIs(t, l.ReadAt(r.sc, at, make([]byte, 5000)), wal.ErrDamage)
				at = notes[3].at
				at.Slab = nil
				got := make([]byte, 5000)
				require.NoError(t, l.ReadAt(r.sc, at, got))
				require.Equal(t, content(3, 5000), got)
				return l.Close(r.sc)
			})
		})
	}
}

func TestAGapWithoutEvidenceIsTheEnd(t *testing.T) {
	run(t, nil, func(r *rig) error {
		r.fill(t, 4)
		r.w.DeleteObject(objectwal.Key(testID, 3))
		_, rec := r.fence(t, nil)
		require.Equal(t, 3*object, rec.End)
		_, again := r.fence(t, nil)
		require.Equal(t, 3*object, again.End)
		return nil
	})
}

// A store that loses a key must not make the log end there: who writes it is past that key, and would not meet a
// tombstone in its place.
func TestALostKeyIsNoEnd(t *testing.T) {
	for name, known := range map[string]wal.Position{"metadata knows more": 5 * object, "those behind it do": 0} {
		t.Run(name, func(t *testing.T) {
			run(t, nil, func(r *rig) error {
				r.fill(t, 5)
				r.w.DeleteObject(objectwal.Key(testID, 1))
				for range 2 {
					_, rec := r.fence(t, func(e *objectwal.Expect) { e.Durable = known })
					require.Equal(t, []int64{0, 2, 3, 4}, bases(rec.Entries))
					require.Equal(t, 5*object, rec.End)
					require.Len(t, rec.Damage, 1)
					require.Equal(t, object, rec.Damage[0].From)
				}
				late := newNote(r.h, 5, 100)
				require.NoError(t, r.l.Append(r.sc, 0, late))
				require.ErrorIs(t, late.wait(), wal.ErrFenced)
				return nil
			})
		})
	}
}

func TestALogThatWroteNothingIsEndedAtItsTrim(t *testing.T) {
	run(t, nil, func(r *rig) error {
		_, rec := r.fence(t, func(e *objectwal.Expect) { e.Trim, e.Durable = 7*object, 7*object })
		require.Equal(t, 7*object, rec.End)
		require.Empty(t, rec.Damage)
		require.Equal(t, []string{objectwal.Key(testID, 7)}, r.w.Objects())
		return nil
	})
}

// reading counts the requests for bytes.
type reading struct {
	objectstore.Store
	n int
}

func (s *reading) GetRange(sc *host.Scope, key string, off int64, dst []byte) error {
	s.n++
	return s.Store.GetRange(sc, key, off, dst)
}

func TestAnObjectIsReadBackOnceForAllItsEntries(t *testing.T) {
	for keep, want := range map[int64]int{1 << 20: 0, 0: 30} {
		var store *reading
		run(t, nil, func(r *rig) error {
			var notes []*note
			for i := range 30 {
				notes = append(notes, newNote(r.h, int64(i), 100))
				require.NoError(t, r.l.Append(r.sc, 0, notes[i]))
			}
			for _, e := range notes {
				require.NoError(t, e.wait())
			}
			store = &reading{Store: r.store}
			l, rec, err := objectwal.Fence(r.sc, r.h, objectwal.ReadConfig{Store: store, Keep: keep},
				objectwal.Expect{WAL: testID, Broker: 2, BrokerEpoch: 8, Generation: 2})
			require.NoError(t, err)
			store.n = 0
			for i, f := range rec.Entries {
				got := make([]byte, 100)
				require.NoError(t, l.ReadAt(r.sc, f.Extent, got))
				require.Equal(t, content(i, 100), got)
			}
			require.Equal(t, want, store.n)
			return l.Close(r.sc)
		})
	}
}

// A writer that took it for the tombstone of its own Close would not learn that it was replaced.
func TestATombstoneOfAnotherEpochOrGenerationFences(t *testing.T) {
	for _, other := range []objectwal.Expect{
		{WAL: testID, Broker: 1, BrokerEpoch: 7, Generation: 2}, {WAL: testID, Broker: 1, BrokerEpoch: 8, Generation: 1},
	} {
		run(t, nil, func(r *rig) error {
			r.fill(t, 1)
			r.fence(t, func(want *objectwal.Expect) { *want = other })
			require.ErrorIs(t, r.l.CheckFence(r.sc), wal.ErrFenced)
			return nil
		})
	}
}
