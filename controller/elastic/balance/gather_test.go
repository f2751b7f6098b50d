package balance

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/weirmq/weir/controller/elastic/load"
)

const threshold = 3 * mib

// newLightCluster returns three fixed brokers in three zones, with four partitions each.
func newLightCluster() *cluster {
	c := newCluster(3)
	c.planner.gatherBelow(threshold)
	c.Machines = map[int32]load.Machine{}
	for i, zone := range []string{"a", "b", "c"} {
		b := &c.Brokers[i]
		b.Rack = zone
		b.Fixed = true
		b.OnDemand = true
		c.Machines[b.ID] = load.Machine{Cores: 2, MemoryLimit: 90 * mib}
		c.add(4, 1, b.ID, 0)
	}
	c.produce(0.5)
	return c
}

func newGatheredCluster(t *testing.T) *cluster {
	c := newLightCluster()
	require.Empty(t, c.poll(gatherDelayMin-1))
	require.Len(t, c.poll(1), 8)
	require.Equal(t, []int{12, 0, 0}, c.counts())
	return c
}

// produce sets the cluster's produce rate, as a multiple of the threshold.
func (c *cluster) produce(multiple float64) {
	for i := range c.Partitions {
		rate := multiple * threshold / float64(len(c.Partitions))
		c.Partitions[i].Rates = load.Rates{In: rate, Out: rate}
	}
}

func TestEachKindOfLoadSpreadsTheLeaders(t *testing.T) {
	for want, raise := range map[string]func(c *cluster){
		"the produce rate":    func(c *cluster) { c.produce(1.6) },
		"egress":              func(c *cluster) { c.Clients = map[int32]load.Clients{0: {Egress: 70 * mib}} },
		"the request rate":    func(c *cluster) { c.Partitions[0].Rates.Requests = 110_000 },
		"CPU use":             func(c *cluster) { c.Machines[0] = load.Machine{Cores: 2, BusyCores: 1.1} },
		"client memory":       func(c *cluster) { c.Machines[0] = load.Machine{MemoryLimit: 90 * mib, Memory: 46 * mib} },
		"the partition count": func(c *cluster) { c.add(1500, 2, 0, 0) },
		"a limit on":          func(c *cluster) { c.Machines[0] = load.Machine{LimitUse: 0.8} },
		"backlog of uploads":  func(c *cluster) { c.Brokers[0].Backlogged = true },
	} {
		t.Run(want, func(t *testing.T) {
			c := newGatheredCluster(t)
			raise(c)
			require.NotEmpty(t, c.poll(1))
			require.Contains(t, c.state, want)
			require.NotContains(t, c.counts(), 0)
		})
	}
}

func TestASurgeSpreadsTheLeadersBeforeTheSmoothedRateShowsIt(t *testing.T) {
	for name, test := range map[string]struct {
		multiples []float64 // of the threshold, in each poll
		spreads   bool      // at the last poll
	}{
		"a surge":               {[]float64{0.5, 1.1, 1.6}, true},
		"a steep surge":         {[]float64{0.5, 4, 4}, true},
		"bursts of a low rate":  {[]float64{0, 2.7, 0, 0, 2.7, 0}, false},
		"a rate near the limit": {[]float64{1.4, 1.4, 1.4}, false},
	} {
		c := newGatheredCluster(t)
		for i, multiple := range test.multiples {
			c.At = c.At.Add(load.DefaultInterval)
			c.Partitions[0].Recent.In = multiple * threshold
			moves := c.poll(1)
			require.Equal(t, test.spreads && i == len(test.multiples)-1, len(moves) > 0, "%s, poll %d", name, i)
		}
	}
}

func TestLeadersAreNotGatheredIfOneBrokerCouldNotAdmitAllClients(t *testing.T) {
	c := newLightCluster()
	for id := range c.Machines {
		c.Machines[id] = load.Machine{LimitUse: 0.2}
	}
	require.Empty(t, c.poll(10*gatherDelayMin))
	require.Contains(t, c.state, "a limit on connections")
}

func TestALoadAroundTheThresholdMovesNoLeader(t *testing.T) {
	for name, c := range map[string]*cluster{"gathered": newGatheredCluster(t), "spread": newLightCluster()} {
		for range 50 {
			c.produce(1.4)
			require.Empty(t, c.poll(5), name)
			c.produce(0.6)
			require.Empty(t, c.poll(gatherDelayMin-1), name)
		}
	}
}

func TestRepeatedSurgesLengthenTheWaitToGather(t *testing.T) {
	c := newGatheredCluster(t)
	waitAfterSurge := func() (polls int) {
		c.produce(2)
		c.poll(delayMin)
		c.produce(0.5)
		for polls = 1; len(c.poll(1)) == 0; polls++ {
			require.Less(t, polls, 1000)
		}
		return polls
	}
	for _, want := range []int{24, 48, 96, 192, 192} {
		require.Equal(t, want, waitAfterSurge())
	}
	c.poll(gatherDelayMax)
	require.Equal(t, 24, waitAfterSurge())
}

func TestAFailoverDoesNotMakeABusyClusterLookLight(t *testing.T) {
	c := newLightCluster()
	c.poll(gatherDelayMin - 1)
	c.Recovering = true
	require.Empty(t, c.poll(3*pauseMax))
	c.Recovering = false
	require.Empty(t, c.poll(gatherDelayMin-2))
}

func TestANewControllerLeaderKeepsTheLeadersGathered(t *testing.T) {
	c := newGatheredCluster(t)
	c.produce(1.4)
	c.planner = NewPlanner(0)
	c.planner.gatherBelow(threshold)
	require.Empty(t, c.poll(50))
	require.Contains(t, c.state, "gathered on broker 0")
}

func TestLeadersAreGatheredOnceAfterARestartOfTheirBroker(t *testing.T) {
	c := newGatheredCluster(t)
	c.Brokers[0].Available = false
	for i := range c.Partitions {
		c.Partitions[i].Broker = int32(1 + i%2)
	}
	require.Len(t, c.poll(1), 6)
	c.Brokers[0].Available = true
	c.Brokers[0].Epoch++
	require.Empty(t, c.poll(50))
	require.Equal(t, []int{0, 12, 0}, c.counts())
}

func TestLeadersAreGatheredOnlyOnABrokerThatStays(t *testing.T) {
	c := newLightCluster()
	c.Brokers[0].OnDemand = false
	c.Brokers[1].Fixed = false
	c.poll(gatherDelayMin)
	require.Equal(t, []int{0, 0, 12}, c.counts())

	c.Brokers[2].OnDemand = false
	c.poll(delayMin)
	require.Equal(t, []int{4, 4, 4}, c.counts())
	require.Contains(t, c.state, "no fixed on-demand broker")
}

func TestAPinOutranksGathering(t *testing.T) {
	c := newGatheredCluster(t)
	c.Partitions[0].Pinned = true
	c.Partitions[0].PinnedTo = 2
	require.Len(t, c.poll(50), 1)
	require.Equal(t, []int{11, 0, 1}, c.counts())
}

func TestNewPartitionsGoToTheHomeWhileItHasRoom(t *testing.T) {
	c := newGatheredCluster(t)
	b := &Balancer{}
	b.home.Store(c.planner.gatherer.vacancy(&c.Cluster, 7))
	for _, tc := range []struct {
		term       uint64
		partitions int
		want       bool
	}{{7, 1488, true}, {7, 1489, false}, {8, 1, false}} {
		_, gathered := b.Home(tc.term, tc.partitions)
		require.Equal(t, tc.want, gathered, tc)
	}
}

// drawLightCluster draws brokers, of which at least one may become the home, and partitions on any of them. Some are
// coordinators, and some are pinned.
func drawLightCluster(t *rapid.T) *cluster {
	brokers := rapid.IntRange(2, 6).Draw(t, "brokers")
	anyBroker := rapid.Int32Range(0, int32(brokers)-1)
	c := newCluster(brokers)
	c.planner.gatherBelow(threshold)
	stable := anyBroker.Draw(t, "stable broker")
	for i := range c.Brokers {
		b := &c.Brokers[i]
		b.Fixed = b.ID == stable || rapid.Bool().Draw(t, "fixed")
		b.OnDemand = b.ID == stable || rapid.Bool().Draw(t, "on demand")
	}
	for range rapid.IntRange(3*brokers, 40).Draw(t, "partitions") {
		c.add(1, 1, anyBroker.Draw(t, "leader"), 0)
	}
	for range rapid.IntRange(1, 4).Draw(t, "coordinators") {
		c.add(1, 2, anyBroker.Draw(t, "leader"), 0)
		c.Partitions[len(c.Partitions)-1].Coordinates = true
	}
	for range rapid.IntRange(0, 2).Draw(t, "pins") {
		c.add(1, 3, anyBroker.Draw(t, "leader"), 0)
		p := &c.Partitions[len(c.Partitions)-1]
		p.Pinned = true
		p.PinnedTo = anyBroker.Draw(t, "pinned to")
	}
	return c
}

// unpinnedLeaders returns the brokers that lead partitions without a pin.
func (c *cluster) unpinnedLeaders() (leaders []int32) {
	for _, p := range c.Partitions {
		if !p.Pinned && !slices.Contains(leaders, p.Broker) {
			leaders = append(leaders, p.Broker)
		}
	}
	return leaders
}

// The load goes through cycles: it is light, then swings up to one and a half times the threshold, and then surges.
func TestLeadersAreGatheredWhileTheLoadIsLight(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		c := drawLightCluster(t)
		for range rapid.IntRange(1, 3).Draw(t, "cycles") {
			c.produce(rapid.Float64Range(0, 0.99).Draw(t, "light load"))
			c.poll(gatherDelayMax)
			leaders := c.unpinnedLeaders()
			require.Len(t, leaders, 1, c.state)
			home := c.Brokers[leaders[0]]
			require.True(t, home.Fixed && home.OnDemand, "broker %d may go away", home.ID)
			for _, p := range c.Partitions {
				require.True(t, !p.Pinned || p.Broker == p.PinnedTo, "stream %d is not where it is pinned", p.Stream)
			}

			for _, multiple := range rapid.SliceOfN(rapid.Float64Range(0, 1.49), 1, 10).Draw(t, "swings") {
				if rapid.Bool().Draw(t, "new controller leader") {
					c.planner = NewPlanner(0)
					c.planner.gatherBelow(threshold)
				}
				c.produce(multiple)
				require.Empty(t, c.poll(5), "at %v times the threshold", multiple)
			}

			c.produce(rapid.Float64Range(1.51, 5).Draw(t, "surge"))
			c.poll(5)
			require.Greater(t, len(c.unpinnedLeaders()), 1, c.state)
		}
	})
}
