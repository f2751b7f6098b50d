package metadata

import (
	"maps"
	"slices"
)

// Clone returns a deep copy. It is much faster than Snapshot, so callers clone under their lock and encode outside it.
func (s *State) Clone() *State {
	c := *s
	c.names, c.unowned, c.changes = maps.Clone(s.names), s.unowned.clone(slices.Clone), slices.Clone(s.changes)
	c.pins, c.nodeIDs, c.deleting = maps.Clone(s.pins), maps.Clone(s.nodeIDs), maps.Clone(s.deleting)
	c.kept = maps.Clone(s.kept)
	c.entities = s.entities.clone()
	c.losses = slices.Clone(s.losses)
	c.moves = cloneMap(s.moves, func(*move) {})
	c.brokers = cloneMap(s.brokers, func(b *broker) {
		b.endpoints, b.spent = slices.Clone(b.endpoints), slices.Clone(b.spent)
	})
	c.wals = cloneMap(s.wals, func(w *wal) {
		w.streams = w.streams.clone(slices.Clone)
		w.unsettled = maps.Clone(w.unsettled)
	})
	c.topics = cloneMap(s.topics, func(t *topic) {
		t.streams = slices.Clip(t.streams) // shared: streams are only appended, and configs only replaced
	})
	c.objects = cloneMap(s.objects, func(o *object) { o.live.unshare() })
	var ranges arena[rng]
	var holes arena[hole]
	var streams arena[stream]
	c.streams = s.streams.clone(func(page []*stream) []*stream {
		page = streams.clone(page)
		for _, st := range page {
			st.ranges, st.holes = ranges.clone(st.ranges), holes.clone(st.holes)
			for _, r := range st.ranges {
				r.refs.clip() // shared: references are appended or replaced, never changed in place
			}
		}
		return page
	})
	return &c
}

// cloneMap copies m and its values. detach replaces whatever a copied value still shares with the original.
func cloneMap[K comparable, V any](m map[K]*V, detach func(*V)) map[K]*V {
	c := make(map[K]*V, len(m))
	var values arena[V]
	for key, value := range m {
		c[key] = values.copyOf(value, detach)
	}
	return c
}

// arena allocates copies in blocks. One by one, the short-lived objects of a clone would share spans of the heap with
// the long-lived ones of the state, and leave those mostly empty.
type arena[V any] struct {
	values   []V
	pointers []*V
}

// reserve returns block, or a new one if n more elements do not fit. Blocks start small, as most states are.
func reserve[T any](block []T, n int) []T {
	const blockMax = 1024
	if cap(block)-len(block) >= n {
		return block
	}
	return make([]T, 0, max(n, min(2*cap(block), blockMax)))
}

func (a *arena[V]) copyOf(value *V, detach func(*V)) *V {
	a.values = append(reserve(a.values, 1), *value)
	c := &a.values[len(a.values)-1]
	detach(c)
	return c
}

// clone copies a list and its elements.
func (a *arena[V]) clone(list []*V) []*V {
	if len(list) == 0 {
		return nil
	}
	a.pointers = reserve(a.pointers, len(list))
	first := len(a.pointers)
	for _, value := range list {
		a.pointers = append(a.pointers, a.copyOf(value, func(*V) {}))
	}
	return slices.Clip(a.pointers[first:])
}
