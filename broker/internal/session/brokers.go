package session

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/weirmq/weir/host"
	"github.com/weirmq/weir/metadata"
	"github.com/weirmq/weir/metadata/metadatapb"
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

// Brokers returns the live brokers that clients may be sent to, by id.
func (m *Member) Brokers() []Endpoint {
	return m.brokers(m.Meta, Endpoint{ID: m.NodeID, Host: m.advertised.Host, Port: m.advertised.Port})
}

// FencedBrokers returns by id the brokers that are not live and did not deregister.
func (m *Member) FencedBrokers() []Endpoint { return registered(m.Meta, false) }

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

// endpoint is what clients are told, given where the listener is bound.
func (m *Member) endpoint(bound string) (metadata.Endpoint, error) {
	e := metadata.Endpoint{Listener: "PLAINTEXT", Host: m.cfg.AdvertiseHost, Port: m.cfg.AdvertisePort}
	i := strings.LastIndexByte(bound, ':')
	if i < 0 {
		return e, fmt.Errorf("the listener is bound to %q, which has no port", bound)
	}
	if e.Host == "" {
		e.Host = strings.Trim(bound[:i], "[]")
	}
	if e.Port == 0 {
		port, err := strconv.ParseUint(bound[i+1:], 10, 16)
		if err != nil {
			return e, fmt.Errorf("the listener is bound to %q: %w", bound, err)
		}
		e.Port = int32(port)
	}
	return e, nil
}

// Announce records where clients reach this broker.
func (m *Member) Announce(sc *host.Scope) error {
	cmd := &metadatapb.SetEndpoint{Broker: m.NodeID, Epoch: m.Epoch, Endpoints: []*metadatapb.Endpoint{
		{Listener: m.advertised.Listener, Host: m.advertised.Host, Port: m.advertised.Port}}}
	_, err := m.Apply(sc, "announce the listener", cmd)
	return err
}

// Advertised is the address that clients are told.
func (m *Member) Advertised() string {
	return fmt.Sprintf("%s:%d", m.advertised.Host, m.advertised.Port)
}
