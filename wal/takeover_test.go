package wal_test

import (
	"bytes"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/sim"
	"github.com/weirmq/weir/wal"
)

// A trim or a clean mark of the former holder would tell a later scan where the log begins and that it is complete.
func TestAFencedLogWritesNoSuperblock(t *testing.T) {
	b := newBench(t, sim.Config{})
	b.do(func(h host.Host, sc *host.Scope) error {
		x := &leash{}
		l, _, err := open(h, sc, func(c *wal.Config, _ *wal.Expect) { c.Fence = x.fence })
		require.NoError(t, err)
		records, err := fill(h, sc, l, 0, 2, 100)
		require.NoError(t, err)
		require.NoError(t, h.Sleep(sc, time.Second)) // until the log is idle

		x.lost = assert.AnError
		before := b.image()
		l.Trim(records[1].at.Frame)
		assert.ErrorIs(t, l.Close(sc), wal.ErrFenced)
		assert.True(t, bytes.Equal(before, b.image()), "the ring is unchanged")
		return nil
	})
}

// Its zeros would land on the frames of whoever writes the ring next.
func TestAFencedLogZeroesNothingAhead(t *testing.T) {
	const leftover = "not zero"
	b := newBench(t, sim.Config{})
	b.kill()
	img := b.image()
	copy(img[ringBytes-2*wal.BlockSize:], leftover)
	b.put(img)
	b.do(func(h host.Host, sc *host.Scope) error {
		x := &leash{}
		l, _, err := open(h, sc, func(c *wal.Config, _ *wal.Expect) { c.Fence = x.fence })
		require.NoError(t, err)
		x.lost = assert.AnError
		require.NoError(t, h.Sleep(sc, time.Second))
		assert.ErrorIs(t, l.Err(), wal.ErrFenced)
		assert.Zero(t, l.Stats().Zeroed)
		return nil
	})
	assert.True(t, bytes.Contains(b.image(), []byte(leftover)))
}

// A later holder may have written the ring during the scan, so what the scan found may be incomplete.
func TestAScanIsVoidOnceItsFenceIsLost(t *testing.T) {
	b, _, _, _ := written(t, 3, 5000, 0)
	b.do(func(h host.Host, sc *host.Scope) error {
		x := &leash{lost: assert.AnError}
		_, _, err := openForeign(h, sc, func(c *wal.ReadConfig, _ *wal.Expect) { c.Fence = x.fence })
		assert.ErrorIs(t, err, wal.ErrFenced)
		return nil
	})
}

// A broker whose metadata is older than its WAL must not write, whichever part of the WAL shows the later epoch.
func TestALaterBrokerEpochIsRefused(t *testing.T) {
	at := func(epoch int64) func(*wal.Config, *wal.Expect) {
		return func(_ *wal.Config, want *wal.Expect) { want.BrokerEpoch = epoch }
	}
	t.Run("in the superblock", func(t *testing.T) {
		b := newBench(t, sim.Config{})
		b.recovered(at(7))
		b.refused(wal.ErrGeneration, at(6))
	})
	t.Run("in a frame", func(t *testing.T) {
		b := newBench(t, sim.Config{})
		b.recovered(at(6))
		earlier := b.image()
		b.do(func(h host.Host, sc *host.Scope) error {
			l, _, err := open(h, sc, at(7))
			require.NoError(t, err)
			_, err = fill(h, sc, l, 0, 1, 100)
			return err
		})
		b.kill()
		frames := b.image()[wal.BlockSize : wal.BlockSize+ringBytes]
		copy(earlier[wal.BlockSize:], frames)
		b.put(earlier)
		b.refused(wal.ErrGeneration, at(6))
	})
}
