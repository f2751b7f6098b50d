package group

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"maps"
	"slices"

	"github.com/weirmq/weir/broker/internal/streamsgroup"
	"github.com/weirmq/weir/internal/stamp"
)

// Store is the durable state of one coordinator partition: what the records applied so far tell.
type Store struct {
	groups   map[string]*stored
	size     int // of the groups, see Size
	overhead int // bytes of heap beyond heapOf(size)
	offsets  int // committed, of all groups
	// committers has by topic name the sorted ids of the groups, once for each element of their offset tables.
	committers map[string][]string

	open      map[int64]*openTransaction // by producer id
	markers   map[int64]lastMarker       // by producer id
	evictions uint64                     // from markers; not in snapshots

	observer func(Change) // may be nil
}

// stored is what is durable of one group.
type stored struct {
	id         string
	membership *Membership          // nil if it never had members
	consumers  *storedConsumers     // of a consumer group, which has no membership
	streams    *streamsgroup.Stored // of a streams group, which has neither
	offsets    offsetTable
	expiring   int                      // how many offsets have their own expiry time
	pending    map[Part][]pendingOffset // in log order; nil if there are none
	emptied    stamp.Watch              // for Expire; no record or snapshot has it
}

// NewStore is the state before the first record.
func NewStore() *Store {
	return &Store{
		groups: map[string]*stored{}, committers: map[string][]string{},
		open: map[int64]*openTransaction{}, markers: map[int64]lastMarker{},
	}
}

// Apply replays the records in data, one behind the other. On an error the store holds those before it.
func (s *Store) Apply(data []byte) error {
	for len(data) > 0 {
		kind, body, rest, err := open(data)
		if err != nil {
			return err
		}
		if err := s.apply(kind, &fields{p: body}); err != nil {
			return err
		}
		data = rest
	}
	return nil
}

// apply carries one record out, all of it or nothing.
func (s *Store) apply(kind byte, f *fields) error {
	id := f.string()
	var (
		offsets []Offset
		parts   []Part
		m       *Membership
		update  *consumerUpdate
		streams *streamsgroup.Update
		txn     Transaction
		marker  markerRecord
	)
	switch kind {
	case kindPending:
		txn = f.transaction()
		fallthrough
	case kindOffsets, kindNamedOffsets:
		for n := f.count(); n > 0 && !f.bad; n-- {
			offsets = append(offsets, f.offset(kind == kindNamedOffsets))
		}
	case kindExpiring:
		offsets = f.expiringOffsets()
	case kindMembership:
		m = f.membership()
	case kindConsumer, kindShare:
		update = f.consumers(kind == kindShare)
	case kindConsumerEpochs:
		update = f.consumersWithEpochs()
	case kindStreams:
		streams = f.streams()
	case kindMarker:
		marker = f.marker()
	case kindDeleted:
	case kindDropped, kindNamedDropped:
		for n := f.count(); n > 0 && !f.bad; n-- {
			parts = append(parts, f.part(kind == kindNamedDropped))
		}
	default:
		return fmt.Errorf("apply group record of kind %d: %w", kind, ErrVersion)
	}
	if f.bad || len(f.p) > 0 {
		return fmt.Errorf("apply group record of kind %d for %q: malformed fields: %w", kind, id, ErrDamaged)
	}
	switch kind {
	case kindOffsets, kindNamedOffsets, kindExpiring:
		g := s.create(id)
		for _, o := range offsets {
			s.commit(g, o)
			supersede(g.pending[o.Part()])
			s.notify(Change{Kind: OffsetCommitted, Group: id, Offset: o})
		}
	case kindPending:
		s.applyPending(id, txn, offsets)
	case kindMarker:
		s.applyMarker(marker)
	case kindMembership:
		s.become(s.create(id), m)
		s.notify(Change{Kind: MembershipChanged, Group: id, Membership: m})
	case kindConsumer, kindShare, kindConsumerEpochs:
		s.updateConsumers(s.create(id), update)
		s.notify(Change{Kind: MembershipChanged, Group: id})
	case kindStreams:
		s.updateStreams(id, streams)
	case kindDeleted:
		s.delete(id)
	case kindDropped, kindNamedDropped:
		s.drop(id, parts)
	}
	return nil
}

func (s *Store) create(id string) *stored {
	g := s.groups[id]
	if g == nil {
		g = &stored{id: id}
		s.groups[id] = g
		s.size += groupSize(id)
		s.overhead += groupCost
	}
	return g
}

func (s *Store) commit(g *stored, o Offset) {
	topics := len(g.offsets)
	if old, replaced := g.offsets.put(o); replaced {
		s.countOffset(g, old, -1)
	}
	if len(g.offsets) > topics {
		s.addCommitter(o.Topic, g.id)
	}
	s.countOffset(g, o, 1)
}

func (s *Store) forget(g *stored, p Part) {
	topics := len(g.offsets)
	if old, removed := g.offsets.remove(p); removed {
		s.countOffset(g, old, -1)
	}
	if len(g.offsets) < topics {
		s.removeCommitter(p.Topic, g.id)
	}
}

// countOffset adds o to the sizes, or subtracts it if sign is -1.
func (s *Store) countOffset(g *stored, o Offset, sign int) {
	s.size += sign * o.size()
	s.overhead += sign * offsetCost
	s.offsets += sign
	if hasExpiry(o) {
		g.expiring += sign
	}
}

// become replaces the membership of g; nil is none.
func (s *Store) become(g *stored, m *Membership) {
	s.clearConsumers(g)
	s.clearStreams(g)
	if g.membership != nil {
		s.size -= g.membership.size()
	}
	if g.membership = m; m != nil {
		s.size += m.size()
	}
}

func (s *Store) delete(id string) {
	g := s.groups[id]
	if g == nil {
		return
	}
	for _, p := range slices.Backward(g.parts(func(Part) bool { return true })) {
		s.forget(g, p)
		s.removePending(id, p, anyPending)
	}
	s.become(g, nil)
	delete(s.groups, id)
	s.size -= groupSize(id)
	s.overhead -= groupCost
	s.notify(Change{Kind: GroupDeleted, Group: id})
}

// drop forgets offsets, and the group with the last one if it never had members.
func (s *Store) drop(id string, parts []Part) {
	g := s.groups[id]
	if g == nil {
		return
	}
	for _, p := range slices.Backward(parts) {
		s.forget(g, p)
		s.removePending(id, p, anyPending)
		deleted := Offset{Topic: p.Topic, TopicID: p.TopicID, Partition: p.Partition}
		s.notify(Change{Kind: OffsetDeleted, Group: id, Offset: deleted})
	}
	if len(g.offsets)+len(g.pending) == 0 && g.membership == nil && g.consumers == nil && g.streams == nil {
		s.delete(id)
	}
}

// Groups lists the stored groups' ids, sorted.
func (s *Store) Groups() []string {
	ids := make([]string, 0, len(s.groups))
	for id := range s.groups {
		ids = append(ids, id)
	}
	slices.Sort(ids)
	return ids
}

// Topics lists the topics that anything is committed for, by name and id: the Part of each has no partition.
func (s *Store) Topics() []Part {
	topics := map[Part]bool{}
	for _, g := range s.groups {
		for _, t := range g.offsets {
			topics[Part{Topic: t.name, TopicID: t.id}] = true
		}
		for part := range g.pending {
			topics[Part{Topic: part.Topic, TopicID: part.TopicID}] = true
		}
	}
	return slices.SortedFunc(maps.Keys(topics), compareParts)
}

func compareParts(a, b Part) int {
	return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition),
		bytes.Compare(a.TopicID[:], b.TopicID[:]))
}

// Offset is what was last committed for a partition; ok is false if nothing was.
func (s *Store) Offset(group string, p Part) (o Offset, ok bool) {
	if g := s.groups[group]; g != nil {
		o, ok = g.offsets.get(p)
	}
	return o, ok
}

// Offsets lists all that a group committed, sorted by the topic's name, partition and the topic's id.
func (s *Store) Offsets(group string) []Offset {
	g := s.groups[group]
	if g == nil {
		return nil
	}
	return g.sorted()
}

// OffsetCount returns the length of Offsets without copying them.
func (s *Store) OffsetCount(group string) int {
	g := s.groups[group]
	if g == nil {
		return 0
	}
	return g.offsets.count()
}

func (g *stored) sorted() []Offset {
	out := slices.AppendSeq(make([]Offset, 0, g.offsets.count()), g.offsets.all)
	slices.SortFunc(out, func(a, b Offset) int { return compareParts(a.Part(), b.Part()) })
	return out
}

const (
	storeMagic   = "wGST"
	storeVersion = 5
	storeShares  = 4 // written if there are no assignment epochs or streams groups, which feature level 5 cannot read
	storeElastic = 3 // written if there are no transactions or share groups, which feature level 4 cannot read
	storeClassic = 2 // written whenever it can hold the state, because feature levels below 4 read nothing newer
	storeNamed   = 1 // topics without their ids
	storeHead    = 8 // magic, version, zero
)

// The types of groups in a snapshot.
const (
	typeNone     = 0 // it has only offsets
	typeClassic  = 1
	typeConsumer = 2
	typeShare    = 3
	typeStreams  = 4
	typeEpochs   = 5 // a consumer group with assignment epochs
)

// Size is how long a snapshot is at most. It is kept with every record, so that asking costs nothing.
func (s *Store) Size() int { return storeHead + most32 + s.size + recordTail }

// Snapshot encodes the store. Equal stores give equal bytes.
func (s *Store) Snapshot() []byte {
	ids := s.Groups()
	version := byte(storeClassic)
	for _, id := range ids {
		version = max(version, s.groups[id].version())
	}
	if len(s.open)+len(s.markers) > 0 {
		version = max(version, storeShares)
	}
	p := append([]byte(storeMagic), version, 0, 0, 0)
	p = binary.AppendUvarint(p, uint64(len(ids)))
	for _, id := range ids {
		g := s.groups[id]
		p = appendString(p, id)
		switch {
		case g.membership != nil:
			p = appendMembership(append(p, typeClassic), g.membership)
		case g.isShare():
			p = appendConsumers(append(p, typeShare), g.consumers.whole())
		case g.hasAssignmentEpochs():
			u := g.consumers.whole()
			p = appendAssignmentEpochs(appendConsumers(append(p, typeEpochs), u), u)
		case g.consumers != nil:
			p = appendConsumers(append(p, typeConsumer), g.consumers.whole())
		case g.streams != nil:
			p = appendString(append(p, typeStreams), g.streams.Encode())
		default:
			p = append(p, typeNone)
		}
		offsets := g.sorted()
		if version == storeClassic {
			p = appendOffsets(p, offsets, false)
			continue
		}
		expiring := slices.DeleteFunc(slices.Clone(offsets), func(o Offset) bool { return !hasExpiry(o) })
		p = appendOffsets(p, slices.DeleteFunc(offsets, hasExpiry), false)
		p = appendOffsets(p, expiring, true)
	}
	if version >= storeShares {
		p = s.appendTransactions(p, ids)
	}
	return binary.BigEndian.AppendUint32(p, crc32.Checksum(p, castagnoli))
}

// version is the oldest snapshot version that can hold g, apart from its pending offsets.
func (g *stored) version() byte {
	switch {
	case g.hasAssignmentEpochs(), g.streams != nil:
		return storeVersion
	case g.isShare():
		return storeShares
	case g.expiring > 0 || g.consumers != nil:
		return storeElastic
	}
	return storeClassic
}

func (g *stored) isShare() bool { return g.consumers != nil && g.consumers.share }

func (g *stored) hasAssignmentEpochs() bool {
	if g.consumers == nil {
		return false
	}
	for _, m := range g.consumers.members {
		if m.acquired != nil {
			return true
		}
	}
	return false
}

// Restore decodes a snapshot.
func Restore(p []byte) (*Store, error) {
	if len(p) < storeHead+recordTail || string(p[:4]) != storeMagic {
		return nil, fmt.Errorf("restore groups from %d bytes: no header: %w", len(p), ErrDamaged)
	}
	if p[4] < storeNamed || p[4] > storeVersion {
		return nil, fmt.Errorf("restore groups of version %d, want %d or less: %w", p[4], storeVersion, ErrVersion)
	}
	body := p[:len(p)-recordTail]
	if got, want := crc32.Checksum(body, castagnoli), binary.BigEndian.Uint32(p[len(body):]); got != want {
		return nil, fmt.Errorf("restore groups: stored CRC %08x, computed %08x: %w", want, got, ErrDamaged)
	}
	s, f := NewStore(), &fields{p: body[storeHead:]}
	for n := f.count(); n > 0 && !f.bad; n-- {
		id := f.string()
		g := s.create(id)
		switch groupType := f.uvarint(); {
		case groupType == typeClassic:
			s.become(g, f.membership())
		case groupType == typeConsumer && p[4] >= storeElastic, groupType == typeShare && p[4] >= storeShares:
			s.updateConsumers(g, f.consumers(groupType == typeShare))
		case groupType == typeEpochs && p[4] >= storeVersion:
			s.updateConsumers(g, f.consumersWithEpochs())
		case groupType == typeStreams && p[4] >= storeVersion:
			if u := f.streams(); u != nil {
				s.updateStreams(id, u)
			}
		case groupType != typeNone:
			f.bad = true
		}
		for k := f.count(); k > 0 && !f.bad; k-- {
			s.commit(g, f.offset(p[4] == storeNamed))
		}
		if p[4] >= storeElastic {
			for _, o := range f.expiringOffsets() {
				s.commit(g, o)
			}
		}
	}
	if p[4] >= storeShares {
		s.restoreTransactions(f)
	}
	if f.bad || len(f.p) > 0 {
		return nil, fmt.Errorf("restore groups: malformed fields: %w", ErrDamaged)
	}
	return s, nil
}
