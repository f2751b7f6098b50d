package objectwal_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"
	"uuid"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/objectstore"
	"github.com/weirmq/weir/sim"
	"github.com/weirmq/weir/wal"
	"github.com/weirmq/weir/wal/objectwal"
)

var testID = uuid.UUID{9}

// slow is a store that holds back puts of one key until it is let go.
type slow struct {
	objectstore.Store
	h    host.Host
	key  string
	gate host.Future[struct{}]
}

func (s *slow) PutIfAbsent(sc *host.Scope, key string, body objectstore.Body) error {
	for key == s.key && !s.gate.Done() { // hedges wait too
		if err := s.h.Sleep(sc, time.Millisecond); err != nil {
			return err
		}
	}
	return s.Store.PutIfAbsent(sc, key, body)
}

// note is a draft that notes what it hears.
type note struct {
	base int64
	size int
	at   wal.Extent
	done host.Future[struct{}]
	told *[]int64
}

func (n *note) Size() int { return n.size }

func (n *note) Place(dst []byte, at wal.Extent) (wal.Entry, error) {
	n.at = at
	copy(dst, content(int(n.base), n.size))
	return wal.Entry{Stream: 1, Epoch: 1, Kind: wal.KindData, Base: n.base, Count: 1}, nil
}

func (n *note) Durable(err error) {
	if n.told != nil {
		*n.told = append(*n.told, n.base)
	}
	n.done.Complete(struct{}{}, err)
}

func newNote(h host.Host, base int64, size int) *note {
	n := &note{base: base, size: size}
	n.done.Init(h)
	return n
}

func (n *note) wait() error {
	_, err := n.done.Wait(nil, 0)
	return err
}

// rig is a world with one log in it.
type rig struct {
	w     *sim.World
	h     host.Host
	sc    *host.Scope
	store objectstore.Store
	cfg   objectwal.Config
	l     *objectwal.Log
}

// run has fn use a log in a world, as change has it configured.
func run(t *testing.T, change func(r *rig), fn func(r *rig) error) {
	t.Helper()
	w := sim.New(sim.Config{Seed: 3})
	require.NoError(t, w.Do(w.Machine("a"), func(h host.Host, sc *host.Scope) error {
		r := &rig{w: w, h: h, sc: sc, store: w.Store(h)}
		var err error
		if r.cfg, err = smallConfig(w, h); err != nil {
			return err
		}
		if change != nil {
			change(r)
		}
		if r.l, err = objectwal.Create(nil, h, r.cfg, wal.Identity{WAL: testID, Broker: 1, BrokerEpoch: 7,
			Generation: 1}); err != nil {
			return err
		}
		return fn(r)
	}))
	require.NoError(t, w.Close())
}

// fill appends n records one after the other, each in an object of its own.
func (r *rig) fill(t *testing.T, n int) []*note {
	var out []*note
	for i := range n {
		e := newNote(r.h, int64(i), 5000)
		require.NoError(t, r.l.Append(r.sc, 0, e))
		require.NoError(t, e.wait())
		out = append(out, e)
	}
	return out
}

func (r *rig) fence(t *testing.T, change func(*objectwal.Expect)) (*objectwal.Log, *wal.Recovery) {
	want := objectwal.Expect{WAL: testID, Broker: 2, BrokerEpoch: 8, Generation: 2}
	if change != nil {
		change(&want)
	}
	l, rec, err := objectwal.Fence(r.sc, r.h, objectwal.ReadConfig{Store: r.store, Heads: 8}, want)
	require.NoError(t, err)
	return l, rec
}

func bases(found []wal.Found) []int64 {
	out := []int64{}
	for _, f := range found {
		out = append(out, f.Base)
	}
	return out
}

const object = wal.Position(wal.MaxFrame)

func TestAnswersComeInOrderAndPutsAtOnce(t *testing.T) {
	s := &slow{key: objectwal.Key(testID, 0)}
	run(t, func(r *rig) { s.Store, s.h, r.cfg.Store = r.store, r.h, s; s.gate.Init(r.h) }, func(r *rig) error {
		var told []int64
		var last *note
		for i := range 3 {
			last = newNote(r.h, int64(i), 5000)
			last.told = &told
			require.NoError(t, r.l.Append(r.sc, 0, last))
		}
		require.NoError(t, r.h.Sleep(r.sc, time.Second))
		require.Len(t, r.w.Objects(), 2, "the others do not wait for the first")
		require.Empty(t, told, "nothing is answered before the first is stored")
		require.Zero(t, r.l.Durable())
		require.NotZero(t, r.l.SyncBegan())
		s.gate.Complete(struct{}{}, nil)
		require.NoError(t, last.wait())
		require.Equal(t, []int64{0, 1, 2}, told)
		require.Equal(t, 3*object, r.l.Durable())
		require.Zero(t, r.l.SyncBegan())
		return nil
	})
}

func TestABatchWaitsForItsTimeOrItsSize(t *testing.T) {
	run(t, func(r *rig) { r.cfg.Linger = time.Second }, func(r *rig) error {
		one, two := newNote(r.h, 0, 100), newNote(r.h, 1, 100)
		began := r.h.Now()
		require.NoError(t, r.l.Append(r.sc, 0, one))
		require.NoError(t, r.l.Append(r.sc, 0, two))
		require.NoError(t, two.wait())
		require.GreaterOrEqual(t, r.h.Now().Sub(began), time.Second)
		require.Equal(t, one.at.Frame, two.at.Frame)
		full := newNote(r.h, 2, 5000)
		began = r.h.Now()
		require.NoError(t, r.l.Append(r.sc, 0, full))
		require.NoError(t, full.wait())
		require.Less(t, r.h.Now().Sub(began), time.Second)
		require.Equal(t, uint64(2), r.l.Stats().Frames)
		return nil
	})
}

func TestAPutWithoutAnswerIsRepeatedWithTheSameBytes(t *testing.T) {
	run(t, nil, func(r *rig) error {
		r.w.SetFaults(sim.Faults{StoreAppliedError: 500_000})
		r.fill(t, 20)
		require.Greater(t, r.l.Stats().Syncs, uint64(20))
		require.Len(t, r.w.Objects(), 20)
		return nil
	})
}

func TestATombstoneEndsItsWriter(t *testing.T) {
	var died []error
	run(t, func(r *rig) { r.cfg.Dead = func(err error) { died = append(died, err) } }, func(r *rig) error {
		r.fill(t, 3)
		require.NoError(t, r.l.CheckFence(r.sc))
		other, rec := r.fence(t, nil)
		require.Equal(t, []int64{0, 1, 2}, bases(rec.Entries))
		require.Equal(t, 3*object, rec.End)
		require.False(t, rec.Clean)
		late := newNote(r.h, 3, 100)
		require.NoError(t, r.l.Append(r.sc, 0, late))
		err := late.wait()
		require.ErrorIs(t, err, wal.ErrFenced)
		require.ErrorIs(t, err, wal.ErrDead)
		require.ErrorIs(t, r.l.Append(r.sc, 0, newNote(r.h, 4, 100)), wal.ErrDead)
		require.ErrorIs(t, r.l.Close(r.sc), wal.ErrFenced)
		require.Len(t, died, 1)
		require.ErrorIs(t, other.Append(r.sc, 0, newNote(r.h, 4, 100)), wal.ErrReadOnly)
		return other.Close(r.sc)
	})
}

func TestAnIdleWriterHearsOfItsTombstone(t *testing.T) {
	run(t, nil, func(r *rig) error {
		r.fill(t, 1)
		r.fence(t, nil)
		require.ErrorIs(t, r.l.CheckFence(r.sc), wal.ErrFenced)
		require.NoError(t, r.h.Sleep(r.sc, time.Millisecond))
		require.ErrorIs(t, r.l.Err(), wal.ErrDead)
		return nil
	})
}

func TestWhoClosesALogIsNotFencedByItsOwnTombstone(t *testing.T) {
	run(t, nil, func(r *rig) error {
		r.fill(t, 1)
		var asked host.Future[struct{}]
		asked.Init(r.h)
		r.h.Go(nil, "asks", func(sc *host.Scope) {
			var err error
			for err == nil {
				err = r.l.CheckFence(sc)
			}
			asked.Complete(struct{}{}, err)
		})
		require.NoError(t, r.l.Close(r.sc))
		_, err := asked.Wait(r.sc, 0)
		require.ErrorIs(t, err, wal.ErrClosed)
		return nil
	})
}

// flipping gives back one wrong bit in each header while it is on.
type flipping struct {
	objectstore.Store
	on bool
}

func (f *flipping) GetRange(sc *host.Scope, key string, off int64, dst []byte) error {
	err := f.Store.GetRange(sc, key, off, dst)
	if err == nil && f.on {
		dst[40] ^= 1
	}
	return err
}

func TestWhatCannotBeReadMayBeATombstone(t *testing.T) {
	var store *flipping
	run(t, func(r *rig) { store = &flipping{Store: r.store}; r.cfg.Store = store }, func(r *rig) error {
		r.fill(t, 1)
		r.fence(t, nil)
		store.on = true
		require.Error(t, r.l.CheckFence(r.sc))
		require.NoError(t, r.l.Err(), "nor is it one for sure")
		store.on = false
		require.ErrorIs(t, r.l.CheckFence(r.sc), wal.ErrFenced)
		return nil
	})
}

// denying refuses puts until a time.
type denying struct {
	objectstore.Store
	h     host.Host
	until host.Time
}

func (d *denying) PutIfAbsent(sc *host.Scope, key string, body objectstore.Body) error {
	if d.h.Now() < d.until {
		return objectstore.Denied(errors.New("expired"))
	}
	return d.Store.PutIfAbsent(sc, key, body)
}

func TestADenialOfAMomentIsWaitedOut(t *testing.T) {
	for _, c := range []struct {
		denied time.Duration
		is     error
	}{{30 * time.Second, nil}, {time.Hour, objectstore.ErrDenied}} {
		run(t, func(r *rig) { r.cfg.Store = &denying{r.store, r.h, r.h.Now().Add(c.denied)} }, func(r *rig) error {
			e := newNote(r.h, 0, 100)
			require.NoError(t, r.l.Append(r.sc, 0, e))
			require.ErrorIs(t, e.wait(), c.is)
			return nil
		})
	}
}

func TestForeignBytesAtAKeyEndTheLog(t *testing.T) {
	run(t, nil, func(r *rig) error {
		r.w.PutObject(objectwal.Key(testID, 0), []byte(strings.Repeat("z", 200)))
		e := newNote(r.h, 0, 100)
		require.NoError(t, r.l.Append(r.sc, 0, e))
		err := e.wait()
		require.ErrorIs(t, err, wal.ErrDamage)
		require.NotErrorIs(t, err, wal.ErrFenced)
		return nil
	})
}

func TestAClosedLogEndsWithItsOwnTombstone(t *testing.T) {
	run(t, nil, func(r *rig) error {
		r.fill(t, 2)
		last := newNote(r.h, 2, 10)
		require.NoError(t, r.l.Append(r.sc, 0, last))
		require.NoError(t, r.l.Close(r.sc))
		require.NoError(t, last.wait())
		require.ErrorIs(t, r.l.Close(r.sc), wal.ErrClosed)
		_, rec := r.fence(t, nil)
		require.True(t, rec.Clean)
		require.Equal(t, []int64{0, 1, 2}, bases(rec.Entries))
		require.Len(t, r.w.Objects(), 4)
		return nil
	})
}

func TestRoomIsMadeByATrim(t *testing.T) {
	run(t, func(r *rig) { r.cfg.Objects = 4 }, func(r *rig) error {
		r.fill(t, 3)
		until := r.h.Now().Add(time.Second)
		require.ErrorIs(t, r.l.Append(r.sc, until, newNote(r.h, 3, 100)), host.ErrTimeout)
		require.NoError(t, r.l.AppendReserved(r.sc, until, newNote(r.h, 3, 5000)))
		r.l.Trim(2*object + 100)
		require.Equal(t, 2*object, r.l.Trimmed())
		require.NoError(t, r.l.Append(r.sc, r.h.Now().Add(time.Second), newNote(r.h, 4, 100)))
		require.ErrorIs(t, r.l.Append(r.sc, 0, newNote(r.h, 5, 1<<20)), wal.ErrTooLarge)
		return nil
	})
}

func TestWhoMayUseTheReserveDoesNotWaitBehindOthers(t *testing.T) {
	s := &slow{key: objectwal.Key(testID, 3)}
	run(t, func(r *rig) {
		r.cfg.Objects, r.cfg.Parallel, r.cfg.Store, s.Store = 8, 1, s, r.store
		s.h = r.h
		s.gate.Init(r.h)
	}, func(r *rig) error {
		r.fill(t, 3)
		for i := range 3 { // one in flight, one pending, one filling
			require.NoError(t, r.l.Append(r.sc, 0, newNote(r.h, int64(3+i), 5000)))
		}
		var order []string
		g := host.NewGroup(r.h, r.sc)
		g.Go("test.plain", func(sc *host.Scope) error {
			for i := range 3 {
				if err := r.l.Append(sc, 0, newNote(r.h, int64(20+i), 5000)); err != nil {
					return err
				}
			}
			order = append(order, "plain")
			return nil
		})
		require.NoError(t, r.h.Sleep(r.sc, time.Second))
		g.Go("test.reserved", func(sc *host.Scope) error {
			err := r.l.AppendReserved(sc, 0, newNote(r.h, 10, 5000))
			order = append(order, "reserved")
			return err
		})
		require.NoError(t, r.h.Sleep(r.sc, time.Second))
		require.Empty(t, order)
		s.gate.Complete(struct{}{}, nil)
		require.NoError(t, r.h.Sleep(r.sc, time.Minute))
		require.Equal(t, []string{"reserved"}, order, "the others wait for a trim")
		r.l.Trim(4 * object)
		require.NoError(t, g.Wait())
		return nil
	})
}

func TestSlabsThatOthersHoldAreAskedBack(t *testing.T) {
	run(t, nil, func(r *rig) error {
		var held []*wal.Slab
		for s := r.cfg.Slabs.Take(); s != nil; s = r.cfg.Slabs.Take() {
			held = append(held, s)
		}
		r.cfg.Slabs.Pressure = func() {
			if len(held) > 0 {
				held[0].Release(wal.HolderLog)
				held = held[1:]
			}
		}
		r.fill(t, 2)
		require.Less(t, len(held), 8)
		require.Equal(t, 2*object, r.l.End())
		require.Equal(t, int64(7), r.l.Identity().BrokerEpoch)
		return nil
	})
}

func TestABadConfigurationIsRefused(t *testing.T) {
	run(t, nil, func(r *rig) error {
		for _, spoil := range []func(*objectwal.Config){
			func(c *objectwal.Config) { c.Store = nil },
			func(c *objectwal.Config) { c.Slabs = nil },
			func(c *objectwal.Config) { c.Parallel = -1 },
			func(c *objectwal.Config) { c.Objects = 3 },
		} {
			cfg := r.cfg
			spoil(&cfg)
			_, err := objectwal.Create(r.sc, r.h, cfg, wal.Identity{WAL: testID})
			require.Error(t, err)
		}
		return nil
	})
}

func TestKeysGoWhenMetadataCarriesTheTrim(t *testing.T) {
	run(t, nil, func(r *rig) error {
		notes := r.fill(t, 4)
		r.l.Trim(3 * object)
		require.NoError(t, r.h.Sleep(r.sc, time.Minute))
		require.Len(t, r.w.Objects(), 4)
		r.l.Carried(2 * object)
		require.NoError(t, r.h.Sleep(r.sc, time.Minute))
		require.Equal(t, []string{objectwal.Key(testID, 2), objectwal.Key(testID, 3)}, r.w.Objects())
		at := notes[1].at
		at.Slab = nil
		require.ErrorIs(t, r.l.ReadAt(r.sc, at, make([]byte, 10)), wal.ErrTrimmed)
		_, rec := r.fence(t, func(e *objectwal.Expect) { e.Trim = 2 * object })
		require.Equal(t, []int64{2, 3}, bases(rec.Entries))
		return nil
	})
}

// sweep deletes what is garbage of a log that is trimmed to trim and was ended at end (0 = it was not), as a collector
// does once it is released: below the one, and from the other on.
func sweep(sc *host.Scope, store objectstore.Store, id uuid.UUID, trim, end wal.Position) error {
	page, err := objectstore.List(sc, store, fmt.Sprintf("wal/%x/", id[:]), "", 1000)
	if err != nil {
		return err
	}
	for _, info := range page {
		below := func(uuid.UUID) (wal.Position, bool) { return trim, true }
		if _, sequence, _ := objectwal.ParseKey(info.Key); end > 0 && objectwal.Position(sequence) >= end {
			below = func(uuid.UUID) (wal.Position, bool) { return objectwal.Everything, true }
		}
		if objectwal.Garbage(info, below) {
			if err := store.Delete(sc, info.Key); err != nil {
				return err
			}
		}
	}
	return nil
}

func TestASweepLeavesTheTombstone(t *testing.T) {
	run(t, nil, func(r *rig) error {
		r.fill(t, 4)
		_, rec := r.fence(t, nil)
		r.w.PutObject(objectwal.Key(testID, 6), make([]byte, 500)) // a put that came late
		require.NoError(t, sweep(r.sc, r.store, testID, rec.End, rec.End))
		require.Equal(t, []string{objectwal.Key(testID, 4)}, r.w.Objects())
		_, again := r.fence(t, func(e *objectwal.Expect) { e.Trim = rec.End })
		require.Equal(t, rec.End, again.End)
		require.Empty(t, again.Damage)
		return nil
	})
}

func TestAnAnswerWaitsForTheLease(t *testing.T) {
	var gate host.Future[struct{}]
	var end error
	run(t, func(r *rig) {
		gate.Init(r.h)
		r.cfg.Lease = func(sc *host.Scope) (bool, error) {
			_, err := gate.Wait(sc, 0)
			return true, errors.Join(err, end)
		}
	}, func(r *rig) error {
		e := newNote(r.h, 0, 100)
		require.NoError(t, r.l.Append(r.sc, 0, e))
		require.NoError(t, r.h.Sleep(r.sc, time.Minute))
		require.Zero(t, r.l.Durable())
		gate.Complete(struct{}{}, nil)
		require.NoError(t, e.wait())
		end = errors.New("fenced")
		e = newNote(r.h, 1, 100)
		require.NoError(t, r.l.Append(r.sc, 0, e))
		require.ErrorIs(t, e.wait(), wal.ErrLease)
		return nil
	})
}
