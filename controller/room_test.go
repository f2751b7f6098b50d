package controller_test

import (
	"errors"
	"fmt"
	"testing"
	"time"
	"uuid"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/controller"
	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/controller/metadata/metadatapb"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/testtier"
	"github.com/weirmq/weir/sim"
)

// uploads commits objects of all partitions of one topic.
type uploads struct {
	c          *controller.Controller
	epoch, gen int64
	partitions int
	next       uint64
}

func newUploads(sc *host.Scope, h host.Host, cfg controller.Config, partitions int) (*uploads, error) {
	c, err := controller.Open(sc, h, cfg)
	if err != nil {
		return nil, err
	}
	u := &uploads{c: c, partitions: partitions}
	if u.epoch, err = setUp(sc, c); err != nil {
		return nil, err
	}
	c.Read(func(s *metadata.State) {
		w, _ := s.WAL(uuid.UUID(nonce(3)))
		u.gen = w.Generation
		if st, known := s.Stream(1); known {
			u.next = uint64(st.Ranges[0].Committed) / 10
		}
	})
	return u, nil
}

func (u *uploads) create(sc *host.Scope, name string, n int) (*metadatapb.Result, error) {
	return u.c.Propose(sc, metadata.NewCommand(&metadatapb.CreateTopic{
		Name: name, Id: nonce(n), Nonce: nonce(n + 1), Owners: make([]int32, u.partitions), Place: true,
	}))
}

func (u *uploads) commit(sc *host.Scope) (*metadatapb.Result, error) {
	cmd := &metadatapb.CommitObject{
		Broker: 1, Epoch: u.epoch, Wal: nonce(3), Generation: u.gen, Seq: u.next, Size: 1 << 24, Crc: 1 << 31,
	}
	for p := range u.partitions {
		cmd.Entries = append(cmd.Entries, &metadatapb.CommitEntry{
			Stream: uint64(p + 1), Start: int64(10 * u.next), End: int64(10*u.next + 10), Checkpoint: true,
			MaxTimestamp: 1_790_000_000_000,
		})
	}
	r, err := u.c.Propose(sc, metadata.NewCommand(cmd))
	if err == nil && r.GetRefusal() == 0 {
		u.next++
	}
	return r, err
}

// fill commits until that is refused, and checks that nobody is told of less metadata than there is.
func (u *uploads) fill(sc *host.Scope) error {
	for n := 0; ; n++ {
		r, err := u.commit(sc)
		if err != nil || r.GetRefusal() == metadatapb.Refusal_REFUSAL_FULL {
			return err
		}
		if r.GetRefusal() != 0 {
			return errors.New(r.GetDetail())
		}
		if n%50 == 0 {
			size := 0
			u.c.Read(func(s *metadata.State) { size = len(s.Snapshot()) })
			if said := u.c.Stats(); said.Metadata < int64(size) || said.Metadata > said.MetadataMax {
				return fmt.Errorf("%d bytes of metadata, said to be %d of %d", size, said.Metadata, said.MetadataMax)
			}
		}
	}
}

func TestALogFullOfMetadataRefusesMoreAndLivesOn(t *testing.T) {
	w := sim.New(sim.Config{Seed: 1})
	cfg := controller.Config{LogBytes: 512 << 10, SnapshotBytes: 48 << 10, SlabBytes: 64 << 10}
	run := func(fn func(sc *host.Scope, u *uploads) error) {
		t.Helper()
		require.NoError(t, w.Do(w.Machine("c0"), func(h host.Host, sc *host.Scope) error {
			u, err := newUploads(sc, h, cfg, 8)
			if err != nil {
				return err
			}
			return errors.Join(fn(sc, u), u.c.Close(sc))
		}))
	}
	full := func(r *metadatapb.Result, err error) {
		t.Helper()
		require.NoError(t, err)
		require.Equal(t, metadatapb.Refusal_REFUSAL_FULL, r.GetRefusal())
		require.Contains(t, r.GetDetail(), "--metadata-size")
	}
	run(func(sc *host.Scope, u *uploads) error {
		for _, name := range []string{"t", "u"} {
			if r, err := u.create(sc, name, 10*int(name[0])); err != nil || r.GetRefusal() != 0 {
				return fmt.Errorf("%v %w", r, err)
			}
		}
		return u.fill(sc)
	})
	run(func(sc *host.Scope, u *uploads) error { // it starts, too, and what shrinks or protects goes on
		full(u.commit(sc))
		full(u.create(sc, "v", 7000))
		full(u.c.Propose(sc, metadata.NewCommand(&metadatapb.SetReplicas{
			Topics: []*metadatapb.TopicReplicas{{Id: nonce(10 * 't'), Replicas: &metadatapb.Replicas{}}},
		})))
		for n := range 2000 {
			if _, err := block(sc, u.c, u.epoch, n); err != nil {
				return err
			}
		}
		full(u.commit(sc))
		_, err := propose(sc, u.c, metadata.NewCommand(&metadatapb.TrimStream{Stream: 1, Offset: int64(10 * u.next)}))
		return err
	})
	had := uint64(0)
	cfg.LogBytes *= 2
	run(func(sc *host.Scope, u *uploads) error {
		had = u.next
		return u.fill(sc)
	})
	run(func(sc *host.Scope, u *uploads) error {
		require.Greater(t, u.next, had*3/2, "a larger log takes more")
		for _, m := range []any{&metadatapb.MarkDeleting{Id: nonce(10 * 't')}, &metadatapb.Fence{Broker: 1, Epoch: u.epoch},
			&metadatapb.DeleteTopic{Id: nonce(10 * 't')}} {
			if _, err := propose(sc, u.c, metadata.NewCommand(m)); err != nil {
				return err
			}
		}
		r, err := u.c.Propose(sc, metadata.NewCommand(&metadatapb.CreateTopic{Name: "w", Id: nonce(1), Nonce: nonce(2)}))
		require.NotEqual(t, metadatapb.Refusal_REFUSAL_FULL, r.GetRefusal(), "there is room again")
		return err
	})
	require.NoError(t, w.Close())
}

func TestDeletedTopicsArePurgedWhenRoomIsShort(t *testing.T) {
	w := sim.New(sim.Config{Seed: 1})
	cfg := controller.Config{LogBytes: 512 << 10, SnapshotBytes: 48 << 10, SlabBytes: 64 << 10}
	require.NoError(t, w.Do(w.Machine("c0"), func(h host.Host, sc *host.Scope) error {
		u, err := newUploads(sc, h, cfg, 8)
		require.NoError(t, err)
		kept := func() (n int) {
			u.c.Read(func(s *metadata.State) { n = len(s.KeptTopics()) })
			return n
		}
		for _, name := range []string{"t", "u"} {
			_, err := u.create(sc, name, 10*int(name[0]))
			require.NoError(t, err)
		}
		doomed := nonce(10 * 'u')
		steps := []any{
			&metadatapb.RaiseLevel{Level: uint32(metadata.LevelNewest)}, &metadatapb.MarkDeleting{Id: doomed, Keep: true},
		}
		for i := range u.partitions {
			steps = append(steps, &metadatapb.SealAndOpen{Stream: uint64(u.partitions + 1 + i)})
		}
		for _, step := range append(steps, &metadatapb.DeleteTopic{Id: doomed}) {
			_, err := propose(sc, u.c, metadata.NewCommand(step))
			require.NoError(t, err)
		}
		require.NoError(t, h.Sleep(sc, time.Minute))
		require.Equal(t, 1, kept())

		require.NoError(t, u.fill(sc))
		require.NoError(t, h.Sleep(sc, time.Minute))
		require.Zero(t, kept())
		hold := &metadatapb.AlterEntities{Entities: []*metadatapb.Entity{metadata.BackupHold{Name: "b"}.Entity()}}
		_, err = propose(sc, u.c, metadata.NewCommand(hold))
		require.NoError(t, err, "a backup can still begin")
		return u.c.Close(sc)
	}))
	require.NoError(t, w.Close())
}

// A start with a larger ring may die at any call: what was acknowledged is in one log or the other.
func TestALogIsMovedIntoALargerOneThroughACrashAtEveryCall(t *testing.T) {
	large := small
	large.LogBytes *= 2
	for _, total := range []int{5, 60} { // without a snapshot, and with one and entries behind it
		calls := uint64(1)
		for at := uint64(0); at <= calls; at += testtier.Stride[uint64](5) {
			w := sim.New(sim.Config{Seed: at + 1})
			m := w.Machine("c1")
			r := &run{acked: map[int]int64{}}
			var disk uuid.UUID
			require.NoError(t, w.Do(m, func(h host.Host, sc *host.Scope) error {
				c, err := controller.Open(sc, h, small)
				if err != nil {
					return err
				}
				disk = c.Disk()
				e, err := setUp(sc, c)
				for n := 0; n < total && err == nil; n++ {
					r.acked[n], err = block(sc, c, e, n)
				}
				require.Equal(t, total > 5, c.Stats().Snapshots > 0)
				return err
			}))
			m.Kill()
			open := func(h host.Host, sc *host.Scope) error {
				c, err := controller.Open(sc, h, large)
				if err != nil {
					return err
				}
				require.Equal(t, large.LogBytes, c.Stats().Log.Capacity)
				require.Equal(t, disk, c.Disk(), "it is the same member")
				return r.verify(c)
			}
			before := m.Calls()
			if at > 0 {
				m.CrashAt(before+at, sim.When(at%2), sim.Seeded)
			}
			if err := w.Do(m, open); err != nil {
				require.ErrorIs(t, err, host.ErrKilled, "call %d", at)
				require.NoError(t, w.Do(m, open), "call %d", at)
			}
			if at == 0 {
				calls = m.Calls() - before
				require.Greater(t, calls, uint64(20))
			}
			require.NoError(t, w.Close())
		}
		t.Logf("crashed at each of %d calls", calls)
	}
}
