package replica

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/broker/batch"
	"github.com/weirmq/weir/broker/internal/config/topicconfig"
	"github.com/weirmq/weir/broker/partition"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/sim"
)

func TestOnlyCompressedBatchesWaitForMemory(t *testing.T) {
	w := sim.New(sim.Config{Seed: 1})
	defer func() { require.NoError(t, w.Close()) }()
	require.NoError(t, w.Do(w.Machine("m"), func(h host.Host, sc *host.Scope) error {
		var c recordChecker
		c.init(h, pooledScannerBytes)
		config := topicconfig.Resolve(nil, nil)
		check := func(codec batch.Codec, size int) error {
			b, err := batch.Build(batch.Options{Codec: codec}, batch.Record{Value: make([]byte, size)})
			if err == nil {
				_, err = c.check(sc, h.Now().Add(time.Second), b, &config, 1)
			}
			return err
		}
		assert.NoError(t, check(batch.Snappy, pooledWindow))
		assert.ErrorIs(t, check(batch.Snappy, pooledScannerBytes), batch.ErrWindow)
		assert.True(t, c.memory.TryAcquire(pooledScannerBytes), "every scan released its memory")
		assert.NoError(t, check(batch.None, 1))
		assert.ErrorIs(t, check(batch.Gzip, 1), host.ErrTimeout)
		h.Go(sc, "release", func(sc *host.Scope) {
			_ = h.Sleep(sc, time.Second)
			c.memory.Release(pooledScannerBytes)
		})
		assert.NoError(t, check(batch.Gzip, 1))
		return nil
	}))
}

type outcome struct{ err error }

func (o *outcome) Complete(_ Appended, err error) { o.err = err }

func TestNoBatchOvertakesOneThatGaveUpWaitingForMemory(t *testing.T) {
	first, err := batch.Build(batch.Options{Codec: batch.Gzip, ProducerID: 7}, batch.Record{})
	require.NoError(t, err)
	second, err := batch.Build(batch.Options{ProducerID: 7, BaseSequence: 1}, batch.Record{})
	require.NoError(t, err)
	w := sim.New(sim.Config{Seed: 1})
	defer func() { require.NoError(t, w.Close()) }()
	require.NoError(t, w.Do(w.Machine("m"), func(h host.Host, sc *host.Scope) error {
		lost, cancel := sc.Child(0)
		cancel()
		for _, k := range []struct {
			sc   *host.Scope
			want error
		}{{sc, ErrTimeout}, {lost, ErrNotLeader}} {
			ps := &Partitions{h: h}
			ps.skipped.init(h)
			ps.SetDecompressionMemory(pooledScannerBytes)
			assert.True(t, ps.records.memory.TryAcquire(pooledScannerBytes))
			p := &Partition{Replica: &Replica{}, ps: ps, config: &topicConfig{Config: topicconfig.Resolve(nil, nil)}}
			p.mu.Init(h)
			var got outcome
			a := Append{Done: &got}
			assert.False(t, a.Prepare(k.sc, h.Now(), p, first, batch.Rules{}))
			assert.ErrorIs(t, got.err, k.want)
			assert.ErrorIs(t, ps.skipped.admits(p, second, h.Now()), partition.ErrOutOfOrderSequence, k.want.Error())
			assert.NoError(t, ps.skipped.admits(p, first, h.Now()))

			ps.skipped.note(p.destination(), first, h.Now())
			ps.skipped.arrived(p, first)
			assert.NoError(t, ps.skipped.admits(p, second, h.Now()), "a stored batch is still expected")
		}
		return nil
	}))
}
