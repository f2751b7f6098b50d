package drive

import (
	"slices"

	"github.com/weirmq/weir/metadata"
)

// Capacities may be implemented by Signs, so that drains fill brokers in proportion to their capacity.
type Capacities interface {
	// Capacity returns a broker's capacity in any unit, or 0 if it is unknown.
	Capacity(broker int32) float64
}

// weightOfLargest is what a partition counts for on the largest broker. Placement compares whole numbers.
const weightOfLargest = 100

// weights returns what one partition counts for on each seat. A broker of unknown capacity counts as the largest.
func weights(seats []metadata.Seat, signs Signs) []float64 {
	capacities := make([]float64, len(seats))
	if known, ok := signs.(Capacities); ok {
		for i, seat := range seats {
			capacities[i] = known.Capacity(seat.Broker)
		}
	}
	list := slices.Repeat([]float64{weightOfLargest}, len(seats))
	for i, capacity := range capacities {
		if capacity > 0 {
			list[i] *= min(slices.Max(capacities)/capacity, 1e6)
		}
	}
	return list
}
