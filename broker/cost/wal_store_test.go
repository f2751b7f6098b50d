package cost_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/broker/cost"
	"github.com/weirmq/weir/objectstore"
)

func TestAWALStoreIsBilledAtItsOwnPrices(t *testing.T) {
	wal := cost.CountWALStore([]objectstore.Total{
		{Op: objectstore.OpPutIfAbsent, Calls: 2000, Bytes: 3 * cost.GiB},
		{Op: objectstore.OpGet, Calls: 1000, Bytes: cost.GiB},
	})
	var m cost.Meter
	m.Add(0, cost.Sample{Nodes: []cost.NodeSample{{Reading: &cost.Reading{}}}})
	reading := &cost.Reading{Requests: wal.Requests.Add(cost.Requests{Put: 1000}), WALStore: wal}
	m.Add(30*time.Minute, cost.Sample{Nodes: []cost.NodeSample{{Reading: reading}}})
	hour := m.Result().PerHour().Usage

	p := cost.Prices{MonthHours: 730, Put: 10, Get: 1}
	require.InDelta(t, 2*(3*10+1), p.Bill(hour, cost.Integral).Requests, 1e-9)
	p.WALStore = cost.WALStorePrices{Given: true, Put: 2, Upload: 100, Retrieval: 1000}
	require.InDelta(t, 2*(2*2+3*100+1000), p.WALStoreCost(hour.WALStore), 1e-9)
	require.InDelta(t, 2*(10+2*2+3*100+1000), p.Bill(hour, cost.Integral).Requests, 1e-9)
}
