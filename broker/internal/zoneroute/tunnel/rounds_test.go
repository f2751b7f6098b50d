package tunnel

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/host"
)

func TestARoundEndsWithTheLastBusyEntry(t *testing.T) {
	const a, b = 1, 2
	r := rounds{interval: 160 * time.Millisecond} // so that appending takes 10 ms
	at := func(ms int) host.Time { return host.Time(time.Hour + time.Duration(ms)*time.Millisecond) }
	for _, step := range []struct {
		why          string
		entry        int64
		arrives, end int
	}{
		{"the only known entry", a, 0, 10},
		{"a second entry is learnt", b, 5, 15},
		{"b is still missing", a, 160, 240},
		{"both have arrived", b, 180, 190},
		{"the order does not matter", b, 320, 400},
		{"a full object of the same entry completes nothing", b, 330, 400},
		{"a late entry does not extend the round", a, 395, 400},
		{"b is waited for", a, 480, 560},
		{"also after some ticks without it", a, 1600, 1680},
		{"but not after ten", a, 2080, 2090},
	} {
		end, nextBy := r.arrive(step.entry, at(step.arrives))
		require.Equal(t, at(step.end), end, step.why)
		require.Greater(t, nextBy, end.Add(r.interval), step.why)
	}
}

func TestTicksAreMultiplesOfTheInterval(t *testing.T) {
	second := time.Unix(1_700_000_000, 0)
	for past, want := range map[time.Duration]time.Duration{
		0: 100 * time.Millisecond, 30 * time.Millisecond: 70 * time.Millisecond, 399 * time.Millisecond: time.Millisecond,
	} {
		require.Equal(t, want, untilTick(second.Add(past), 100*time.Millisecond))
	}
}

func TestOnlyRequestsMakeARound(t *testing.T) {
	runRig(t, Config{}, func(r *rig) {
		atEntry, atTarget := r.open(r.connect(1, 1))
		r.transfer(atTarget, atEntry, 4000)
		require.NotZero(t, r.counters.Puts.Load())
		require.Empty(t, r.roundEnds)
		r.upload(r.connect(2, 2), 4000)
		require.Len(t, r.roundEnds, 1)
	})
}
