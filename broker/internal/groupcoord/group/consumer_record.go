package group

import (
	"encoding/binary"
	"maps"
	"slices"
	"time"

	"github.com/weirmq/weir/broker/internal/groupcoord/assignor"
)

// memberState is the durable state of a consumer group's member. Its slices are never changed in place.
type memberState struct {
	id, instance         string
	clientID, clientHost string
	rack                 string
	assignor             string
	regex                string
	topics               []string // sorted
	rebalance            time.Duration
	epoch, previousEpoch int32
	assigned             partitionSet
	revoking             partitionSet // still owned, until the member confirms that it has released them
	// acquired has the assignment epochs of assigned and then of revoking. It is nil if all equal the member's epoch.
	acquired []int32

	// Only members that use the classic protocol have these.
	session   time.Duration
	protocols []Protocol
}

func (m *memberState) isClassic() bool { return len(m.protocols) > 0 }

// consumerUpdate is the body of a record that changes a consumer or share group. In a snapshot it lists all members.
type consumerUpdate struct {
	share   bool  // encoded as the record's kind or the group's type
	since   int64 // Unix milliseconds of the update
	epoch   int32
	removed []string
	members []memberState
}

// storedConsumers is the durable state of a consumer group. The target assignment is not part of it: the next
// coordinator computes one from what the members own.
type storedConsumers struct {
	share   bool
	since   int64
	epoch   int32
	members map[string]*memberState // nil if there are none: an empty group may stay for a week
}

func (s *storedConsumers) whole() *consumerUpdate {
	u := &consumerUpdate{share: s.share, since: s.since, epoch: s.epoch}
	for _, id := range slices.Sorted(maps.Keys(s.members)) {
		u.members = append(u.members, *s.members[id])
	}
	return u
}

// updateConsumers applies u. It turns a classic group into a consumer group.
func (s *Store) updateConsumers(g *stored, u *consumerUpdate) {
	if g.consumers == nil {
		s.become(g, nil)
		g.consumers = &storedConsumers{}
		s.size += consumersSize
	}
	g.consumers.share, g.consumers.since, g.consumers.epoch = u.share, u.since, u.epoch
	for _, id := range u.removed {
		s.removeConsumer(g, id)
	}
	for _, m := range u.members {
		s.removeConsumer(g, m.id)
		if g.consumers.members == nil {
			g.consumers.members = map[string]*memberState{}
		}
		g.consumers.members[m.id] = &m
		s.size += m.size()
		s.overhead += m.overhead()
	}
}

func (s *Store) removeConsumer(g *stored, id string) {
	if m, ok := g.consumers.members[id]; ok {
		s.size -= m.size()
		s.overhead -= m.overhead()
		delete(g.consumers.members, id)
	}
	if len(g.consumers.members) == 0 {
		g.consumers.members = nil
	}
}

func (s *Store) clearConsumers(g *stored) {
	if g.consumers == nil {
		return
	}
	for _, m := range g.consumers.whole().members {
		s.removeConsumer(g, m.id)
	}
	s.size -= consumersSize
	g.consumers = nil
}

// consumersSize bounds the encoding of a consumer group without members.
const consumersSize = most64 + 3*most32

// size is an upper bound of m's bytes in a snapshot. most32 and most64 are the longest varints of those widths.
func (m *memberState) size() int {
	n := 11*most32 + 2*most64 + len(m.id) + len(m.instance) + len(m.clientID) + len(m.clientHost) + len(m.rack) +
		len(m.assignor) + len(m.regex) + m.assigned.size() + m.revoking.size()
	n += (1 + len(m.assigned) + len(m.revoking)) * most32 // assignment epochs
	for _, t := range m.topics {
		n += most32 + len(t)
	}
	for _, p := range m.protocols {
		n += 2*most32 + len(p.Name) + len(p.Metadata)
	}
	return n
}

func (s partitionSet) size() int {
	n := most32 + len(s)*most32
	for i, p := range s {
		if i == 0 || p.Topic != s[i-1].Topic {
			n += len(p.Topic) + most32
		}
	}
	return n
}

func encodeConsumers(group string, u *consumerUpdate) []byte {
	body := appendConsumers(appendString(nil, group), u)
	switch {
	case u.share:
		return seal(kindShare, body)
	case u.hasAssignmentEpochs():
		return seal(kindConsumerEpochs, appendAssignmentEpochs(body, u))
	}
	return seal(kindConsumer, body)
}

func appendConsumers(p []byte, u *consumerUpdate) []byte {
	p = binary.AppendVarint(p, u.since)
	p = binary.AppendVarint(p, int64(u.epoch))
	p = appendStrings(p, u.removed)
	p = binary.AppendUvarint(p, uint64(len(u.members)))
	for i := range u.members {
		p = appendMemberState(p, &u.members[i])
	}
	return p
}

func appendMemberState(p []byte, m *memberState) []byte {
	for _, s := range []string{m.id, m.instance, m.clientID, m.clientHost, m.rack, m.assignor, m.regex} {
		p = appendString(p, s)
	}
	p = appendStrings(p, m.topics)
	p = binary.AppendVarint(p, m.rebalance.Milliseconds())
	p = binary.AppendVarint(p, int64(m.epoch))
	p = binary.AppendVarint(p, int64(m.previousEpoch))
	p = appendPartitionSet(appendPartitionSet(p, m.assigned), m.revoking)
	p = binary.AppendVarint(p, m.session.Milliseconds())
	p = binary.AppendUvarint(p, uint64(len(m.protocols)))
	for _, x := range m.protocols {
		p = appendString(appendString(p, x.Name), x.Metadata)
	}
	return p
}

func appendStrings(p []byte, list []string) []byte {
	p = binary.AppendUvarint(p, uint64(len(list)))
	for _, s := range list {
		p = appendString(p, s)
	}
	return p
}

func appendPartitionSet(p []byte, s partitionSet) []byte {
	topics := s.byTopic()
	p = binary.AppendUvarint(p, uint64(len(topics)))
	for _, t := range topics {
		p = binary.AppendUvarint(append(p, t.TopicID[:]...), uint64(len(t.Partitions)))
		for _, i := range t.Partitions {
			p = binary.AppendVarint(p, int64(i))
		}
	}
	return p
}

func (f *fields) consumers(share bool) *consumerUpdate {
	u := &consumerUpdate{share: share, since: f.int64(), epoch: f.int32(), removed: f.strings()}
	for n := f.count(); n > 0 && !f.bad; n-- {
		m := memberState{
			id: f.string(), instance: f.string(), clientID: f.string(), clientHost: f.string(), rack: f.string(),
			assignor: f.string(), regex: f.string(), topics: f.strings(), rebalance: f.millis(),
			epoch: f.int32(), previousEpoch: f.int32(), assigned: f.partitionSet(), revoking: f.partitionSet(),
			session: f.millis(),
		}
		for k := f.count(); k > 0 && !f.bad; k-- {
			m.protocols = append(m.protocols, Protocol{f.string(), f.bytes()})
		}
		u.members = append(u.members, m)
	}
	return u
}

func (f *fields) strings() (list []string) {
	for n := f.count(); n > 0 && !f.bad; n-- {
		list = append(list, f.string())
	}
	return list
}

func (f *fields) partitionSet() (s partitionSet) {
	for n := f.count(); n > 0 && !f.bad; n-- {
		topic := f.id()
		for k := f.count(); k > 0 && !f.bad; k-- {
			s = append(s, assignor.Partition{Topic: topic, Index: f.int32()})
		}
	}
	return s.normalized()
}
