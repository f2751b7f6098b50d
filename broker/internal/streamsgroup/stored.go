package streamsgroup

import (
	"maps"
	"slices"
	"time"
)

// header is the part of a group's state that every update repeats.
type header struct {
	updated       int64 // Unix milliseconds
	epoch         int32
	endpointEpoch int32
	shutdownBy    string // start of the id of the member that asked for a shutdown; "" if none has, or the group is empty
}

const (
	shutdownByMax = 64
	// headerSize bounds an update without its topology, removed ids and members.
	headerSize = 8*varintMax + shutdownByMax
)

// memberState is the durable state of a member. Its slices are never changed in place.
type memberState struct {
	id, instance         string
	process, rack        string
	clientID, clientHost string
	endpoint             Endpoint
	tags                 []KeyValue
	topologyEpoch        int32
	session, rebalance   time.Duration

	epoch, previousEpoch int32
	held                 []heldReplica // sorted like a replicaSet
}

func (m *memberState) assigned() replicaSet {
	set := make(replicaSet, 0, len(m.held))
	for _, h := range m.held {
		if !h.revoking {
			set = append(set, h.replica)
		}
	}
	return set
}

func (m *memberState) isRevoking() bool { return slices.ContainsFunc(m.held, isRevoked) }

func (m *memberState) holding(r replica) (heldReplica, bool) {
	i, ok := slices.BinarySearchFunc(m.held, r, func(h heldReplica, r replica) int {
		return compareReplicas(h.replica, r)
	})
	if !ok {
		return heldReplica{}, false
	}
	return m.held[i], true
}

// size bounds the encoding of m. It counts every number at its longest, so a new epoch or a revocation never needs more
// room.
func (m *memberState) size() int {
	n := 17*varintMax + len(m.id) + len(m.instance) + len(m.process) + len(m.rack) + len(m.clientID) +
		len(m.clientHost) + len(m.endpoint.Host) + len(m.held)*(3*varintMax+1)
	for _, tag := range m.tags {
		n += 2*varintMax + len(tag.Key) + len(tag.Value)
	}
	return n
}

// Update is one atomic change of a group.
type Update struct {
	header
	topology *Topology // nil: unchanged
	removed  []string
	members  []memberState // new or changed
}

// Founds reports whether u creates the group. Such an update carries the topology and replaces the whole state.
func (u *Update) Founds() bool { return u.topology != nil }

// Stored is the durable state of a group. The zero value precedes the first update.
type Stored struct {
	header
	topology *Topology
	members  map[string]memberState
	size     int // of the members
}

// Apply carries out an update. The first must be one that Founds the group. If updates were lost with an object, a
// member may have tasks of another topology; it is left out, and joins again.
func (s *Stored) Apply(u *Update) {
	if u.Founds() {
		*s = Stored{topology: u.topology, members: map[string]memberState{}}
	}
	s.header = u.header
	for _, id := range u.removed {
		s.remove(id)
	}
	foreign := func(h heldReplica) bool { return int(h.subtopology) >= len(s.topology.Subtopologies) }
	for _, m := range u.members {
		s.remove(m.id)
		if !slices.ContainsFunc(m.held, foreign) {
			s.members[m.id] = m
			s.size += m.size()
		}
	}
}

func (s *Stored) remove(id string) {
	if m, ok := s.members[id]; ok {
		s.size -= m.size()
		delete(s.members, id)
	}
}

func (s *Stored) sortedMembers() (list []memberState) {
	for _, id := range slices.Sorted(maps.Keys(s.members)) {
		list = append(list, s.members[id])
	}
	return list
}

// Encode returns one update that leads to s. Equal states give equal bytes.
func (s *Stored) Encode() []byte {
	u := Update{header: s.header, topology: s.topology, members: s.sortedMembers()}
	return u.encode()
}

// Size bounds the length of Encode, with a length prefix.
func (s *Stored) Size() int {
	if s.topology == nil {
		return 0
	}
	return headerSize + len(s.topology.encoded) + s.size
}

// Overhead estimates the heap of s and of its live members, beyond the encoding.
func (s *Stored) Overhead() int {
	if s.topology == nil {
		return 0
	}
	return topologyCost + topologyFactor*len(s.topology.encoded) + memberCost*len(s.members)
}

// Empty reports whether the group has no members.
func (s *Stored) Empty() bool { return len(s.members) == 0 }

// Updated is the time of the last update in Unix milliseconds. For an empty group that is when its last member left.
func (s *Stored) Updated() int64 { return s.updated }
