package drive

import (
	"cmp"
	"slices"

	"github.com/weirmq/weir/metadata"
	"github.com/weirmq/weir/metadata/metadatapb"
)

// hall is the seats, with what this plan and the moves under way give them already.
type hall struct {
	s        *metadata.State
	epochs   map[int32]int64 // of the seats and of the brokers that drain
	list     []metadata.Seat // by id
	draining []metadata.Seat // brokers that drain: recoverers of last resort
	given    map[int32]int   // partitions that are on their way
	moves    []metadata.Move
	spread   *spread
	signs    Signs
	weights  []float64     // by seat
	recovers map[int32]int // WALs of others, by who recovers them
}

func newHall(s *metadata.State, d *Decider) *hall {
	h := &hall{
		s: s, signs: d.signs, epochs: map[int32]int64{}, given: map[int32]int{},
		moves: s.Moves(), spread: &d.spread, recovers: map[int32]int{},
	}
	for _, x := range s.Seats() {
		b, _ := s.Broker(x.Broker)
		if !d.suspects[Epoch{b.ID, b.Epoch}] {
			h.epochs[b.ID], x.Load = b.Epoch, d.signs.Load(b.ID, b.Epoch)
			h.list = append(h.list, x)
		}
	}
	for _, b := range s.Draining() {
		if !d.suspects[Epoch{b.ID, b.Epoch}] {
			h.epochs[b.ID] = b.Epoch
			h.draining = append(h.draining, metadata.Seat{Broker: b.ID, Rack: b.Rack})
		}
	}
	h.weights = weights(h.list, d.signs)
	for _, w := range s.WALs() {
		if w.State == metadatapb.WalState_WAL_STATE_RECOVERING && w.Held && !w.Resumed {
			h.recovers[w.Holder]++
		}
	}
	for _, m := range h.moves {
		if !m.Nobody {
			h.given[m.To]++
		}
	}
	return h
}

// recoverer takes the seat for the recovery of one more WAL, of a broker that is not among those named. Brokers in
// the WAL's rack come first, because a cloud volume is bound to its zone, and among equals the WAL's creator.
func (h *hall) recoverer(w metadata.WAL, but map[int32]bool) (Epoch, bool) {
	away := func(x metadata.Seat) int {
		switch {
		case x.Rack == w.Rack && x.Broker == w.Broker:
			return 0
		case x.Rack == w.Rack:
			return 1
		case x.Broker == w.Broker:
			return 2
		}
		return 3
	}
	free := slices.DeleteFunc(h.recoverers(w), func(x metadata.Seat) bool { return but[x.Broker] })
	if len(free) == 0 {
		return Epoch{}, false
	}
	x := slices.MinFunc(free, func(a, b metadata.Seat) int {
		return cmp.Or(
			cmp.Compare(away(a), away(b)),
			cmp.Compare(h.recovers[a.Broker], h.recovers[b.Broker]),
			cmp.Compare(a.Open+h.given[a.Broker], b.Open+h.given[b.Broker]),
			cmp.Compare(a.Broker, b.Broker),
		)
	})
	h.recovers[x.Broker]++
	return Epoch{x.Broker, h.epochs[x.Broker]}, true
}

// place takes the seat for one more partition of a topic, in the given rack if that has room.
func (h *hall) place(topic metadata.UUID, rack string) (int32, bool) {
	seats, counts := slices.Clone(h.list), h.spread.of(h.s, topic, h.moves)
	for i := range seats {
		seats[i].Topic = counts[seats[i].Broker]
		seats[i].Open += h.given[seats[i].Broker]
	}
	stays := rack != "" && metadata.RackHasRoom(h.s.Serving(seats), rack) && h.carries(rack)
	for i := range seats {
		seats[i].Open = int(float64(seats[i].Open+1) * h.weights[i])
	}
	seats = h.s.Serving(seats)
	if stays {
		seats = metadata.SeatsIn(seats, rack)
	}
	to := metadata.Place(seats, 1)
	if to == nil {
		return 0, false
	}
	h.given[to[0]]++
	counts[to[0]]++
	return to[0], true
}
