package cost_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/broker/cost"
	"github.com/weirmq/weir/internal/zone"
)

// inZone returns a broker whose counters are multiples of clients and of rpc.
func inZone(epoch, clients, rpc int64) cost.NodeSample {
	n, gib := read(1, float64(1000*rpc)), clients*cost.GiB
	n.Reading.Zones = &cost.ZoneReading{
		Zone: "a", Epoch: epoch, Nodes: zone.Split[int64]{Same: 9 * rpc * cost.GiB, Other: rpc * cost.GiB},
		Relay: cost.Requests{Put: float64(400 * clients)},
		Clients: zone.Split[zone.Clients]{
			Same: zone.Clients{In: 21 * gib}, Other: zone.Clients{In: 2 * gib, Out: 4 * gib},
			Unknown: zone.Clients{In: 3 * gib, Connections: 7},
		},
	}
	return n
}

func measureZones(zones int, hourly ...nodes) cost.Measurement {
	var m cost.Meter
	for i, list := range hourly {
		m.Add(time.Duration(i)*time.Hour, cost.Sample{Inventory: cost.Inventory{Zones: zones}, Nodes: list})
	}
	return m.Result().PerHour()
}

func TestMeasuredBytesAreBilledAcrossEpochsAndRestarts(t *testing.T) {
	m := measureZones(3, nodes{inZone(1, 5, 5)}, nodes{inZone(1, 6, 6)}, nodes{inZone(2, 1, 7)},
		nodes{restarted(inZone(3, 1, 1))})
	c := m.Usage.Traffic.Crossed
	require.InDeltaSlice(t, []float64{2 + 2, 4, 1}, []float64{c.Producers, c.Consumers, c.Nodes}, 1e-9)
	require.EqualValues(t, 7, m.Zones.UnknownConnections)
	require.Len(t, m.Zones.Warnings(), 1)
	require.Contains(t, m.Zones.Warnings()[0], "10.0% of all client bytes")

	prices := cost.Prices{MonthHours: 730, Network: 1, CrossZone: 10, Put: 1}
	weir := prices.Baselines(m.Usage, cost.DefaultKafka(), cost.Integral).Weir
	require.InDelta(t, 91, weir.AcrossZones.Amount, 1e-9)
	require.InDelta(t, 0.6, weir.OneZone.Amount, 1e-9, "one zone needs no relay objects")
}

func TestBrokersWithoutAZoneAreReported(t *testing.T) {
	mixed := measureZones(3, nodes{inZone(1, 0, 0), read(2, 0)}, nodes{inZone(1, 0, 0), read(2, 0, produced(1, 0, 9))})
	require.Contains(t, mixed.Zones.Warnings()[0], "1 broker(s) report no zone")

	pair := nodes{read(1, 0), read(2, 0)}
	none := measureZones(1, pair, pair)
	require.Nil(t, none.Usage.Traffic.Crossed)
	require.Contains(t, none.Zones.Warnings()[0], "no broker reports a zone")

	standalone := measureZones(1, pair[:1], pair[:1])
	require.Empty(t, standalone.Zones.Warnings())
}
