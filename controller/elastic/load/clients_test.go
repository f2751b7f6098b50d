package load

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestClientEgressLeavesOutWhatPartitionsCount(t *testing.T) {
	for name, c := range map[string]struct {
		counters ClientCounters
		want     float64
	}{
		"one local subscriber":      {ClientCounters{In: 10, Out: 10, Read: 10}, 0},
		"fifty of them":             {ClientCounters{In: 10, Out: 500, Read: 10}, 490},
		"another broker leads":      {ClientCounters{In: 10, Out: 500, Forwarded: 10}, 510},
		"it leads for another":      {ClientCounters{Forwarded: 10, Read: 10}, 0},
		"no subscriber matches any": {ClientCounters{Read: 10}, 0},
	} {
		report, err := DecodeReport((&Report{Capacity: 1, Partitions: []Counters{{}}, Clients: c.counters}).Encode())
		require.NoError(t, err)
		var s clientSample
		s.observe(report.Clients, 1)
		require.Equal(t, c.want, s.load.Egress, name)
	}
}

func TestAReliefChoosesOnlyConnectionsThatHelp(t *testing.T) {
	traffic := []float64{0, 1, 900, 100, 100, 100}
	require.Equal(t, []int{3, 4}, Relief{Connections: 9, Traffic: 150, Heaviest: 500}.Choose(traffic))
	require.Equal(t, []int{0, 1, 3}, Relief{Connections: 3, Heaviest: 500}.Choose(traffic))
	require.Empty(t, Relief{Connections: 9, Traffic: 150, Heaviest: 500}.Choose([]float64{0, 0}))
}

func FuzzDecodeRelief(f *testing.F) {
	f.Add([]byte(`{"connections":1,"traffic":5,"heaviest":9,"period_ns":1}`))
	f.Fuzz(func(t *testing.T, b []byte) {
		if r, err := DecodeRelief(b); err == nil {
			require.Positive(t, r.Period)
			require.LessOrEqual(t, len(r.Choose([]float64{0, 1, 2, 3})), r.Connections)
		}
	})
}
