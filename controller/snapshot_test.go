package controller_test

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/controller"
	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/controller/metadata/metadatapb"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/sim"
)

// uploadingTopic opens a controller that has one topic.
func uploadingTopic(t testing.TB, sc *host.Scope, h host.Host, cfg controller.Config, partitions int) *uploads {
	u, err := newUploads(sc, h, cfg, partitions)
	require.NoError(t, err)
	_, err = u.create(sc, "t", 10)
	require.NoError(t, err)
	return u
}

func (u *uploads) mustCommit(t testing.TB, sc *host.Scope) {
	r, err := u.commit(sc)
	require.NoError(t, err)
	require.Zero(t, r.GetRefusal(), r.GetDetail())
}

func (u *uploads) snapshotBytes() (size int64) {
	u.c.Read(func(s *metadata.State) { size = int64(len(s.Snapshot())) })
	return size
}

func simulate(t *testing.T, cfg sim.Config, fn func(h host.Host, sc *host.Scope) error) {
	w := sim.New(cfg)
	require.NoError(t, w.Do(w.Machine("c0"), fn))
	require.NoError(t, w.Close())
}

func TestCommandsDoNotWaitForASnapshot(t *testing.T) {
	const sync = 5 * time.Millisecond
	disk := sim.DiskConfig{Sync: sim.Latency{Min: sync, Max: sync}}
	simulate(t, sim.Config{Seed: 1, Disk: disk}, func(h host.Host, sc *host.Scope) error {
		u := uploadingTopic(t, sc, h, controller.Config{LogBytes: 16 << 20, SnapshotBytes: 1 << 20, SlabBytes: 64 << 10}, 500)
		for u.c.Stats().Snapshots == 0 {
			began := h.Now()
			u.mustCommit(t, sc)
			require.Less(t, h.Now().Sub(began), 6*sync)
		}
		require.Greater(t, u.snapshotBytes(), int64(16*64<<10), "the snapshot takes many syncs")
		return u.c.Close(sc)
	})
}

// The ring is as full as it gets, so the chunks that a crash leaves behind take the space of the next attempt.
func TestFullLogSurvivesCrashesWithinSnapshots(t *testing.T) {
	var log strings.Builder
	w := sim.New(sim.Config{Seed: 1, Log: &log})
	m := w.Machine("c0")
	require.NoError(t, w.Do(m, func(h host.Host, sc *host.Scope) error {
		u := uploadingTopic(t, sc, h, small, 100)
		return errors.Join(u.fill(sc), u.c.Close(sc))
	}))
	proposed, last := 0, int64(-1)
	for calls := uint64(1); calls < 90; calls += 4 {
		m.Kill()
		require.ErrorIs(t, w.Do(m, func(h host.Host, sc *host.Scope) error {
			u, err := newUploads(sc, h, small, 100)
			m.CrashAt(m.Calls()+calls, sim.AfterEffect, sim.Seeded)
			for err == nil {
				proposed++
				var id int64
				if id, err = block(sc, u.c, u.epoch, proposed); err == nil {
					require.Greater(t, id, last, "an acknowledged command was lost")
					last = id
				}
			}
			return err
		}), host.ErrKilled)
	}
	require.Contains(t, log.String(), "copied the metadata log")
	require.NoError(t, w.Close())
}

func TestWideCommitsCauseNoFalseRefusalOrWarning(t *testing.T) {
	var log strings.Builder
	simulate(t, sim.Config{Seed: 1, Log: &log}, func(h host.Host, sc *host.Scope) error {
		u := uploadingTopic(t, sc, h, controller.Config{LogBytes: 16 << 20}, 1000)
		require.NoError(t, u.c.Upgrade(sc, metadata.LevelStorage))
		for range 200 { // the estimates of their growth add up to more than all the room
			u.mustCommit(t, sc)
			require.NoError(t, h.Sleep(sc, 50*time.Millisecond))
			stats := u.c.Stats()
			require.Less(t, stats.Metadata, stats.MetadataMax/2)
		}
		require.NoError(t, h.Sleep(sc, 11*time.Second))
		require.Equal(t, u.snapshotBytes(), u.c.Stats().Metadata, "an idle controller reports the exact size")
		return u.c.Close(sc)
	})
	require.NotContains(t, log.String(), "--metadata-size")
}

func TestShrinkingAFullStateMakesRoomAtOnce(t *testing.T) {
	for name, shrink := range map[string]func(u *uploads) *metadatapb.Command{
		"raise the level": func(*uploads) *metadatapb.Command {
			return metadata.NewCommand(&metadatapb.RaiseLevel{Level: uint32(metadata.LevelStorage)})
		},
		"trim": func(u *uploads) *metadatapb.Command {
			return metadata.NewCommand(&metadatapb.TrimStream{Stream: 2, Offset: int64(10 * u.next)})
		},
	} {
		simulate(t, sim.Config{Seed: 1}, func(h host.Host, sc *host.Scope) error {
			u := uploadingTopic(t, sc, h, small, 40)
			require.NoError(t, u.fill(sc))
			require.GreaterOrEqual(t, u.snapshotBytes(), u.c.Stats().MetadataMax*7/8, "refused too early")
			_, err := propose(sc, u.c, shrink(u))
			require.NoError(t, err, name)
			u.mustCommit(t, sc)
			return u.c.Close(sc)
		})
	}
}
