package scale

import (
	"math"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/weirmq/weir/controller/elastic/load"
	"github.com/weirmq/weir/internal/host"
)

// stretch is some polls of one broker of 100 MiB/s. A pace of 0 stands for records without usable timestamps.
type stretch struct {
	polls         int
	in, out, pace float64
}

func TestOfferedLoad(t *testing.T) {
	calm := stretch{12, 20, 20, 1}
	for name, c := range map[string]struct {
		stretches []stretch
		offered   float64
		capped    bool
	}{
		"not saturated":                   {[]stretch{calm, {4, 30, 30, 0.5}}, 60, false},
		"full, and nobody waits":          {[]stretch{calm, {8, 48, 48, 1}}, 96, false},
		"producers fall behind":           {[]stretch{calm, {4, 50, 50, 0.25}}, 400, false},
		"consumers fall behind":           {[]stretch{calm, {4, 80, 50, 1}}, 160, false},
		"three subscriptions":             {[]stretch{{12, 10, 30, 1}, {4, 50, 50, 0.5}}, 400, false},
		"no subscription":                 {[]stretch{{12, 20, 0, 1}, {4, 100, 0, 0.5}}, 200, false},
		"the oldest records expire":       {[]stretch{calm, {16, 50, 50, 0.25}, {12, 50, 50, 1}}, 400, false},
		"producers catch up":              {[]stretch{calm, {8, 50, 50, 0.25}, {6, 50, 50, 2}}, 50, false},
		"consumers catch up":              {[]stretch{calm, {8, 80, 50, 1}, {4, 30, 70, 1}}, 60, false},
		"consumers wait for uploads":      {[]stretch{calm, {8, 80, 50, 1}, {6, 30, 30, 1}, {4, 30, 70, 1}}, 60, false},
		"consumers left in the overload":  {[]stretch{calm, {8, 80, 50, 1}, {25, 30, 0, 1}}, 30, false},
		"a replay is no backlog":          {[]stretch{calm, {8, 50, 50, 5}}, 100, false},
		"frozen timestamps":               {[]stretch{calm, {4, 50, 50, 1e-9}}, 1000, false},
		"a new reader of the backlog":     {[]stretch{calm, {8, 20, 80, 1}}, 100, true},
		"a trickle beside a replay":       {[]stretch{{12, 0.001, 50, 1}, {8, 0.1, 99, 1}}, 99.1, false},
		"no timestamps":                   {[]stretch{calm, {8, 50, 50, 0}}, 100, true},
		"one thread behind a full buffer": {[]stretch{calm, {2, 50, 50, 1}, {1, 50, 50, 0.8}, {8, 50, 50, 1}}, 100, true},
		"far above the declared capacity": {[]stretch{calm, {8, 300, 300, 0}}, 600, false},
		"consumers left long ago":         {[]stretch{calm, {250, 150, 0, 1}}, 150, false},
	} {
		t.Run(name, func(t *testing.T) {
			o := NewPlanner(Config{}).demand.offered
			var last reading
			var at host.Time
			for _, s := range c.stretches {
				p := load.Partition{Broker: 1, Measured: true, Recent: load.Rates{In: s.in * mib, Out: s.out * mib}}
				p.Rates = p.Recent
				if s.pace > 0 {
					p.Progress = load.Progress{Advanced: time.Duration(s.pace * float64(poll)), Over: poll}
				}
				for range s.polls {
					at = at.Add(poll)
					last, _ = o.observe(&load.Cluster{
						At: at, Partitions: []load.Partition{p},
						Brokers: []load.Broker{{ID: 1, Available: true, Reported: true, Capacity: 100 * mib}},
					})
				}
			}
			require.InEpsilon(t, c.offered, last.offered/mib, 0.01)
			require.Equal(t, c.capped, last.capped)
		})
	}
}

// TestPropertyRiseIsMetInOneRound draws steps and ramps. Each broker takes 40 MiB/s of produce traffic at the target.
func TestPropertyRiseIsMetInOneRound(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		base := float64(rapid.IntRange(40, 80).Draw(t, "MiB/s"))
		top := base * rapid.Float64Range(1.1, 6).Draw(t, "factor")
		ramp := time.Duration(rapid.IntRange(0, 60).Draw(t, "polls")) * poll
		boot := time.Duration(rapid.IntRange(6, 36).Draw(t, "boot")) * poll
		m := newModel(t, Config{Min: 1, Max: 100, Lead: boot + 30*time.Second}, 64)
		skew, sum := rapid.Float64Range(0, 0.2).Draw(t, "skew"), 0.0
		for p := range m.shares {
			m.shares[p] = math.Pow(float64(p+1), -skew)
			sum += m.shares[p]
		}
		for p := range m.shares {
			m.shares[p] /= sum
		}
		m.stamps, m.boot, m.traffic = true, poll, steady(base)
		m.run(m.cfg.Lead + 2*time.Minute)
		from := m.now
		m.expiry = 0
		m.boot, m.traffic = boot, func(at time.Duration) float64 {
			return mib * (base + (top-base)*min(1, float64(at-from)/float64(ramp+1)))
		}
		need := func(traffic float64) int { // by first fit of the heaviest, independently of the planner's packing
			var rooms []float64
			for _, share := range m.shares {
				at := 0
				for at < len(rooms) && rooms[at] < share*traffic {
					at++
				}
				if at == len(rooms) {
					rooms = append(rooms, 40)
				}
				rooms[at] -= share * traffic
			}
			return len(rooms)
		}
		// Brokers see the top as late as producers are behind, and not at all if records expire first.
		m.run(ramp + min(6*ramp, time.Minute) + 30*time.Second)
		most := max(top*1.25, top+80)
		if m.expiry == 0 {
			require.GreaterOrEqual(t, m.size(), need(top*0.9), m.summary)
		} else if ramp > 15*time.Second {
			most = max(most, top*saturatedBoost*1.05)
		}
		withBacklog := need(top*1.05) * 4 / 3
		for end := m.now + 2*m.cfg.Lead + time.Minute; m.now < end; m.run(poll) {
			require.LessOrEqual(t, m.size(), max(need(most), withBacklog)+1, m.summary)
		}
		require.GreaterOrEqual(t, m.size(), need(top*0.9), m.summary)
	})
}

func TestStepLaunchesAThirdMoreUntilItsBacklogIsGone(t *testing.T) {
	m := settled(t, Config{Max: 100}, 70, 2)
	m.stamps, m.traffic = true, steady(560)
	m.run(25 * time.Second)
	require.Equal(t, 15+5, m.size(), "four of the 60 partitions fit a broker: %s", m.summary)
	require.Contains(t, m.summary, "behind, and clients offer 1120.0 MiB/s")
	require.Contains(t, m.summary, "plus 5 to clear the backlog")
	m.run(m.boot + 75*time.Second)
	require.Zero(t, slices.Max(m.backlog), m.summary)
	m.run(5 * time.Minute)
	require.Equal(t, 15, m.size(), m.summary)
	require.Equal(t, 18, m.launches(), m.summary)
}

func TestFleetStaysWhileABrokerUploadsTheBacklog(t *testing.T) {
	m := settled(t, Config{Max: 100, Lead: 10 * time.Minute}, 70, 2)
	m.stamps, m.traffic = true, steady(220)
	m.edit = func(c *load.Cluster) { c.Brokers[0].Backlogged = true }
	m.run(10 * time.Minute)
	require.Equal(t, 6+2, m.size(), m.summary)
	require.Zero(t, m.actions[Drain], m.summary)
	m.edit = nil
	m.run(20 * time.Minute)
	require.Equal(t, 6, m.size(), m.summary)
}

func TestHeadroom(t *testing.T) {
	for text, want := range map[string]int{"0": 3, "2": 5, "50%": 4, " 150 % ": 7, "20": 9} {
		cfg := Config{Max: 9}
		require.NoError(t, cfg.Headroom.Set(text))
		m := settled(t, cfg, 100, want)
		m.run(10 * time.Minute)
		require.Zero(t, m.actions, text)
	}
	for _, text := range []string{"", "%", "-1", "0.5", "1001", "2x", "5%%"} {
		require.ErrorContains(t, new(Headroom).Set(text), "such as 50%", text)
	}
}
