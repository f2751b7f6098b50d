package tracing

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/sim"
)

type spanCounts map[string]int

func (c spanCounts) Export(s Span) SpanID {
	c[s.Name]++
	return SpanID{}
}

func simulate(t *testing.T, fn func(host.Host)) {
	w := sim.New(sim.Config{Seed: 1})
	require.NoError(t, w.Do(w.Machine("m"), func(h host.Host, _ *host.Scope) error {
		fn(h)
		return nil
	}))
	require.NoError(t, w.Close())
}

func TestSamplingKeepsItsRatio(t *testing.T) {
	simulate(t, func(h host.Host) {
		for _, ratio := range []float64{0, 0.01, 1} {
			r, sampled := NewRecorder(h, nil, ratio), 0
			var s Sampler
			for range 100_000 {
				if r.Sample(&s) {
					sampled++
				}
			}
			assert.InDelta(t, ratio*100_000, sampled, ratio*(1-ratio)*10_000)
		}
	})
}

func TestAppendsWithoutAnUploadAreBoundedAndExpire(t *testing.T) {
	simulate(t, func(h host.Host) {
		spans := spanCounts{}
		r := NewRecorder(h, spans, 1)
		for offset := range int64(2 * pendingMax) {
			r.Appended(SpanID{Span: [8]byte{byte(offset)}}, Operation{}, 1, offset)
		}
		r.Uploaded("a", Operation{}, func(_ uint64, offset int64) bool { return offset < 3 })
		assert.Len(t, r.pending, pendingMax-3)
		r.Uploaded("b", Operation{Began: host.Time(time.Hour)}, func(uint64, int64) bool { return false })
		assert.Empty(t, r.pending)
		assert.Equal(t, 3, spans["upload"])
	})
}
