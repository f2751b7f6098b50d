package storage

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/sim"
)

// A recoverer that did not find the ring has left its fence word. Who deletes that must not say that the ring is gone.
func TestAVolumeWithAFenceWordAloneIsNotFound(t *testing.T) {
	w := sim.New(sim.Config{Seed: 1})
	require.NoError(t, w.Do(w.Machine("a"), func(h host.Host, sc *host.Scope) error {
		vol, err := h.Disk().Volume(sc, "v")
		require.NoError(t, err)
		for _, files := range [][]string{{}, {"ring-1" + fenceSuffix}, {"ring-1", "ring-1" + fenceSuffix}} {
			for _, name := range files {
				f, err := vol.Open(name, host.Create)
				require.NoError(t, err)
				require.NoError(t, f.Close())
			}
			found, err := dirVolumes{h}.Delete(sc, host.VolumeUse{Name: "v"})
			require.NoError(t, err)
			require.Equal(t, len(files) == 2, found, "%v", files)
			left, err := vol.List("")
			require.NoError(t, err)
			require.Empty(t, left)
		}
		return nil
	}))
	require.NoError(t, w.Close())
}

// TestAVolumeThatSomebodyEmptiedStaysEmpty (seed 70994): whoever did could not sync that, and the next one finds
// nothing there. A crash must not bring back what metadata says is deleted.
func TestAVolumeThatSomebodyEmptiedStaysEmpty(t *testing.T) {
	w := sim.New(sim.Config{Seed: 1})
	defer func() { require.NoError(t, w.Close()) }()
	m := w.Machine("m")
	require.NoError(t, w.Do(m, func(h host.Host, sc *host.Scope) error {
		vol, err := h.Disk().Volume(sc, "v")
		if err != nil {
			return err
		}
		f, err := vol.Open("ring", host.Create)
		if err != nil {
			return err
		}
		if err := f.Close(); err != nil {
			return err
		}
		if err := vol.SyncDir(""); err != nil {
			return err
		}
		if err := vol.Remove("ring"); err != nil {
			return err
		}
		found, err := dirVolumes{h}.Delete(sc, host.VolumeUse{Name: "v"})
		require.False(t, found)
		return err
	}))
	m.KillWith(sim.LoseUnsynced)
	require.Empty(t, m.Volume("v").Files())
}
