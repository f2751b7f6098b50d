package scale

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/controller/elastic/fleet"
	"github.com/weirmq/weir/controller/elastic/load"
)

// limitByCPU makes each broker's one core full at its capacity in the model, and has it declare a larger capacity.
func (m *model) limitByCPU(declared float64) {
	var limit load.CPULimit
	m.edit = func(view *load.Cluster) {
		view.Machines = map[int32]load.Machine{}
		for i := range view.Brokers {
			b := &view.Brokers[i]
			if !b.Reported {
				continue
			}
			var rates load.Rates
			for _, p := range view.Partitions {
				if p.Broker == b.ID {
					rates = rates.Add(p.Rates)
				}
			}
			const idle = 0.02
			view.Machines[b.ID] = load.Machine{Cores: 1, BusyCores: idle + (1-idle)*b.Egress(rates)/b.Capacity}
			b.Capacity *= declared
		}
		limit.Apply(view)
	}
}

func TestFullCoresCountAsLoad(t *testing.T) {
	for _, c := range []struct {
		mibs float64
		want int
	}{{30, 1}, {45, 2}, {140, 4}} {
		t.Run(fmt.Sprint(c.mibs), func(t *testing.T) {
			m := newModel(t, Config{Min: 1, Max: 9}, 60)
			m.limitByCPU(4)
			m.traffic = steady(c.mibs)
			m.run(time.Hour)
			require.Equal(t, c.want, m.size(), m.summary)
			launched := m.launched
			m.run(time.Hour)
			require.Equal(t, launched, m.launched, "the fleet does not flap")
			m.traffic = steady(1)
			m.run(time.Hour)
			require.Equal(t, 1, m.size(), m.summary)
		})
	}
}

func TestALaunchWaitsOneLeadTimeForItsMachine(t *testing.T) {
	m := settled(t, Config{Max: 9}, 70, 2)
	m.waitsForMachine = time.Hour
	m.traffic = steady(85)
	for m.desired[fleet.Spot] == 2 {
		m.run(poll)
	}
	m.run(m.cfg.Lead)
	require.Zero(t, m.desired[fleet.OnDemand], m.summary)
	m.run(2 * poll)
	require.Equal(t, 1, m.desired[fleet.OnDemand], m.summary)
}

func TestBootingMachinesCauseNoFallbackInARise(t *testing.T) {
	m := settled(t, Config{Max: 30}, 70, 2)
	m.waitsForMachine = m.boot - 2*poll
	began := m.now
	m.traffic = func(at time.Duration) float64 { return mib * (70 + 40*min((at-began).Minutes(), 15)) }
	m.run(20 * time.Minute)
	require.Greater(t, m.launches(), 12)
	require.Zero(t, m.billed[fleet.OnDemand])
}
