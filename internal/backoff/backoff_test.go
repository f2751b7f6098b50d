package backoff

import (
	"math"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/internal/host"
)

// killedClock records sleeps and fails each of them.
type killedClock struct {
	host.Clock
	slept []time.Duration
}

func (c *killedClock) Sleep(_ *host.Scope, d time.Duration) error {
	c.slept = append(c.slept, d)
	return host.ErrKilled
}

func TestDelays(t *testing.T) {
	for name, c := range map[string]struct {
		backoff Exponential
		want    []time.Duration
		limit   time.Duration
	}{
		"doubles up to Max": {Exponential{Min: 10, Max: 41}, []time.Duration{10, 20, 40, 41, 41}, 41},
		"triples unbounded": {Exponential{Min: 10, Factor: 3}, []time.Duration{10, 30, 90}, math.MaxInt64},
		"Max below Min":     {Exponential{Min: 10, Max: 5}, []time.Duration{5, 5}, 5},
		"zero value":        {Exponential{}, []time.Duration{0, 0}, 0},
	} {
		t.Run(name, func(t *testing.T) {
			var clock killedClock
			for range c.want {
				require.ErrorIs(t, c.backoff.Wait(nil, &clock), host.ErrKilled)
			}
			require.Equal(t, c.want, clock.slept)
			require.Equal(t, c.limit, c.backoff.Delay(math.MaxInt))
			c.backoff.Reset()
			require.Equal(t, c.want[0], c.backoff.Next())
		})
	}
}
