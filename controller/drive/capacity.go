package drive

import (
	"cmp"
	"math"
	"slices"

	"github.com/weirmq/weir/metadata"
)

// Capacities may be implemented by Signs, so that drains fill brokers in proportion to their capacity.
type Capacities interface {
	// Capacity returns a broker's capacity in any unit, or 0 if it is unknown.
	Capacity(broker int32) float64
}

// weightOfLargest is the weight of one partition on the largest broker. It is 100 and not 1 because placement compares
// whole numbers.
const weightOfLargest = 100

// weights returns the weight of one partition on each seat, that is, on each broker that can take partitions. The
// weight is inversely proportional to the broker's capacity. A broker of unknown capacity counts as the largest.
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

// RackLoads may be implemented by Signs, so that a drain does not overload the other brokers of its rack.
type RackLoads interface {
	Capacities
	// RackLoad returns the load of a rack's brokers, including the draining ones, in the unit of Capacity.
	RackLoad(rack string) float64
}

// carries reports whether the brokers of a rack that can take partitions have the capacity for all of the rack's load.
// An unknown capacity counts as unlimited.
func (h *hall) carries(rack string) bool {
	loads, known := h.signs.(RackLoads)
	if !known {
		return true
	}
	enough, cached := h.spread.carries[rack]
	if cached {
		return enough
	}
	left := loads.RackLoad(rack)
	for _, seat := range metadata.SeatsIn(h.list, rack) {
		left -= cmp.Or(loads.Capacity(seat.Broker), math.Inf(1))
	}
	h.spread.carries[rack] = left <= 0
	return left <= 0
}
