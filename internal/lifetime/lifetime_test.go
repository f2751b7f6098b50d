package lifetime_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/lifetime"
	"github.com/weirmq/weir/sim"
)

func simulate(t *testing.T, fn func(host.Host, *host.Scope)) {
	w := sim.New(sim.Config{Seed: 1})
	require.NoError(t, w.Do(w.Machine("a"), func(h host.Host, sc *host.Scope) error { fn(h, sc); return nil }))
	require.NoError(t, w.Close())
}

func TestEndWaitsForTasksAndGuests(t *testing.T) {
	simulate(t, func(h host.Host, sc *host.Scope) {
		l, ended := lifetime.New(sc, h, nil), 0
		wait := func(sc *host.Scope) {
			_ = h.Sleep(sc, time.Hour)
			_ = h.Sleep(nil, time.Minute) // like a disk call, it ignores the cancellation
			ended++
		}
		l.Host().Go(nil, "task", wait)
		h.Go(sc, "guest", func(sc *host.Scope) { l.Run(sc, wait) })
		require.NoError(t, h.Sleep(sc, time.Second))
		_, err := l.End(sc, h.Now().Add(time.Second))
		require.ErrorIs(t, err, host.ErrTimeout)
		_, err = l.End(sc, h.Now().Add(time.Minute))
		require.NoError(t, err)
		require.Equal(t, 2, ended)
		require.False(t, l.Run(sc, wait))
	})
}

func TestEndClosesFilesAndPassesMemoryOn(t *testing.T) {
	simulate(t, func(h host.Host, sc *host.Scope) {
		first := lifetime.New(sc, h, nil)
		used, err := first.Host().Disk().Memory(4096)
		require.NoError(t, err)
		used[0] = 1
		vol, err := first.Host().Disk().Volume(sc, "v")
		require.NoError(t, err)
		f, err := vol.Open("f", host.Create)
		require.NoError(t, err)

		spare, err := first.End(sc, 0)
		require.NoError(t, err)
		_, err = f.WriteAt([]byte{1}, 0)
		require.ErrorIs(t, err, host.ErrClosed)
		_, err = vol.Open("f", 0)
		require.ErrorIs(t, err, host.ErrClosed)

		disk := lifetime.New(sc, h, spare).Host().Disk()
		again, err := disk.Memory(4096)
		require.NoError(t, err)
		require.Same(t, &used[0], &again[0])
		require.Zero(t, again[0])
		more, err := disk.Memory(4096)
		require.NoError(t, err)
		require.NotSame(t, &again[0], &more[0])
	})
}

// faultyHost is like the real host under a fault plan: it has Buggify, and is no host.Tracker.
type faultyHost struct{ host.Host }

func (faultyHost) Buggify(site string) bool { return site == "planned" }

func TestHostForwardsOptionalInterfaces(t *testing.T) {
	simulate(t, func(h host.Host, sc *host.Scope) {
		wrapped := lifetime.New(sc, faultyHost{h}, nil).Host()
		assert.NotZero(t, host.BootOf(h.Disk()))
		assert.Equal(t, host.BootOf(h.Disk()), host.BootOf(wrapped.Disk()))
		assert.True(t, host.Buggify(wrapped, "planned"))
		assert.False(t, host.Buggify(wrapped, "other"))
	})
}
