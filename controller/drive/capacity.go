package drive

import (
	"cmp"
	"math"
	"slices"

	"github.com/weirmq/weir/controller/metadata"
)

// weightOfLargest is the weight of one partition on the largest broker. It is 100 and not 1 because placement compares
// whole numbers.
const weightOfLargest = 100

// weights returns the weight of one partition on each seat, that is, on each broker that can take partitions. The
// weight is inversely proportional to the broker's capacity. A broker of unknown capacity counts as the largest.
func weights(seats []metadata.Seat, signs Signs) []float64 {
	capacities := make([]float64, len(seats))
	for i, seat := range seats {
		capacities[i] = signs.Capacity(seat.Broker)
	}
	list := slices.Repeat([]float64{weightOfLargest}, len(seats))
	for i, capacity := range capacities {
		if capacity > 0 {
			list[i] *= min(slices.Max(capacities)/capacity, 1e6)
		}
	}
	return list
}

// carries reports whether the brokers of a rack that can take partitions have the capacity for all of the rack's load.
// An unknown capacity counts as unlimited.
func (h *hall) carries(rack string) bool {
	enough, cached := h.spread.carries[rack]
	if cached {
		return enough
	}
	left := h.signs.RackLoad(rack)
	for _, seat := range metadata.SeatsIn(h.list, rack) {
		left -= cmp.Or(h.signs.Capacity(seat.Broker), math.Inf(1))
	}
	h.spread.carries[rack] = left <= 0
	return left <= 0
}
