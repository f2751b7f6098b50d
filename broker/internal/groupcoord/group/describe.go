package group

import (
	"slices"
	"strings"
)

// Description is a group as tools see it.
type Description struct {
	ID           string
	State        State
	Generation   int32
	ProtocolType string
	Protocol     string // "" unless Stable
	Members      []Described
}

// Described is a member as tools see it.
type Described struct {
	MemberID, InstanceID string
	ClientID, ClientHost string
	Metadata, Assignment []byte // nil unless Stable
}

// Describe tells about a group. One that does not exist, or is of another type, is Dead and NotFound.
func (c *Coordinator) Describe(id string) (Description, Kind) {
	g, ok := c.look(id)
	if !ok || g.consumer != nil || g.streams != nil {
		return Description{ID: id, State: Dead, Generation: -1}, NotFound
	}
	d := Description{ID: id, State: g.state, Generation: g.generation, ProtocolType: g.protocolType}
	stable := g.state == Stable
	if stable {
		d.Protocol = g.protocol
	}
	for _, m := range g.members {
		x := Described{MemberID: m.id, InstanceID: m.instance, ClientID: m.clientID, ClientHost: m.clientHost}
		if stable {
			x.Metadata, x.Assignment = m.metadata(g.protocol), m.assignment
		}
		d.Members = append(d.Members, x)
	}
	return d, OK
}

// look finds a group without making it live.
func (c *Coordinator) look(id string) (*machine, bool) {
	if g := c.groups[id]; g != nil {
		return g, true
	}
	if c.store.groups[id] == nil {
		return nil, false
	}
	return c.fromStore(id), true
}

// Has reports whether List has a group.
func (c *Coordinator) Has(id string) bool { return c.groups[id] != nil || c.store.groups[id] != nil }

// IDs returns the groups of List that begin with prefix, in no order and some twice, without describing them.
func (c *Coordinator) IDs(prefix string) []string {
	foreign := func(id string) bool { return !strings.HasPrefix(id, prefix) }
	return slices.DeleteFunc(append(c.store.Groups(), c.liveIDs()...), foreign)
}

// Listed is a group in a listing.
type Listed struct {
	ID           string
	ProtocolType string
	State        State
	Type         Type
}

// Type is the protocol that coordinates a group.
type Type string

// The types of groups, as Kafka names them.
const (
	Classic  Type = "classic"
	Consumer Type = "consumer" // KIP-848
	Share    Type = "share"    // KIP-932
	Streams  Type = "streams"  // KIP-1071
)

// List lists the groups, live or stored, sorted by id.
func (c *Coordinator) List() []Listed {
	ids := append(c.store.Groups(), c.liveIDs()...)
	slices.Sort(ids)
	ids = slices.Compact(ids)
	out := make([]Listed, 0, len(ids))
	for _, id := range ids {
		if g, ok := c.look(id); ok && isShare(g) {
			out = append(out, Listed{id, string(Share), g.consumer.state(), Share})
		} else if ok && g.consumer != nil {
			out = append(out, Listed{id, g.protocolType, g.consumer.state(), Consumer})
		} else if ok && g.streams != nil {
			out = append(out, Listed{id, g.protocolType, g.streams.state(), Streams})
		} else if ok {
			out = append(out, Listed{id, g.protocolType, g.state, Classic})
		}
	}
	return out
}
