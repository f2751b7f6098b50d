package wal

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/sim"
)

// Other logs have all the buffers. A log that lost its share with each timeout would soon read nothing any more.
func TestAReadThatGetsNoBufferReturnsItsShare(t *testing.T) {
	w := sim.New(sim.Config{Seed: 1})
	defer func() { require.NoError(t, w.Close()) }()
	require.NoError(t, w.Do(w.Machine("m"), func(h host.Host, sc *host.Scope) error {
		l := &Log{bufs: &readBuffers{}}
		l.share.Init(h, 1)
		l.bufs.sem.Init(h, 1)
		assert.True(t, l.bufs.sem.TryAcquire(1))
		sc, cancel := sc.Child(h.Now().Add(time.Second))
		defer cancel()
		_, err := l.borrow(sc)
		assert.ErrorIs(t, err, host.ErrTimeout)
		assert.True(t, l.share.TryAcquire(1))
		return nil
	}))
}
