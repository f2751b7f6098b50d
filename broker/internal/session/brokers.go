package session

import (
	"slices"

	"github.com/weirmq/weir/controller/metadata"
)

// Endpoint is a live broker as clients reach it.
type Endpoint struct {
	ID   int32
	Host string
	Port int32
	Rack *string // nil: none known
}

// FindEndpoint returns the broker with this id from list. If there is none, the result has the ID -1.
func FindEndpoint(list []Endpoint, id int32) (Endpoint, bool) {
	for _, n := range list {
		if n.ID == id {
			return n, true
		}
	}
	return Endpoint{ID: -1}, false
}

// ControllerID returns the broker that Kafka clients are given as the controller, and as the source for partitions that
// have no leader. Any live broker would do, but all brokers must name the same one. It is -1 if list is empty.
func ControllerID(list []Endpoint) int32 {
	if len(list) == 0 {
		return -1
	}
	return list[0].ID
}

// Brokers returns the live brokers by id, each with the address of its first listener.
func (m *Member) Brokers() []Endpoint { return m.BrokersOn("") }

// BrokersOn returns by id the live brokers that have the named listener, with its address.
func (m *Member) BrokersOn(listener string) []Endpoint {
	self, _ := endpointOn(m.NodeID, m.advertised, listener)
	return m.brokers(m.Meta, self, listener)
}

// FencedBrokersOn is BrokersOn for the brokers that are not live and did not deregister.
func (m *Member) FencedBrokersOn(listener string) []Endpoint {
	return registered(m.Meta, false, listener)
}

// Owners returns the leaders for n new partitions. A standalone broker leads them all. In a cluster, place is true, the
// owners are -1, and the controllers choose.
func (m *Member) Owners(n int32) (owners []int32, place bool) {
	id := m.owner(m.NodeID)
	return slices.Repeat([]int32{id}, int(n)), id < 0
}

// IsFirstLive reports whether this broker is the first live broker in s. That selects one broker for chores that any
// broker could do. Brokers may see different metadata for a moment, so such a chore must be safe to run twice.
func (m *Member) IsFirstLive(s *metadata.State) bool {
	for _, x := range s.Brokers() {
		if x.Live {
			return x.ID == m.NodeID
		}
	}
	return false
}
