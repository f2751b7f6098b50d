package cost_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/weirmq/weir/broker/cost"
)

// read returns a node in its first run that has made some PUTs.
func read(node int32, puts float64, partitions ...cost.PartitionReading) cost.NodeSample {
	return cost.NodeSample{Node: node, Reading: &cost.Reading{
		Node: node, Run: 1, Requests: cost.Requests{Put: puts}, Partitions: partitions,
	}}
}

func produced(stream uint64, epoch int32, gib uint64) cost.PartitionReading {
	return cost.PartitionReading{Stream: stream, LeaderEpoch: epoch, In: gib * cost.GiB}
}

func silent(node int32) cost.NodeSample { return cost.NodeSample{Node: node, Problem: "no response"} }

func onSpot(n cost.NodeSample) cost.NodeSample { n.Reading.Spot = true; return n }

func restarted(n cost.NodeSample) cost.NodeSample { n.Reading.Run++; return n }

type nodes = []cost.NodeSample

var meterCases = []struct {
	name                        string
	hourly                      []nodes
	onDemand, spot, puts, inGiB float64
	missing                     []string
}{
	{
		name:     "counters before the first sample do not count",
		hourly:   []nodes{{read(1, 50, produced(1, 0, 9))}, {read(1, 60, produced(1, 0, 11), produced(2, 0, 1))}},
		onDemand: 1, puts: 10, inGiB: 3,
	},
	{
		name:   "a node joins",
		hourly: []nodes{{}, {onSpot(read(2, 5, produced(1, 0, 1)))}, {onSpot(read(2, 7, produced(1, 0, 4)))}},
		spot:   1.5, puts: 7, inGiB: 4,
	},
	{
		name:   "a node leaves",
		hourly: []nodes{{onSpot(read(2, 5))}, {onSpot(read(2, 7))}, {}, {}},
		spot:   1.5, puts: 2, missing: []string{"node 2 gave no reading for 30m0s (it left the cluster)"},
	},
	{
		name: "a partition moves",
		hourly: []nodes{
			{read(1, 0, produced(1, 0, 9)), read(2, 0)}, {read(1, 0), read(2, 0, produced(1, 1, 2))},
		},
		onDemand: 2, inGiB: 2, missing: []string{"partitions moved or closed 1 time(s)"},
	},
	{
		name:     "a partition moves away and back",
		hourly:   []nodes{{read(1, 0, produced(1, 0, 9))}, {read(1, 0, produced(1, 2, 10))}},
		onDemand: 1, inGiB: 10, missing: []string{"partitions moved or closed 1 time(s)"},
	},
	{
		name:     "a node restarts",
		hourly:   []nodes{{read(1, 50, produced(1, 0, 9))}, {restarted(read(1, 70, produced(1, 1, 2)))}},
		onDemand: 1, puts: 70, inGiB: 2, missing: []string{"node 1 restarted 1 time(s)"},
	},
	{
		name:   "the next reading covers a missed one",
		hourly: []nodes{{onSpot(read(1, 5, produced(1, 0, 1)))}, {silent(1)}, {onSpot(read(1, 9, produced(1, 0, 7)))}},
		spot:   2, puts: 4, inGiB: 6,
	},
	{
		name:   "a node is silent at first",
		hourly: []nodes{{silent(1)}, {onSpot(read(1, 50, produced(1, 0, 9)))}, {onSpot(read(1, 51, produced(1, 0, 9)))}},
		spot:   2, puts: 1, missing: []string{"node 1 gave no reading for 1h0m0s (no response)"},
	},
	{
		name:   "a node falls silent",
		hourly: []nodes{{onSpot(read(1, 5))}, {silent(1)}, {silent(1)}},
		spot:   2, missing: []string{"node 1 gave no reading for 2h0m0s (no response)"},
	},
	{
		name:     "a node never responds",
		hourly:   []nodes{{silent(1)}, {silent(1)}},
		onDemand: 1, missing: []string{"node 1 gave no reading (no response): it is billed as on-demand"},
	},
}

func TestMeterFollowsNodesAndPartitions(t *testing.T) {
	for _, c := range meterCases {
		t.Run(c.name, func(t *testing.T) {
			var m cost.Meter
			for i, list := range c.hourly {
				m.Add(time.Duration(5+i)*time.Hour, cost.Sample{Nodes: list})
				m.Result() // must not change the meter
			}
			r := m.Result()
			require.InDeltaSlice(t, []float64{c.onDemand, c.spot, c.puts, c.inGiB},
				[]float64{r.Usage.OnDemandHours, r.Usage.SpotHours, r.Usage.Requests.Put, r.Usage.Traffic.InGiB}, 1e-9)
			require.Len(t, r.Missing, len(c.missing))
			for i, want := range c.missing {
				require.True(t, strings.HasPrefix(r.Missing[i], want), r.Missing[i])
			}
		})
	}
}

func TestPeakIsTheBusiestMinute(t *testing.T) {
	var m cost.Meter
	add := func(second int, n cost.NodeSample) {
		m.Add(time.Duration(second)*time.Second, cost.Sample{Nodes: []cost.NodeSample{n}})
	}
	add(0, read(1, 0))
	add(1, read(1, 0, produced(1, 0, 90)))
	add(60, read(1, 0, produced(1, 0, 120)))
	add(120, silent(1))
	add(180, silent(1))
	add(240, read(1, 0, produced(1, 0, 300)))
	require.InDelta(t, 2*cost.GiB, m.Result().Usage.Traffic.PeakIn, 1e-3, "not the burst, nor the catch-up reading")
}

func TestTopicsShareTheBill(t *testing.T) {
	sample := func(scale uint64) cost.Sample {
		n := read(1, 0, produced(1, 0, scale), cost.PartitionReading{Stream: 2, Out: 2 * scale * cost.GiB},
			produced(9, 0, scale)) // of a topic that was created and deleted between two samples
		n.Reading.MetadataBytes = cost.GiB
		return cost.Sample{Nodes: []cost.NodeSample{n}, Inventory: cost.Inventory{
			WALBytes: 9 * cost.GiB, StoredBytes: 500 * cost.GiB,
			Topics: []cost.TopicInventory{
				{Name: "archive", Streams: []uint64{3}, Bytes: 300 * cost.GiB},
				{Name: "busy", Streams: []uint64{1, 2}, Bytes: 100 * cost.GiB},
			},
		}}
	}
	var m cost.Meter
	m.Add(0, sample(0))
	m.Add(30*time.Minute, sample(1))
	hour := m.Result().PerHour()
	c := roundPrices.Compare(hour.Usage, cost.DefaultKafka(), cost.Integral)
	require.InDeltaSlice(t, []float64{4, 1, 5, 24, 150},
		[]float64{c.Weir.OnDemand, c.Weir.Volumes, c.Weir.Storage, c.Kafka.OnDemand, c.Kafka.Volumes}, 1e-9)

	var got []string
	for _, b := range hour.Allocate(c) {
		got = append(got, fmt.Sprintf("%s: %g in, %g out, %.2f, %.2f", b.Name, b.InGiB, b.OutGiB, b.Weir, b.Kafka))
	}
	require.Equal(t, []string{
		"busy: 2 in, 4 out, 5.00, 55.50", "archive: 0 in, 0 out, 3.75, 112.50", "(unallocated): 0 in, 0 out, 1.25, 6.00",
	}, got)
}

func TestTopicLinesSumToTheTotal(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		var m cost.Meter
		for i := range rapid.IntRange(2, 5).Draw(t, "samples") {
			s := cost.Sample{Nodes: []cost.NodeSample{read(1, float64(i))}}
			s.Inventory.StoredBytes = rapid.Uint64Range(0, 1<<40).Draw(t, "stored")
			for stream := range uint64(4) {
				if rapid.Bool().Draw(t, "listed") {
					s.Inventory.Topics = append(s.Inventory.Topics, cost.TopicInventory{
						Name: fmt.Sprint("t", stream), Streams: []uint64{stream},
						Bytes: float64(rapid.Uint64Range(0, 1<<40).Draw(t, "bytes")),
					})
				}
				r := s.Nodes[0].Reading
				r.Partitions = append(r.Partitions, produced(stream, 0, rapid.Uint64Range(0, 3).Draw(t, "in")))
			}
			m.Add(time.Duration(i)*time.Minute, s)
		}
		hour := m.Result().PerHour()
		for _, method := range []cost.Method{cost.FinalBytes, cost.Integral} {
			c := roundPrices.Compare(hour.Usage, cost.DefaultKafka(), method)
			var sum cost.TopicBill
			for _, b := range hour.Allocate(c) {
				require.GreaterOrEqual(t, min(b.Weir, b.Kafka), 0.0)
				sum.Add(b)
			}
			require.InEpsilon(t, c.Weir.Total, sum.Weir, 1e-6)
			require.InEpsilon(t, c.Kafka.Total, sum.Kafka, 1e-6)
		}
	})
}
