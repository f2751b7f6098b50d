package console

import (
	"encoding/json"
	"net/url"
	"strings"
	"testing"
	"time"
	"unicode/utf8"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/broker/cost"
	"github.com/weirmq/weir/controller/api"
	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/internal/host"
)

// sampleAt is two brokers that each lead one partition with 100 records, and receive 1,000 bytes per second.
func sampleAt(second int64) *Sample {
	s := &Sample{At: host.Time(time.Duration(second) * time.Second), Wall: time.Unix(second, 0)}
	s.Topics = []metadata.Topic{{Name: "t", Streams: []uint64{1, 2}}}
	for id := int32(1); id <= 2; id++ {
		stream := uint64(id)
		s.Brokers = append(s.Brokers, metadata.Broker{ID: id, Live: true})
		s.Partitions = append(s.Partitions,
			Partition{Topic: "t", Partition: id - 1, Node: new(id), State: stateOnline, stream: stream})
		r := &Report{Broker: &BrokerReport{
			Capacity: 4000, BytesIn: 1000 * second, Ends: map[uint64]int64{stream: 100},
			Produce: NewHistogram(uint64(2*second), map[float64]uint64{1: uint64(second), 2: uint64(2 * second)}),
		}}
		r.Usage = cost.Reading{Node: id, Partitions: []cost.PartitionReading{{Stream: stream, In: uint64(1000 * second)}}}
		r.Health.Ready = true
		r.Broker.Listeners = []ListenerReport{{Protocol: "MQTT", Connections: 7, MessagesIn: 50 * second}}
		s.Reports = append(s.Reports, r)
	}
	first := s.Reports[0]
	first.Leader, first.Controllers = &LeaderReport{}, []api.Member{{Node: 1, Voter: true}}
	first.Broker.Offsets = []GroupOffsets{{Group: "g", Type: "share", Topic: "t", Positions: []Position{
		{Partition: 0, Offset: 90, Finished: 4}, {Partition: 1, Offset: 70},
	}}}
	s.Reports[1].Broker.Groups.Groups = []Group{{ID: "g", Type: "share", State: "Stable", Size: 3}}
	return s
}

func secondSnapshot(second int64, change func(*Sample)) (*Snapshot, Point) {
	tracker := NewTracker(cost.Prices{OnDemand: 1, MonthHours: 720, Network: 1 << 20})
	tracker.Add(sampleAt(10))
	s := sampleAt(second)
	change(s)
	out := tracker.Add(s)
	return out, out.Summary.History[1]
}

func TestSnapshotCombinesTheReports(t *testing.T) {
	s, point := secondSnapshot(12, func(*Sample) {})
	require.Empty(t, s.Summary.Problems)
	require.InDeltaSlice(t, []float64{2000, 2000, 1000, 0.25, 1, 1.98, 2 * 720}, []float64{
		*point.In, *s.Topics[0].In, *s.Partitions[1].In, *s.Nodes[0].Utilization, *point.ProduceP50, *point.ProduceP99,
		s.Summary.Cost.Total.Weir,
	}, 1e-6)
	require.Equal(t, []GroupRow{{"g", "share", "Stable", new(int32(2)), new(int64(3)), 2, new(int64(36))}}, s.Groups)
	require.EqualValues(t, 36, *point.Lag)
	require.Equal(t, Listener{2, "MQTT", "", 7, Traffic{new(50.0), new(0.0)}}, s.Listeners[1])
}

func TestNodesShowTheirTrafficWithOtherZones(t *testing.T) {
	s, _ := secondSnapshot(12, func(s *Sample) {
		z := &cost.ZoneReading{Zone: "a"}
		z.Nodes.Other, z.Clients.Other.In, z.Clients.Same.In = 200, 400, 9000
		z.Clients.Unknown.Out, z.Clients.Unknown.Connections = 80, 3
		s.Reports[0].Usage.Zones = z
	})
	n := s.Nodes[0]
	require.Equal(t, []float64{300, 40, 3}, []float64{*n.CrossZone, *n.UnknownZone, float64(*n.UnknownZoneClients)})
	require.Nil(t, s.Nodes[1].CrossZone, "an older release")
	require.Len(t, s.Summary.Cost.ZoneWarnings, 2)
}

func TestWhatAnUnreachableNodeHoldsIsUnknown(t *testing.T) {
	s, point := secondSnapshot(12, func(s *Sample) { s.Reports = s.Reports[:1] })
	require.Len(t, s.Summary.Problems, 1)
	require.Contains(t, s.Summary.Problems[0].Text, "Node 2: no response")
	require.Equal(t, []string{"unreachable", "unknown"}, []string{s.Nodes[1].State, s.Topics[0].State})
	require.True(t, point.Partial)
	require.Nil(t, point.Lag)
	require.Nil(t, s.Groups[0].Lag)
	require.Nil(t, s.Partitions[1].In)

	s, _ = secondSnapshot(12, func(s *Sample) { s.Reports = s.Reports[1:] })
	require.Equal(t, "critical", s.Summary.Problems[0].Severity)
	require.Equal(t, "broker, controller", s.Nodes[0].Roles)
}

func TestNoRateSpansARestartOrAGap(t *testing.T) {
	s, point := secondSnapshot(12, func(s *Sample) { s.Reports[1].Usage.Run++ })
	require.Nil(t, s.Nodes[1].In)
	require.True(t, point.Partial)
	s, point = secondSnapshot(200, func(*Sample) {})
	require.Nil(t, point.In)
	require.Nil(t, s.Summary.Cost)
}

func TestHistoryAndBillAreBounded(t *testing.T) {
	tracker := NewTracker(cost.Prices{MonthHours: 720, Network: 1 << 20})
	for second := range int64(3000) {
		if s := tracker.Add(sampleAt(second)).Summary; second > 600 {
			require.Len(t, s.History, historyMax)
			require.InDelta(t, 900, s.Cost.Seconds, 300.1)
		}
	}
}

func TestSelect(t *testing.T) {
	rows := []GroupRow{{Group: "b", Lag: new(int64(10))}, {Group: "Ab"}, {Group: "c", Lag: new(int64(9))}}
	for query, want := range map[string]string{
		"": "Ab b c", "sort=-group": "c b Ab", "sort=lag": "c b Ab", "sort=-lag": "b c Ab", "q=aB": "Ab", "q=z": "",
		"group=b": "b", "lag=9": "c", "size=2&page=2": "c", "size=2&page=99": "c",
	} {
		params, err := url.ParseQuery(query)
		require.NoError(t, err)
		page, err := Select(rows, params)
		require.NoError(t, err)
		var got []string
		for _, row := range page.Rows {
			got = append(got, row.Group)
		}
		require.Equal(t, want, strings.Join(got, " "), query)
	}
}

func FuzzSelect(f *testing.F) {
	f.Add("sort=-in&node=1&q=t&page=2&size=1")
	s, _ := secondSnapshot(12, func(*Sample) {})
	f.Fuzz(func(t *testing.T, query string) {
		params, _ := url.ParseQuery(query)
		if page, err := Select(s.Partitions, params); err == nil {
			require.LessOrEqual(t, len(page.Rows), page.Total)
		}
	})
}

func FuzzReport(f *testing.F) {
	seed, err := json.Marshal(sampleAt(12).Reports[0])
	require.NoError(f, err)
	f.Add(seed)
	f.Fuzz(func(t *testing.T, body []byte) {
		var r Report
		if json.Unmarshal(body, &r) == nil {
			s, _ := secondSnapshot(12, func(s *Sample) { s.Reports[0] = &r })
			require.Len(t, s.Partitions, 2)
		}
	})
}

func TestNamesAreBoundedAndDistinct(t *testing.T) {
	long, seen := strings.Repeat("€", 10_000), map[string]bool{}
	for _, name := range []string{long + "a", long + "b", "\xff", "\xfe", "?"} {
		got := Name(name)
		require.True(t, utf8.ValidString(got) && len(got) < 300 && !seen[got], got)
		seen[got] = true
	}
	require.Equal(t, "<b>", Name("<b>"))
}
