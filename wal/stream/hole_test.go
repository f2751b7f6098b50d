package stream_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/objectstore"
	"github.com/weirmq/weir/sim"
	"github.com/weirmq/weir/wal"
	"github.com/weirmq/weir/wal/stream"
)

// TestDamageFoundByRecoveryIsLetGoWithItsHole: whether its loss is accepted or its stream is deleted, nobody asks for
// the damage any more.
func TestDamageFoundByRecoveryIsLetGoWithItsHole(t *testing.T) {
	for _, deleted := range []bool{false, true} {
		r := newRig(t, sim.Config{Seed: 30}, 3)
		r.cfg.UploadAge = 1 << 50
		r.do(func(h host.Host, sc *host.Scope) error {
			require.NoError(r, r.boot(h, sc))
			r.fill(sc, 6)
			return nil
		})
		r.m.KillWith(sim.KeepUnsynced)
		r.flipLog(r.streams[1].list[3])
		r.do(func(h host.Host, sc *host.Scope) error {
			require.NoError(r, r.boot(h, sc))
			require.ErrorIs(r, r.e.Flush(sc), stream.ErrHole)
			require.LessOrEqual(r, r.log.Trimmed(), r.rec.Damage[0].From)
			if deleted {
				delete(r.cat.streams, 2)
				r.e.Drop(2)
			} else {
				r.e.LossAccepted(2, r.cat.streams[2].last().epoch)
			}
			require.Empty(r, r.e.Holed())
			require.NoError(r, r.e.Flush(sc))
			require.Equal(r, r.log.Durable(), r.log.Trimmed())
			return r.stop(sc)
		})
	}
}

// TestTheCopyOfAHoleDoesNotBeginWithTheOpeningState: that lies as far back as the range is old, and each idle partition
// that may have lost something would have most of the ring copied.
func TestTheCopyOfAHoleDoesNotBeginWithTheOpeningState(t *testing.T) {
	r := newRig(t, sim.Config{Seed: 31}, 3)
	r.cfg.UploadAge = 1 << 50
	busy, late := r.streams[0], r.streams[1] // and an idle one
	var before wal.Position
	r.do(func(h host.Host, sc *host.Scope) error {
		require.NoError(r, r.boot(h, sc))
		for range 10 {
			require.NoError(r, r.append(sc, busy, 6000, true))
		}
		before = r.log.Durable()
		for _, x := range []*expected{late, busy, late} {
			require.NoError(r, r.append(sc, x, 6000, true))
		}
		return nil
	})
	r.m.KillWith(sim.KeepUnsynced)
	r.loseHeader(late.list[0])
	r.do(func(h host.Host, sc *host.Scope) error {
		require.NoError(r, r.boot(h, sc))
		require.ErrorIs(r, r.e.Flush(sc), stream.ErrHole)
		holed := r.e.Holed()
		require.Len(r, holed, 2)
		for _, x := range holed {
			require.NotEqual(r, busy.id, x.Hole.ID)
			require.GreaterOrEqual(r, x.From, before)
		}
		return r.stop(sc)
	})
}

// meddled is a store that lets something happen between a put and its answer.
type meddled struct {
	objectstore.Store
	then func(sc *host.Scope)
}

func (s *meddled) PutIfAbsent(sc *host.Scope, key string, body objectstore.Body) error {
	err := s.Store.PutIfAbsent(sc, key, body)
	if then := s.then; then != nil {
		s.then = nil
		then(sc)
	}
	return err
}

// TestDamageOfWhatAnUploadHasIsNoHole: a consumer meets damage of the log in an entry that an upload has taken from
// memory. It is told so, and reads it from the object later; nothing is lost, and the range goes on.
func TestDamageOfWhatAnUploadHasIsNoHole(t *testing.T) {
	r := newRig(t, sim.Config{Seed: 29}, 2)
	r.cfg.UploadAge = 1 << 50
	s := &meddled{}
	r.wrap = func(_ host.Host, store objectstore.Store) objectstore.Store {
		s.Store = store
		return s
	}
	r.do(func(h host.Host, sc *host.Scope) error {
		require.NoError(r, r.boot(h, sc))
		r.fill(sc, 6)
		x, bad := r.streams[0], r.streams[0].list[3]
		met := false
		s.then = func(sc *host.Scope) {
			for r.e.Evict() {
			}
			r.flipLog(bad)
			_, err := x.s.Read(sc, bad.base, x.next, 1000, false)
			require.ErrorIs(r, err, stream.ErrDamaged)
			met = true
		}
		require.NoError(r, r.e.Flush(sc))
		require.True(r, met)
		require.Zero(r, r.e.Stats().Holes)
		require.NoError(r, r.append(sc, x, 6000, true))
		require.NoError(r, r.e.Flush(sc))
		require.NoError(r, r.verify(sc))
		return r.stop(sc)
	})
}
