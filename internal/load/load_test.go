package load

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/host"
)

func TestTrackerKeepsRatesAcrossAMoveAndExpiresThem(t *testing.T) {
	tr := newTracker()
	poll := func(broker int32, second int, counters ...Counters) *Cluster {
		tr.beginPoll()
		tr.observe(broker, &Report{
			Epoch: 7, At: host.Time(time.Duration(second) * time.Second), Capacity: 100, Partitions: counters,
		})
		view := &Cluster{Brokers: []Broker{{ID: 1, Epoch: 7}, {ID: 2, Epoch: 8}}, Partitions: []Partition{{Stream: 5}}}
		tr.annotate(view)
		return view
	}
	view := poll(1, 100, Counters{Stream: 5, In: 9000})
	require.False(t, view.Partitions[0].Measured, "one reading is no rate")
	require.True(t, view.Brokers[0].Reported)

	want := Rates{In: 100, Out: 200, Requests: 2}
	require.Equal(t, want, poll(1, 105, Counters{5, 0, 9500, 1000, 10}).Partitions[0].Rates)

	view = poll(2, 3, Counters{Stream: 5, LeaderEpoch: 1, In: 50})
	require.Equal(t, want, view.Partitions[0].Rates, "the new leader has its own clock and counters")
	require.False(t, view.Brokers[1].Reported, "the report is of another broker epoch")
	require.Equal(t, want, poll(1, 115, Counters{5, 0, 99999, 0, 0}).Partitions[0].Rates, "the old leader is ignored")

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

func TestReportEncoding(t *testing.T) {
	report := &Report{Epoch: 1, At: 2, Capacity: 300, Stalled: true, Partitions: []Counters{{4, 5, 6, 7, 8}}}
	encoded := []byte{1, 2, 0xac, 2, 1, 1, 4, 5, 6, 7, 8}
	require.Equal(t, encoded, report.Encode())
	for n := range encoded {
		_, err := DecodeReport(encoded[:n])
		require.ErrorIs(t, err, ErrMalformed)
	}
	decoded, err := DecodeReport(append(encoded, 9))
	require.NoError(t, err)
	require.Equal(t, report, decoded)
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
