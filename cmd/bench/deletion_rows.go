package main

import (
	"github.com/weirmq/weir/internal/bench/benchtable"
	"github.com/weirmq/weir/internal/bench/loadgen"
)

// deletionRows compares weir's sends during a deletion with those before it. The bytes freed show whether the deletion
// fell within the measurement.
func deletionRows(without, with loadgen.Latency, freed int64) []benchtable.Row {
	const name = "Kafka, sends while a large topic is deleted"
	once := func(figure float64) benchtable.Cell { return benchtable.Cell{Planned: 1, Runs: []float64{figure}} }
	latency := func(measure string, during, before float64) benchtable.Row {
		return benchtable.Row{
			Case: name, Measure: measure, LessIsBetter: true,
			Volume: once(during), Peer: once(before), PeerName: "weir without a deletion",
		}
	}
	return []benchtable.Row{
		latency("Slowest, ms", with.Max, without.Max),
		latency("p99, ms", with.P99, without.P99),
		{Case: name, Measure: "Space freed meanwhile, GB", Volume: once(float64(max(0, freed)) / 1e9)},
	}
}
