package appfault

import (
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"
)

// firstAimed returns the first aimed fault of a seed at one kind of moment, and how many such moments it takes.
func firstAimed(seed uint64, moment Moments, possible Kind) (f Fault, moments int) {
	for p := NewPlan(seed, 0, AllKinds); ; {
		moments++
		if due := p.Count(moment, possible); len(due) > 0 {
			return due[0], moments
		}
	}
}

// A test may have only one send or one delivery, and its bug may need one kind of fault.
func TestTwentySeedsTryEveryKindAtTheFirstMoment(t *testing.T) {
	for _, possible := range []Kind{AllKinds, AllKinds &^ GroupKinds, AllKinds &^ InstanceKinds} {
		for _, a := range aims {
			var wanted, tried Kind
			for _, aim := range a.aims {
				wanted |= aim.kind & possible
			}
			for seed := uint64(1); seed <= 20 && wanted != 0; seed++ {
				if f, moments := firstAimed(seed, a.moment, possible); moments == int(a.firstGaps[0].least) {
					tried |= f.Kind
				}
			}
			require.Equal(t, wanted, tried, "moment %b", a.moment)
		}
	}
}

func TestAFaultIsAllowedAndKeepsItsNumberWhateverElseHappens(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		seed := rapid.Uint64().Draw(t, "seed")
		allowed := Kind(rapid.IntRange(0, int(AllKinds)).Draw(t, "allowed"))
		possible := Kind(rapid.IntRange(0, int(AllKinds)).Draw(t, "possible"))
		byNumber := map[int]Fault{}
		for range 2 {
			p := NewPlan(seed, SomeKinds(seed, allowed), allowed)
			isSeen := map[int]bool{}
			for _, moments := range rapid.SliceOfN(rapid.Uint8(), 200, 200).Draw(t, "moments") {
				for _, f := range p.Count(Moments(moments), possible) {
					require.NotZero(t, f.Kind&allowed)
					require.True(t, !f.IsAimed || f.Kind&possible != 0)
					require.False(t, isSeen[f.Number])
					isSeen[f.Number] = true
					f.Request = 0
					if earlier, isKnown := byNumber[f.Number]; isKnown {
						require.Equal(t, earlier, f)
					}
					byNumber[f.Number] = f
				}
			}
		}
	})
}

func TestMostSeedsSpareAStartThatTheyCanRead(t *testing.T) {
	seedsWithEarlyFaults := func(moments Moments) (seeds int) {
		for seed := uint64(1); seed <= 20; seed++ {
			p := NewPlan(seed, AllKinds, AllKinds)
			faults := 0
			for range leastWidestGap {
				faults += len(p.Count(moments, AllKinds))
			}
			seeds += min(1, faults)
		}
		return seeds
	}
	require.InDelta(t, 20/startUpSeeds, seedsWithEarlyFaults(Request), 3)
	require.Equal(t, 20, seedsWithEarlyFaults(Request|Unreadable))
}
