package stream_test

import (
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/objectstore"
	"github.com/weirmq/weir/sim"
	"github.com/weirmq/weir/wal/stream"
)

// TestWhatCannotBeReadKeepsNoOtherStreamBack: while it is not known whether an entry is lost, or only cannot be read
// now, all others are uploaded; whether the checkpoint or the object's bytes are what meets it.
func TestWhatCannotBeReadKeepsNoOtherStreamBack(t *testing.T) {
	for _, checkpointed := range []bool{false, true} {
		r := newRig(t, sim.Config{Seed: 39}, 3)
		r.cfg.UploadAge, r.cfg.RetryMax = 1<<50, time.Second
		bad, good := r.streams[:2], r.streams[2]
		r.do(func(h host.Host, sc *host.Scope) error {
			began := h.Now()
			require.NoError(r, r.boot(h, sc))
			require.NoError(r, r.e.Flush(sc))
			for _, x := range bad {
				require.NoError(r, r.append(sc, x, 6000, true))
			}
			if checkpointed {
				r.w.SetFaults(sim.Faults{StoreError: sim.Always})
				limit, cancel := sc.Child(h.Now().Add(100 * time.Millisecond))
				require.Error(r, r.e.Flush(limit))
				cancel()
			}
			for r.e.Evict() {
			}
			for i := range 3 {
				r.w.SetFaults(sim.Faults{})
				require.NoError(r, r.append(sc, good, 6000, true)) // it is in memory
				r.w.SetFaults(sim.Faults{ReadError: sim.Always})
				limit, cancel := sc.Child(h.Now().Add(4 * time.Second))
				require.ErrorIs(r, r.e.Flush(limit), host.ErrIO)
				cancel()
				require.Equal(r, good.next, r.cat.streams[good.id].last().committed, "%v %d", checkpointed, i)
				require.Zero(r, r.e.Stats().Holes)
			}
			require.ErrorIs(r, r.e.Flush(sc), stream.ErrHole)
			require.EqualValues(r, 2, r.e.Stats().Holes)
			require.Less(r, h.Now().Sub(began), 50*time.Second, "one after the other")
			return nil
		})
	}
}

// withheld is a store that does not give one object, and takes a minute to say so.
type withheld struct {
	objectstore.Store
	h    host.Host
	key  string
	asks int
}

func (s *withheld) GetRange(sc *host.Scope, key string, off int64, dst []byte) error {
	if key != s.key {
		return s.Store.GetRange(sc, key, off, dst)
	}
	s.asks++
	return errors.Join(errors.New("503 for this key"), s.h.Sleep(sc, time.Minute))
}

// withheldCheckpoint returns a rig whose engine was killed while it owed records of three streams. The store does not
// give the object with the last checkpoint of the first.
func withheldCheckpoint(t *testing.T, seed uint64) (*rig, *withheld) {
	r := newRig(t, sim.Config{Seed: seed}, 3)
	s := &withheld{}
	r.wrap = func(h host.Host, store objectstore.Store) objectstore.Store {
		s.h, s.Store = h, store
		return s
	}
	r.do(func(h host.Host, sc *host.Scope) error {
		require.NoError(r, r.boot(h, sc))
		for _, x := range r.streams { // an object each
			require.NoError(r, r.append(sc, x, 500, true))
			require.NoError(r, r.e.Flush(sc))
		}
		for _, x := range r.streams {
			require.NoError(r, r.append(sc, x, 500, true))
		}
		return nil
	})
	r.m.Kill()
	loc, err := r.cat.Checkpoint(1, 1<<40)
	require.NoError(t, err)
	s.key = loc.Key
	return r, s
}

// TestAnObjectThatIsNotGivenKeepsNoOtherStreamBack: the store refuses the object with one range's last checkpoint, and
// without it that range can have no other. The others are uploaded, and not each time a minute later.
func TestAnObjectThatIsNotGivenKeepsNoOtherStreamBack(t *testing.T) {
	r, s := withheldCheckpoint(t, 40)
	bad, good := r.streams[0], r.streams[1]
	r.streams = r.streams[1:] // the other cannot be opened
	r.do(func(h host.Host, sc *host.Scope) error {
		require.NoError(r, r.boot(h, sc))
		commits := r.cat.commits
		for range 300 {
			require.NoError(r, r.append(sc, good, 500, true))
			require.NoError(r, h.Sleep(sc, time.Second))
		}
		require.Greater(r, r.cat.streams[good.id].last().committed, good.list[len(good.list)-90].base)
		require.Less(r, s.asks, 5)
		require.Less(r, r.e.Stats().UploadStall, 2*time.Minute, "who stalls is replaced, and others could do no better")
		require.Less(r, r.cat.commits-commits, 60, "small objects")
		require.Less(r, r.cat.streams[bad.id].last().committed, bad.acked)
		s.key = ""
		require.NoError(r, r.e.Flush(sc))
		require.Equal(r, bad.acked, r.cat.streams[bad.id].last().committed)
		return r.stop(sc)
	})
}

// TestAStateThatTheLogHasIsNotReadFromTheStore: a range begins where the last checkpoint is, as after each move.
func TestAStateThatTheLogHasIsNotReadFromTheStore(t *testing.T) {
	r := newRig(t, sim.Config{Seed: 45}, 1)
	s := &withheld{}
	r.wrap = func(h host.Host, store objectstore.Store) objectstore.Store {
		s.h, s.Store = h, store
		return s
	}
	x := r.streams[0]
	r.do(func(h host.Host, sc *host.Scope) error {
		require.NoError(r, r.boot(h, sc))
		require.NoError(r, r.append(sc, x, 500, true))
		require.NoError(r, r.e.Flush(sc))
		end, err := x.s.Seal(sc)
		require.NoError(r, err)
		require.NoError(r, r.reopen(sc, x, end))
		loc, err := r.cat.Checkpoint(x.id, 1<<40)
		require.NoError(r, err)
		require.Equal(r, x.next, loc.Start)
		s.key = loc.Key
		return r.append(sc, x, 500, true)
	})
	r.m.Kill()
	r.do(func(h host.Host, sc *host.Scope) error {
		require.NoError(r, r.boot(h, sc))
		require.NoError(r, r.e.Flush(sc))
		require.Zero(r, s.asks)
		return r.stop(sc)
	})
}
