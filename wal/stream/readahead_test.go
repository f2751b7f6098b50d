package stream

import (
	"encoding/binary"
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/weirmq/weir/internal/host"
)

func TestOnlyTheGrowthOfTheReadAheadIsPaced(t *testing.T) {
	const rate = 50 << 20
	a := newArchive(4, 128, each(512<<10))
	var booked int64
	stats, _ := a.run(t, Config{BlockCacheBytes: 48 << 20}, 1, func(sc *host.Scope, e *Engine, _ int) error {
		c, began := a.consumer(sc, e, 1, 128), e.h.Now()
		c.reader.SetPace(func(bytes int64) host.Time {
			assert.LessOrEqual(t, float64(booked), rate*e.h.Now().Sub(began).Seconds()+1, "a load before its time")
			booked += bytes
			return e.h.Now().Add(time.Duration(bytes) * time.Second / rate)
		})
		return c.catchUp(sc)
	})
	assert.Positive(t, booked)
	assert.LessOrEqual(t, booked, int64(24<<20), "the window")
	assert.InEpsilon(t, a.bytes, stats.GetBytes, 0.02)
	assert.LessOrEqual(t, int64(stats.Gets)<<30/a.bytes, int64(300), "GETs per GiB")
}

// The consumer reads 500 small streams, one after the other.
func TestAReaderForgetsTheStreamsThatItHasFinished(t *testing.T) {
	const streams = 500
	a := newArchive(1, streams, each(100))
	a.run(t, Config{}, 1, func(sc *host.Scope, e *Engine, _ int) error {
		c := a.consumer(sc, e, 1, 1)
		for id := ID(1); id <= streams; id++ {
			c.ids = []ID{id}
			err := c.catchUp(sc)
			if err != nil {
				return err
			}
			assert.LessOrEqual(t, len(c.reader.order), 2, "tracks after stream %d", id)
		}
		return nil
	})
}

// The simulator overwrites a buffer at its last release.
func TestAResponseOutlivesTheEvictionOfItsBlocks(t *testing.T) {
	a := newArchive(2, 1, each(8<<20))
	a.run(t, Config{BlockCacheBytes: 6 << 20}, 1, func(sc *host.Scope, e *Engine, _ int) error {
		c := a.consumer(sc, e, 1, 1)
		rd, err := c.reader.Read(1, 0, a.end(1), 1<<20, false)
		for errors.Is(err, ErrNotAtHand) {
			c.reader.EndRound()
			if err = c.signal.Wait(sc, 0); err == nil {
				rd, err = c.reader.Read(1, 0, a.end(1), 1<<20, false)
			}
		}
		err = errors.Join(err, c.catchUp(sc))
		first := rd.Chunks[0].Data
		assert.Equal(t, stamp(1, 0), binary.BigEndian.Uint64(first))
		rd.Release()
		assert.NotEqual(t, stamp(1, 0), binary.BigEndian.Uint64(first), "the response was the last holder")
		return err
	})
}
