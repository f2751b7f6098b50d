package replica

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/broker/batch"
	"github.com/weirmq/weir/broker/internal/topicconfig"
	"github.com/weirmq/weir/host"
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
