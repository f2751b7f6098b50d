package appfault

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"
)

func faultsOf(p *Plan, requests int) (faults []Fault) {
	for range requests {
		faults = append(faults, p.Count(Request, AllKinds)...)
	}
	return faults
}

func TestAPlanHasOnlyItsKindsAndNoWideGap(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		const requests = 5000
		seed := rapid.Uint64().Draw(t, "seed")
		allowed := Kind(rapid.IntRange(1, int(weightedKinds)).Draw(t, "allowed"))
		kinds := SomeKinds(seed, allowed)
		require.NotZero(t, kinds)
		require.Zero(t, kinds&^allowed)
		faults := faultsOf(NewPlan(seed, kinds, 0), requests)
		require.Equal(t, faults, faultsOf(NewPlan(seed, kinds, 0), requests))
		last := 0
		for i, f := range faults {
			require.Equal(t, i*seriesCount+1, f.Number)
			require.NotZero(t, f.Kind&kinds)
			require.Greater(t, f.Request, last)
			require.LessOrEqual(t, f.Request-last, WidestGap)
			last = f.Request
		}
		require.Less(t, requests-last, WidestGap)
	})
	require.Empty(t, faultsOf(NewPlan(1, SomeKinds(1, 0), 0), 1000))
}

// A bug that lasts for 26 requests must be found wherever it lies.
func TestTwentySeedsLoseAResponseInEveryStretchOfALongRun(t *testing.T) {
	const requests, stretch = 100_000, 26
	isHit := make([]bool, requests/stretch+1)
	for seed := uint64(1); seed <= 20; seed++ {
		for _, f := range faultsOf(NewPlan(seed, SomeKinds(seed, AllKinds&^InstanceKinds), 0), requests) {
			if f.Kind&(LostResponse|HalfResponse) != 0 {
				isHit[f.Request/stretch] = true
			}
		}
	}
	require.NotContains(t, isHit[:requests/stretch], false)
}

func TestAnEpisodeIsBoundedAndARestFollowsIt(t *testing.T) {
	overlapping := Fault{MayOverlap: true}
	resting := func() *Pacer {
		p := &Pacer{PerEpisode: 2, Recovery: 5 * time.Second, RestRequests: 10, ProgressRequests: 5}
		require.True(t, p.Begin(Fault{}, 0))
		require.False(t, p.Begin(Fault{}, time.Second))
		require.True(t, p.Begin(overlapping, time.Second))
		p.End(2 * time.Second)
		require.False(t, p.Begin(overlapping, 2*time.Second), "a chain of outages would never end")
		require.False(t, p.IsCalm())
		for range 100 { // retries do not count as a rest
			p.Count(Request)
		}
		p.End(3 * time.Second)
		require.True(t, p.IsCalm())
		return p
	}

	slow := resting()
	require.False(t, slow.Begin(overlapping, 11*time.Second-1))
	require.True(t, slow.Begin(Fault{}, 11*time.Second))

	fast := resting()
	for range 10 {
		require.False(t, fast.Begin(overlapping, 3*time.Second))
		fast.Count(Request)
	}
	require.True(t, fast.Begin(Fault{}, 3*time.Second))

	recovered := resting()
	for range 2 {
		require.False(t, recovered.Begin(overlapping, 3*time.Second))
		recovered.Count(Delivery)
	}
	require.True(t, recovered.Begin(Fault{}, 3*time.Second))
}
