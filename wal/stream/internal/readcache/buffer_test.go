package readcache_test

import (
	"bytes"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/sim"
	"github.com/weirmq/weir/wal/stream/internal/readcache"
)

// realHost is no host.Tracker, so its buffers are reused.
type realHost struct{ host.Host }

func TestABufferHasItsAccountedSize(t *testing.T) {
	buffers := readcache.NewBuffers(realHost{})
	rapid.Check(t, func(t *rapid.T) {
		n := max(1, 1<<rapid.IntRange(0, 24).Draw(t, "doubling")+rapid.IntRange(-5000, 5000).Draw(t, "offset"))
		b := buffers.Get(n)
		defer b.Release()
		require.Len(t, b.Bytes, n)
		require.Equal(t, readcache.BufferSize(n), cap(b.Bytes))
		require.LessOrEqual(t, cap(b.Bytes), n+n/16)
	})
}

func TestAnEvictedBufferIsPoisonedAfterItsLastHolder(t *testing.T) {
	w := sim.New(sim.Config{Seed: 1})
	require.NoError(t, w.Do(w.Machine("m"), func(h host.Host, _ *host.Scope) error {
		c := readcache.New[int, *readcache.Buffer](h, 5)
		c.Dropped = (*readcache.Buffer).Release
		b := readcache.NewBuffers(h).Get(5)
		copy(b.Bytes, "block")
		entry, _ := c.Pin(0, 5, readcache.Unlimited)
		entry.Complete(b, 5, nil)
		b.Hold()
		entry.Release(true)
		c.Pin(1, 5, readcache.Unlimited)
		assert.Equal(t, "block", string(b.Bytes))
		b.Release()
		assert.Equal(t, bytes.Repeat([]byte{0xDB}, 5), b.Bytes)
		assert.Panics(t, b.Hold)
		return nil
	}))
	require.NoError(t, w.Close())
}
