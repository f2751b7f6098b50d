package load

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/internal/host"
)

func TestBusyCoresLowerTheCapacity(t *testing.T) {
	const declared = 1000
	tr := newTracker()
	report := Report{Capacity: declared, Partitions: []Counters{{Stream: 5}}, Machine: MachineCounters{Cores: 2}}
	for _, step := range []struct {
		name        string
		egress      uint64
		utilisation float64 // of the cores
		want        float64
	}{
		{"quiet cores", 100, 0.4, declared},
		{"the network is the busier", 900, 0.6, declared},
		{"the cores are the busier", 400, 0.8, 500},
		{"a second broker has taken half", 200, 0.4, 500},
		{"the cores are busy with something else", 0, 1, cpuFloor * declared},
		{"quiet again", 50, 0.1, declared},
	} {
		var view *Cluster
		for range 10 * smoothing {
			report.At += host.Time(time.Second)
			report.Partitions[0].In += step.egress
			report.Machine.CPUTime += uint64(2 * step.utilisation * float64(time.Second))
			sent, err := DecodeReport(report.Encode())
			require.NoError(t, err)
			tr.track(0, time.Time{}, []*polled{{broker: 1, Report: sent}})
			view = &Cluster{Brokers: []Broker{{ID: 1}}, Partitions: []Partition{{Stream: 5, Broker: 1}}}
			tr.annotate(view)
		}
		require.InEpsilon(t, step.want, view.Brokers[0].Capacity, 1.1*cpuTolerance, step.name)
	}
}

func TestOneBrokersBackgroundWorkSaturatesNoOther(t *testing.T) {
	view := &Cluster{
		Brokers:    []Broker{{ID: 1, Capacity: 1000}, {ID: 2, Capacity: 1000}},
		Partitions: []Partition{{Broker: 1, Rates: Rates{Out: 200}}},
		Machines:   map[int32]Machine{1: {Cores: 1, BusyCores: 0.2}, 2: {Cores: 1, BusyCores: 1}},
	}
	new(CPULimit).Apply(view)
	require.InDelta(t, 0.25, 200/view.Brokers[0].Capacity, 0.001)
}
