package load

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/internal/host"
)

func TestTrackerKeepsRatesAcrossAMoveAndExpiresThem(t *testing.T) {
	tr := newTracker()
	poll := func(broker int32, second int, counters ...Counters) *Cluster {
		tr.track(0, time.Time{}, []*polled{{broker: broker, Report: &Report{
			Epoch: 7, At: host.Time(time.Duration(second) * time.Second), Capacity: 100, Partitions: counters,
		}}})
		view := &Cluster{Brokers: []Broker{{ID: 1, Epoch: 7}, {ID: 2, Epoch: 8}}, Partitions: []Partition{{Stream: 5}}}
		tr.annotate(view)
		return view
	}
	view := poll(1, 100, Counters{Stream: 5, In: 9000})
	require.False(t, view.Partitions[0].Measured, "one reading is no rate")
	require.True(t, view.Brokers[0].Reported)

	want := Rates{In: 100, Out: 200, Requests: 2}
	require.Equal(t, want, poll(1, 105, Counters{5, 0, 9500, 1000, 10, 0}).Partitions[0].Rates)

	view = poll(2, 3, Counters{Stream: 5, LeaderEpoch: 1, In: 50})
	require.Equal(t, want, view.Partitions[0].Rates, "the new leader has its own clock and counters")
	require.False(t, view.Brokers[1].Reported, "the report is of another broker epoch")
	require.Equal(t, want, poll(1, 115, Counters{5, 0, 99999, 0, 0, 0}).Partitions[0].Rates, "the old leader is ignored")

	p := poll(2, 13, Counters{Stream: 5, LeaderEpoch: 1, In: 3050}).Partitions[0]
	require.Equal(t, Rates{In: 300}, p.Recent)
	require.Equal(t, Rates{In: 200, Out: 100, Requests: 1}, p.Rates)

	for range rateExpiry {
		require.True(t, poll(2, 0).Partitions[0].Measured)
	}
	view = poll(2, 0)
	require.False(t, view.Partitions[0].Measured)
	require.False(t, view.Brokers[0].Reported)
	require.Empty(t, tr.partitions)
}

func TestABrokerStaysOnDemandUntilItRestarts(t *testing.T) {
	tr := newTracker()
	annotated := func(epoch int64) Broker {
		view := &Cluster{Brokers: []Broker{{ID: 1, Epoch: epoch}}}
		tr.annotate(view)
		return view.Brokers[0]
	}
	tr.track(0, time.Time{}, []*polled{{broker: 1, Report: &Report{Epoch: 7, Capacity: 1, OnDemand: true}}})
	for range reportExpiry {
		tr.track(0, time.Time{}, nil)
	}
	require.False(t, annotated(7).Reported)
	require.True(t, annotated(7).OnDemand)
	require.False(t, annotated(8).OnDemand)
	require.Empty(t, tr.onDemand)
}

func TestReportEncoding(t *testing.T) {
	report := &Report{Epoch: 1, At: 2, Capacity: 300, Stalled: true, Partitions: []Counters{{4, 5, 6, 7, 8, 0}}}
	encoded := []byte{1, 2, 0xac, 2, 1, 1, 4, 5, 6, 7, 8}
	require.Equal(t, encoded, report.Encode())
	for n := range encoded {
		_, err := DecodeReport(encoded[:n])
		require.ErrorIs(t, err, ErrMalformed)
	}
	decoded, err := DecodeReport(encoded)
	require.NoError(t, err)
	require.Equal(t, report, decoded, "as an older release sends it")

	report.Backlogged, report.Partitions[0].Stamps, encoded = true, 9, append(encoded, 1, 9)
	require.Equal(t, encoded, report.Encode())
	report.Clients, encoded = ClientCounters{1, 2, 3, 4, 5, 6, 7}, append(encoded, 1, 2, 3, 4, 5, 6, 7)
	require.Equal(t, encoded, report.Encode())
	report.ZonalBytes = 8
	encoded = append(encoded, 8)
	require.Equal(t, encoded, report.Encode())
	report.OnDemand = true
	encoded = append(encoded, 1)
	require.Equal(t, encoded, report.Encode())
	report.Machine = MachineCounters{1, 2, 3, 4, 5}
	encoded = append(encoded, 1, 2, 3, 4, 5)
	require.Equal(t, encoded, report.Encode())
	decoded, err = DecodeReport(append(encoded, 10))
	require.NoError(t, err)
	require.Equal(t, report, decoded)

	idle := &Report{Epoch: 1, At: 2, Capacity: 3, OnDemand: true}
	require.Equal(t, []byte{1, 2, 3, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 1}, idle.Encode(), "the flag keeps its place")
}

func TestProgressOfTimestamps(t *testing.T) {
	const interval, none = 5 * time.Second, -1
	start := time.Date(2026, time.March, 1, 0, 0, 0, 0, time.UTC)
	tr, counters := newTracker(), Counters{Stream: 5}
	for i, step := range []struct {
		name    string
		bytes   uint64
		stamped time.Duration // since start
		moved   bool
		want    Progress
	}{
		{"the first reading", 1 << 30, 0, false, Progress{}},
		{"the first mean", 1 << 30, -time.Minute, false, Progress{}},
		{"in step with the clock", 1 << 33, -55 * time.Second, false, Progress{interval, interval}},
		{"falling behind", 100, -54 * time.Second, false, Progress{time.Second, interval}},
		{"nothing produced", 0, 0, false, Progress{}},
		{"without timestamps", 100, none, false, Progress{}},
		{"a replay", 100, -time.Hour, false, Progress{}},
		{"moved", 100, -50 * time.Second, true, Progress{}},
		{"catching up", 100, -4 * time.Second, false, Progress{50 * time.Second, 5 * interval}},
	} {
		if step.moved {
			counters = Counters{Stream: 5, LeaderEpoch: 1}
		}
		stamp, now := start.Add(step.stamped).UnixMilli(), time.Duration(i+1)*interval
		if step.stamped == none {
			stamp = none
		}
		counters.In, counters.Stamps = counters.In+step.bytes, counters.Stamps+step.bytes*uint64(stamp)
		report := &Report{At: host.Time(now), Capacity: 1, Partitions: []Counters{counters}}
		tr.track(host.Time(now), start.Add(now), []*polled{{broker: 1, Report: report}})
		view := &Cluster{Partitions: []Partition{{Stream: 5}}}
		tr.annotate(view)
		require.Equal(t, step.want, view.Partitions[0].Progress, step.name)
	}
}

func FuzzDecodeReport(f *testing.F) {
	f.Add((&Report{Capacity: 1, Partitions: []Counters{{Stream: 1, In: 1 << 40}}}).Encode())
	f.Fuzz(func(t *testing.T, b []byte) {
		if report, err := DecodeReport(b); err == nil {
			again, err := DecodeReport(report.Encode())
			require.NoError(t, err)
			require.Equal(t, report, again)
		}
	})
}
