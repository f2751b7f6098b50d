package session

import (
	"slices"

	"github.com/weirmq/weir/metadata"
)

// Endpoint is a live broker as clients reach it.
type Endpoint struct {
	ID   int32
	Host string
	Port int32
	Rack *string // nil: none known
}

// FindEndpoint finds a broker in such a list.
func FindEndpoint(list []Endpoint, id int32) (Endpoint, bool) {
	for _, n := range list {
		if n.ID == id {
			return n, true
		}
	}
	return Endpoint{ID: -1}, false
}

// ControllerID is the broker that clients are told to be the controller, and to read from what nobody leads: any would
// do, but all brokers must name the same one. -1 if there is none.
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

// Owners names who is to lead n new partitions: alone this broker, else whoever the controllers choose (place).
func (m *Member) Owners(n int32) (owners []int32, place bool) {
	id := m.owner(m.NodeID)
	return slices.Repeat([]int32{id}, int(n)), id < 0
}

// IsFirstLive reports whether this broker is the first of those that are live: one of them does what any may.
func (m *Member) IsFirstLive(s *metadata.State) bool {
	for _, x := range s.Brokers() {
		if x.Live {
			return x.ID == m.NodeID
		}
	}
	return false
}
