package readcache_test

import (
	"errors"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/sim"
	"github.com/weirmq/weir/wal/stream/internal/readcache"
)

type cache = readcache.Cache[int, int]

// withCache runs fn with a cache of 100 bytes.
func withCache(t *testing.T, fn func(*cache)) {
	w := sim.New(sim.Config{Seed: 1})
	require.NoError(t, w.Do(w.Machine("m"), func(h host.Host, _ *host.Scope) error {
		fn(readcache.New[int, int](h, 100))
		return nil
	}))
	require.NoError(t, w.Close())
}

// scan consumes the 10-byte entries [from, to) and returns how many it had to load.
func scan(c *cache, from, to int) (loads int) {
	for key := from; key < to; key++ {
		e, load := c.Pin(key, 10, readcache.Unlimited)
		if load {
			loads++
			e.Complete(key, 10, nil)
		}
		e.Release(true)
	}
	return loads
}

func TestAScanKeepsReusedEntries(t *testing.T) {
	withCache(t, func(c *cache) {
		assert.Equal(t, 4, scan(c, 0, 4)+scan(c, 0, 4))
		scan(c, 100, 1000)
		assert.Zero(t, scan(c, 0, 4))
		total, _ := c.Bytes()
		assert.EqualValues(t, 100, total)
	})
}

func TestPinnedEntriesStayAndAreBounded(t *testing.T) {
	withCache(t, func(c *cache) {
		e, _ := c.Pin(0, 60, 75)
		e.Complete(7, 60, nil)
		scan(c, 100, 200)
		refused, _ := c.Pin(1, 20, 75)
		assert.Nil(t, refused)
		same, _ := c.Pin(0, 60, 75)
		assert.Same(t, e, same)
	})
}

func TestAFailedLoadIsSharedButNotCached(t *testing.T) {
	withCache(t, func(c *cache) {
		first, _ := c.Pin(0, 10, 100)
		second, load := c.Pin(0, 10, 100)
		assert.False(t, load)
		first.Complete(0, 0, errors.New("503"))
		_, err := second.Result()
		assert.EqualError(t, err, "503")
		assert.Equal(t, 1, scan(c, 0, 1))
		first.Release(false)
		second.Release(false)
		assert.Zero(t, scan(c, 0, 1), "releasing the failed entry keeps its successor")
	})
}
