package metadata

import (
	"cmp"
	"slices"
)

// A rack is crowded when each of its brokers leads crowdedFactor times the cluster's mean, and crowdedSlack more.
const crowdedFactor, crowdedSlack = 2, 4

// PlaceEvenly is like Place, but gives every rack an equal share of the topic whatever its number of brokers, because
// clients that stay in their zone need partitions there. If any seat has no rack, it falls back to Place.
func PlaceEvenly(seats []Seat, n int) []int32 {
	if len(seats) == 0 || n <= 0 || slices.ContainsFunc(seats, func(x Seat) bool { return x.Rack == "" }) {
		return Place(seats, n)
	}
	h := seated(slices.Clone(seats))
	open := make([]int, len(h.shares)) // by rack, the open ranges of its brokers
	for i, x := range seats {
		open[h.rack[i]] += x.Open
	}
	// A round gives each rack one partition. In whole rounds, ties between racks go by rack name, so that co-partitioned
	// topics have the same partitions in a rack. The remaining partitions go to the racks with the fewest open ranges.
	wholeRounds := n - n%len(h.shares)
	owners := make([]int32, n)
	for k := range owners {
		at := 0
		for i := range seats {
			a, b := h.rack[i], h.rack[at]
			tie := cmp.Compare(seats[i].Rack, seats[at].Rack)
			if k >= wholeRounds {
				tie = open[a] - open[b]
			}
			order := cmp.Or(h.shares[a].topic-h.shares[b].topic, tie)
			if order < 0 || order == 0 && h.before(i, at) {
				at = i
			}
		}
		h.take(at)
		open[h.rack[at]]++
		owners[k] = seats[at].Broker
	}
	return owners
}

// RackHasRoom reports whether a partition that needs another leader should stay in its rack, judging by partition
// counts. A rack that has lost most of its brokers has no room.
func RackHasRoom(seats []Seat, rack string) bool {
	total := 0
	for _, x := range seats {
		total += x.Open
	}
	return rack != "" && slices.ContainsFunc(seats, func(x Seat) bool {
		return x.Rack == rack && x.Open < crowdedFactor*total/len(seats)+crowdedSlack
	})
}

// SeatsIn returns the seats of one rack.
func SeatsIn(seats []Seat, rack string) []Seat {
	return slices.DeleteFunc(slices.Clone(seats), func(x Seat) bool { return x.Rack != rack })
}

// RackOf returns the rack of a partition's leader, or of its last one if it has none.
func RackOf(s *State, p Partition) string {
	w := s.wals[p.WAL]
	if w == nil || s.brokers[w.broker] == nil {
		return ""
	}
	return cmp.Or(w.rack, s.brokers[w.broker].rack)
}
