package balance

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/controller/elastic/load"
)

// connected returns the load of so many connections, of a limit of 1,000, that each receive a rate.
func connected(n int, each float64) load.Clients {
	sent := float64(n) * each
	return load.Clients{Out: sent, Egress: sent, Recent: sent, Connections: n, Movable: n, Limit: 1000}
}

func TestPartitionsLeaveABrokerThatServesSubscribers(t *testing.T) {
	c := newCluster(2)
	c.add(10, 1, 0, mib)
	c.add(10, 1, 1, mib)
	c.Clients = map[int32]load.Clients{0: connected(20, mib)}
	c.poll(20)
	require.Equal(t, []int{5, 15}, c.counts())
	require.Empty(t, c.poll(200))
}

func TestConnectionsMoveOnlyFromOverloadToRoom(t *testing.T) {
	for name, x := range map[string]struct {
		first, second, want int
		each                float64
		kafkaOnly, vanish   bool
	}{
		"uneven":               {first: 89, want: 89, each: mib},
		"too much traffic":     {first: 150, want: 80, each: mib},
		"little room":          {first: 150, second: 70, want: 140, each: mib},
		"no room":              {first: 150, second: 85, want: 150, each: mib},
		"too many connections": {first: 990, want: 800},
		"no listener there":    {first: 150, want: 150, each: mib, kafkaOnly: true},
		"clients never return": {first: 150, want: 120, each: mib, vanish: true},
	} {
		c, planner := newCluster(2), newConnectionPlanner(0)
		for range 2 * forgetPolls {
			c.Clients = map[int32]load.Clients{0: connected(x.first, x.each), 1: connected(x.second, x.each)}
			if x.kafkaOnly {
				delete(c.Clients, 1)
			}
			orders, _ := planner.decide(&c.Cluster)
			for _, o := range orders {
				require.Zero(t, o.broker, name)
				o.rounds.ended = len(o.relief.Choose(slices.Repeat([]float64{x.each}, x.first)))
				x.first -= o.rounds.ended
				if !x.vanish {
					x.second += o.rounds.ended
				}
			}
		}
		require.Equal(t, x.want, x.first, name)
	}
}

func TestAnOverloadThatFollowsItsClientMovesEverMoreRarely(t *testing.T) {
	c, planner := newCluster(2), newConnectionPlanner(0)
	var at int32
	moves := 0
	for range 1000 {
		c.Clients = map[int32]load.Clients{at: connected(1, 95*mib), 1 - at: connected(0, 0)}
		if orders, _ := planner.decide(&c.Cluster); len(orders) > 0 {
			orders[0].rounds.ended = 1
			at = 1 - at
			moves++
		}
	}
	require.Equal(t, 2*doublingsMax, moves)
}
