package zonal

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"
)

func TestAnObjectIsDurableOnlyInTwoStoresOrTheBucket(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		p := placement{stores: rapid.IntRange(copies, MaxStores).Draw(t, "stores")}
		pending := p.start()
		require.Equal(t, []target{0, 1}, pending)
		has := map[target]bool{}
		revoked := false
		for !p.durable() {
			require.NotEmpty(t, pending, "an object that is not durable is on its way somewhere")
			i := rapid.IntRange(0, len(pending)-1).Draw(t, "request")
			to := pending[i]
			switch rapid.SampledFrom([]string{"confirms", "fails", "is hedged", "is revoked"}).Draw(t, "event") {
			case "confirms":
				has[to] = true
				p.confirm(to)
				pending = slices.Delete(pending, i, i+1)
			case "fails":
				if to != toBucket { // which is tried until it responds
					pending = append(slices.Delete(pending, i, i+1), p.extend()...)
				}
			case "is hedged":
				pending = append(pending, p.extend()...)
			default:
				revoked = true
				pending = append(pending, p.revoke()...)
			}
		}
		require.True(t, has[toBucket] || len(has) >= 2 && !revoked)
	})
}

func TestABallotGivesUpAnObjectOnlyOnAllTombstonesButOne(t *testing.T) {
	for _, c := range []struct {
		responses     []response
		want, hearing verdict // the second with hearAll
	}{
		{[]response{hasVoted, hasVoted, hasVoted}, neverStored, neverStored},
		{[]response{hasVoted, hasVoted, silent}, neverStored, keepWaiting},
		{[]response{hasVoted, hasVoted, hasObject}, copyObject, copyObject},
		{[]response{hasVoted, hasVoted, hasCorrupt}, neverStored, neverStored},
		{[]response{hasVoted, hasVoted, wasEmptied}, neverStored, neverStored},
		{[]response{hasVoted, silent, silent}, keepWaiting, keepWaiting},
		{[]response{hasVoted, wasEmptied, silent}, keepWaiting, keepWaiting},
		{[]response{hasVoted, wasEmptied, wasEmptied}, keepWaiting, keepWaiting},
		{[]response{hasVoted, hasCorrupt, silent}, keepWaiting, keepWaiting},
		{[]response{hasVoted, hasCorrupt, hasCorrupt}, copyCorrupt, copyCorrupt},
		{[]response{hasVoted, hasCorrupt, wasEmptied}, copyCorrupt, copyCorrupt},
		{[]response{silent, hasCorrupt, hasObject}, copyObject, copyObject},
		{[]response{hasVoted, silent}, neverStored, keepWaiting},
		{[]response{wasEmptied, silent}, keepWaiting, keepWaiting},
		{[]response{hasCorrupt, silent}, keepWaiting, keepWaiting},
		{[]response{hasCorrupt, hasCorrupt}, copyCorrupt, copyCorrupt},
	} {
		b := ballot{responses: c.responses}
		require.Equal(t, c.want, b.decide(false), "%v", c.responses)
		require.Equal(t, c.hearing, b.decide(true), "%v with hearAll", c.responses)
	}
}

// Proposals are applied late or never, and the holder's view of the metadata lags. Whatever happens, the list in the
// metadata must not change while the writer has objects that depend on a list.
func TestTheListChangesOnlyWhileNoObjectDependsOnIt(t *testing.T) {
	type list struct {
		version uint64
		stores  []ID
	}
	choices := [][]ID{nil, {{1}, {2}}, {{1}, {2}, {3}}}
	rapid.Check(t, func(t *rapid.T) {
		var change ListChange
		var current, seen list
		var inFlight []list
		var wanted []ID
		var backedUp uint64
		evacuated := true
		step := func(*rapid.T) {
			view := ListView{
				Version: seen.version, Listed: seen.stores, BackedUp: backedUp >= seen.version, Wanted: wanted,
				Evacuated: evacuated,
			}
			switch change.Next(view) {
			case ListEvacuate:
				evacuated = true
			case ListPropose:
				inFlight = append(inFlight, list{seen.version + 1, wanted})
			case ListUse:
				require.Equal(t, current, seen)
				require.GreaterOrEqual(t, backedUp, current.version)
				evacuated = false
			case ListSteady, ListAwait:
			}
		}
		apply := func(proposal list) {
			if proposal.version == current.version+1 {
				require.True(t, evacuated)
				current = proposal
			}
		}
		t.Repeat(map[string]func(*rapid.T){
			"step":     step,
			"want":     func(t *rapid.T) { wanted = rapid.SampledFrom(choices).Draw(t, "stores") },
			"catch up": func(*rapid.T) { seen = current },
			"snapshot": func(*rapid.T) { backedUp = current.version },
			"apply": func(t *rapid.T) {
				if len(inFlight) > 0 {
					apply(rapid.SampledFrom(inFlight).Draw(t, "proposal"))
				}
			},
		})
		for range 5 { // once everything is timely, the wanted stores come into use
			step(t)
			for _, proposal := range inFlight {
				apply(proposal)
			}
			seen = current
			backedUp = current.version
		}
		require.Equal(t, wanted, current.stores)
		require.Equal(t, len(wanted) == 0, evacuated)
	})
}

func TestTheLargestZonalObjectCostsOnePutToTheBucket(t *testing.T) {
	limits := Limits{}.orDefault()
	require.InDelta(t, 1, limits.tokens(limits.MaxObjectBytes), 0.01)
}
