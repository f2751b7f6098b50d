package clientmem

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
)

const testLimit = 16 << 10

func limited() Share { return NewPool(0).Share(Queues, testLimit) }

// fill returns how much the owners could take.
func fill(s Share, admits func(int64) bool) (bytes int64) {
	for ; admits(1); bytes++ {
		s.Add(1)
	}
	return bytes
}

func TestAHeavyOwnerLeavesRoomForItsNeighbours(t *testing.T) {
	s := limited()
	take := func(tenant, member string) int64 {
		own := s.For(OwnerOf(tenant), OwnerOf(member))
		return fill(own, own.Fits)
	}
	held := take("a", "x")
	require.EqualValues(t, testLimit/8*7, held)
	for i := range 100 {
		held += take("a", fmt.Sprint(i))
	}
	require.EqualValues(t, testLimit/16*15, held, "however many members the tenant has")
	require.EqualValues(t, testLimit/16/8*7, take("b", "x"), "the same name is another member here")
	require.EqualValues(t, testLimit/16/8, take("", ""), "nobody gets all the rest")
}

func TestOwnersThatRenewTheirStateConvergeOnEqualParts(t *testing.T) {
	s := limited()
	owners := []Share{s.For(0, 1), s.For(0, 2), s.For(0, 3)}
	for range 200 {
		for _, o := range owners {
			o.Add(-o.Held() / 10)
			fill(o, o.Fits)
		}
	}
	for _, o := range owners {
		require.InEpsilon(t, testLimit*7/22, o.Held(), 0.02)
	}
}

func TestLightOwnersAreNotMistakenForHeavyOnes(t *testing.T) {
	s := limited()
	for i := range 8 {
		s.For(0, OwnerOf(fmt.Sprint("heavy-", i))).Add(testLimit / 9)
	}
	for i := range 200_000 {
		require.Zero(t, s.For(0, OwnerOf(fmt.Sprint("device-", i))).Held())
	}
	require.Zero(t, s.pool.Share(Calls, 0).For(0, OwnerOf("heavy-1")).Held(), "kinds are apart")
}

func TestAttributeCountsOnlyForTheOwners(t *testing.T) {
	s := limited().For(1, 2)
	s.Attribute(800)
	require.Zero(t, s.pool.Used())
	require.EqualValues(t, -30, s.FairPart(80))
	s.Attribute(-800)
	require.EqualValues(t, 70, s.FairPart(80))
}

func TestWhatIsLeftToOtherUsesIsNoPartOfAnOwner(t *testing.T) {
	s := limited().For(0, 1)
	require.EqualValues(t, testLimit/2/8*7, fill(s, func(n int64) bool { return s.FitsLeaving(2, n) }))
}

func TestAHeavyOwnerCannotUseUpTheOverdraftOfLightOnes(t *testing.T) {
	pool := NewPool(testLimit)
	take := func(member Owner, basic bool) int64 {
		s := pool.Share(Subscriptions, 0).For(0, member)
		return fill(s, func(n int64) bool { return s.Admits(n, basic) })
	}
	take(1, true)
	pool.Share(Connections, 0).Add(testLimit / 4)
	require.EqualValues(t, testLimit/16, take(2, false))
	require.Zero(t, take(3, false), "the overdraft is bounded")
	require.EqualValues(t, testLimit/16, take(3, true))
}
