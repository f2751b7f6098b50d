package sim_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/sim"
)

// on runs fn on a machine with the provider as the machine sees it.
func on(t *testing.T, c *sim.Cloud, w *sim.World, m *sim.Machine, fn func(host.Host, *host.Scope, host.Volumes)) {
	t.Helper()
	require.NoError(t, w.Do(m, func(h host.Host, sc *host.Scope) error {
		fn(h, sc, c.On(h))
		return nil
	}))
}

func TestAVolumeOfACloudIsOpenedOnlyWhereItIsAttached(t *testing.T) {
	w := sim.New(sim.Config{Seed: 1})
	defer func() { require.NoError(t, w.Close()) }()
	c := w.Cloud(sim.CloudConfig{Attach: time.Second, Detach: time.Second})
	a, b, use := w.Machine("a"), w.Machine("b"), host.VolumeUse{Name: "cluster/v"}
	on(t, c, w, a, func(_ host.Host, sc *host.Scope, v host.Volumes) {
		require.ErrorIs(t, v.Attach(sc, use), sim.ErrNoVolume)
		require.NoError(t, v.Create(sc, use, 1))
		require.NoError(t, v.Attach(sc, use))
	})
	opens := func(m *sim.Machine) (err error) {
		on(t, c, w, m, func(h host.Host, sc *host.Scope, _ host.Volumes) { _, err = h.Disk().Volume(sc, use.Name) })
		return err
	}
	require.NoError(t, opens(a))
	require.ErrorIs(t, opens(b), host.ErrNotExist)
	a.Kill()
	c.Terminate(a)
	require.ErrorIs(t, opens(a), host.ErrNotExist)
	on(t, c, w, b, func(_ host.Host, sc *host.Scope, v host.Volumes) { require.NoError(t, v.Attach(sc, use)) })
	require.NoError(t, opens(b))
}

func TestADeletedVolumeDoesNotComeBack(t *testing.T) {
	w := sim.New(sim.Config{Seed: 1})
	defer func() { require.NoError(t, w.Close()) }()
	c := w.Cloud(sim.CloudConfig{Attach: time.Second, Detach: time.Second})
	on(t, c, w, w.Machine("a"), func(_ host.Host, sc *host.Scope, v host.Volumes) {
		use := host.VolumeUse{Name: "cluster/v"}
		require.NoError(t, v.Create(sc, use, 1))
		found, err := v.Delete(sc, use)
		require.NoError(t, err)
		require.True(t, found)
		require.NoError(t, v.Create(sc, use, 1), "a call from before, that comes late")
		require.ErrorIs(t, v.Attach(sc, use), sim.ErrNoVolume)
	})
	require.Empty(t, w.SharedNames())
}
