package group

import (
	"cmp"
	"encoding/binary"
	"maps"
	"math"
	"slices"
)

// This file keeps the offsets that transactions commit. Such an offset is pending until a marker, which is the record
// of a commit or an abort, ends its transaction. The ordinal numbers the transactions of one producer id. The store
// remembers each producer's last marker, so that it can recognize late offsets and duplicate markers.

// The store fences transactional records when it applies them, so the outcome depends only on their order in the log.

// producersMax bounds the producers whose last marker is remembered. One more evicts the older half. Replay depends on
// it, so it is part of the format.
const producersMax = 4096

// Transaction identifies one transaction of a producer.
type Transaction struct {
	ProducerID    int64
	ProducerEpoch int16
	Ordinal       int64 // numbers the transactions of a producer id
}

// openTransaction is a transaction that has committed offsets and has no marker yet.
type openTransaction struct {
	Transaction
	groups map[string]int // how many pending offsets it has in each
}

// lastMarker is what the store remembers of a producer's newest marker.
type lastMarker struct {
	Transaction
	coordinatorEpoch int32
	at               int64 // Unix milliseconds
}

// pendingOffset takes effect if its producer commits the transaction.
type pendingOffset struct {
	Offset
	producer   int64
	superseded bool // by a commit that is later in the log
}

// markerRecord is the body of a kindMarker record.
type markerRecord struct {
	Marker
	at        int64
	transient bool // the state has no room to remember another producer
}

// Upper bounds of sizes in a snapshot.
const (
	transactionSize = 2*most64 + most32
	lastMarkerSize  = transactionSize + most32 + most64
	pendingOverhead = most64 + 1
)

// checkTransaction says whether t may add offsets. The result is the same before and after they are applied.
func (s *Store) checkTransaction(t Transaction) Kind {
	last, known := s.markers[t.ProducerID]
	open := s.open[t.ProducerID]
	switch {
	//guard:refuse last open
	case known && t.ProducerEpoch < last.ProducerEpoch, open != nil && t.ProducerEpoch < open.ProducerEpoch:
		return FencedProducer
	case known && t.Ordinal <= last.Ordinal, open != nil && t.Ordinal < open.Ordinal:
		return TransactionEnded
	}
	return OK
}

// checkMarker says whether m is fenced or a duplicate.
func (s *Store) checkMarker(m Marker) (k Kind, duplicate bool) {
	//guard:refuse CoordinatorEpoch
	if last, known := s.markers[m.ProducerID]; known && m.CoordinatorEpoch < last.coordinatorEpoch {
		return FencedCoordinator, false
	}
	// Passing the highest epoch makes checkTransaction compare only the ordinal. An operator's abort has the ordinal -1.
	if m.Ordinal >= 0 && s.checkTransaction(Transaction{m.ProducerID, math.MaxInt16, m.Ordinal}) != OK {
		return OK, true
	}
	if s.checkTransaction(Transaction{m.ProducerID, m.ProducerEpoch, m.Ordinal}) == FencedProducer {
		return FencedProducer, false
	}
	return OK, false
}

func (s *Store) begin(t Transaction) {
	if s.open[t.ProducerID] == nil {
		s.open[t.ProducerID] = &openTransaction{groups: map[string]int{}}
		s.size += transactionSize
		s.overhead += transactionCost
	}
	s.open[t.ProducerID].Transaction = t
}

// addPending replaces the producer's pending offset for the partition. Its transaction has begun.
func (s *Store) addPending(id string, o pendingOffset) {
	g, part := s.create(id), o.Part()
	s.removePending(id, part, func(p pendingOffset) bool { return p.producer == o.producer })
	if g.pending == nil {
		g.pending = map[Part][]pendingOffset{}
	}
	g.pending[part] = append(g.pending[part], o)
	s.open[o.producer].groups[id]++
	s.size += o.size() + pendingOverhead
	s.overhead += pendingCost
}

// removePending removes the pending offsets of a partition for which test returns true. The DeleteFunc predicate also
// updates the sizes and the transaction's counts.
func (s *Store) removePending(id string, part Part, test func(pendingOffset) bool) {
	g := s.groups[id]
	kept := slices.DeleteFunc(g.pending[part], func(p pendingOffset) bool {
		if !test(p) {
			return false
		}
		s.size -= p.size() + pendingOverhead
		s.overhead -= pendingCost
		counts := s.open[p.producer].groups
		counts[id]--
		if counts[id] == 0 {
			delete(counts, id)
		}
		return true
	})
	if len(kept) > 0 {
		g.pending[part] = kept
		return
	}
	delete(g.pending, part)
	if len(g.pending) == 0 {
		g.pending = nil
	}
}

func anyPending(pendingOffset) bool { return true }

func supersede(list []pendingOffset) {
	for i := range list {
		list[i].superseded = true
	}
}

func (s *Store) applyPending(id string, t Transaction, offsets []Offset) {
	if s.checkTransaction(t) != OK {
		return
	}
	if open := s.open[t.ProducerID]; open != nil && open.Ordinal < t.Ordinal { // its marker was lost
		s.end(open, false)
	}
	s.begin(t)
	for _, o := range offsets {
		s.addPending(id, pendingOffset{Offset: o, producer: t.ProducerID})
	}
}

func (s *Store) applyMarker(m markerRecord) {
	if k, duplicate := s.checkMarker(m.Marker); k != OK || duplicate {
		return
	}
	if open := s.open[m.ProducerID]; open != nil {
		s.end(open, m.Commit && m.Ordinal == open.Ordinal)
	}
	switch _, known := s.markers[m.ProducerID]; {
	case m.Ordinal < 0: // an operator's abort is not remembered: the coordinator's own marker is still to come
	case m.transient && !known:
		s.evictions++
	default:
		s.remember(lastMarker{Transaction{m.ProducerID, m.ProducerEpoch, m.Ordinal}, m.CoordinatorEpoch, m.at})
	}
}

// end commits or discards the pending offsets of a transaction.
func (s *Store) end(t *openTransaction, commit bool) {
	for _, id := range slices.Sorted(maps.Keys(t.groups)) {
		s.resolve(id, t.ProducerID, commit)
	}
	delete(s.open, t.ProducerID)
	s.size -= transactionSize
	s.overhead -= transactionCost
}

// OpenTransaction describes a transaction that has no marker yet.
type OpenTransaction struct {
	Transaction
	CoordinatorEpoch int32 // in the producer's last marker, or -1
	Committed        int64 // when its newest pending offset arrived, in Unix milliseconds, or -1
}

// OpenTransactions lists the open transactions by producer id.
func (s *Store) OpenTransactions() (list []OpenTransaction) {
	newest := map[int64]int64{}
	for _, id := range s.Groups() {
		g := s.groups[id]
		for _, part := range g.pendingParts() {
			for _, o := range g.pending[part] {
				newest[o.producer] = max(newest[o.producer], o.Committed)
			}
		}
	}
	for _, producer := range slices.Sorted(maps.Keys(s.open)) {
		t := OpenTransaction{s.open[producer].Transaction, -1, cmp.Or(newest[producer], -1)}
		if last, known := s.markers[producer]; known {
			t.CoordinatorEpoch = last.coordinatorEpoch
		}
		list = append(list, t)
	}
	return list
}

// AbortMarkers returns, by producer id, the marker that would abort each open transaction and no later one.
func (s *Store) AbortMarkers() (list []Marker) {
	for _, producer := range slices.Sorted(maps.Keys(s.open)) {
		t := s.open[producer]
		m := Marker{ProducerID: producer, ProducerEpoch: t.ProducerEpoch, CoordinatorEpoch: -1, Ordinal: t.Ordinal}
		if last, known := s.markers[producer]; known {
			m.CoordinatorEpoch = last.coordinatorEpoch
		}
		list = append(list, m)
	}
	return list
}

// LastMarker mirrors partition.LastMarker, which describes the fields.
type LastMarker struct {
	ProducerID    int64
	ProducerEpoch int16
	Ordinal       int64
	Timestamp     int64
}

// LastMarkers returns the last marker of each producer that is remembered, by producer id.
func (s *Store) LastMarkers() (list []LastMarker) {
	for _, producer := range slices.Sorted(maps.Keys(s.markers)) {
		m := s.markers[producer]
		list = append(list, LastMarker{producer, m.ProducerEpoch, m.Ordinal, m.at})
	}
	return list
}

// EncodeMarker returns the record of a marker that is written at a time in Unix milliseconds.
func EncodeMarker(m Marker, at int64) []byte { return encodeMarker(markerRecord{Marker: m, at: at}) }

// DecodeMarker reverses EncodeMarker. It reports false for any other record.
func DecodeMarker(record []byte) (m Marker, at int64, ok bool) {
	kind, body, _, err := open(record)
	if err != nil || kind != kindMarker {
		return m, 0, false
	}
	f := &fields{p: body}
	f.string()
	r := f.marker()
	return r.Marker, r.at, !f.bad
}

// resolve commits or discards a producer's pending offsets in one group.
func (s *Store) resolve(id string, producer int64, commit bool) {
	g, own := s.groups[id], func(p pendingOffset) bool { return p.producer == producer }
	for _, part := range g.pendingParts() {
		list := g.pending[part]
		if i := slices.IndexFunc(list, own); commit && i >= 0 && !list[i].superseded {
			s.commit(g, list[i].Offset)
			supersede(list[:i])
			s.notify(Change{Kind: OffsetCommitted, Group: id, Offset: list[i].Offset})
		}
		s.removePending(id, part, own)
	}
	// With no partitions, drop only deletes the group if nothing is left of it.
	s.drop(id, nil)
}

func (s *Store) remember(m lastMarker) {
	_, known := s.markers[m.ProducerID]
	if !known && len(s.markers) >= producersMax {
		byAge := slices.SortedFunc(maps.Values(s.markers), func(a, b lastMarker) int {
			return cmp.Or(cmp.Compare(a.at, b.at), cmp.Compare(a.ProducerID, b.ProducerID))
		})
		for _, old := range byAge[:producersMax/2] {
			delete(s.markers, old.ProducerID)
			s.size -= lastMarkerSize
		}
		s.evictions++
	}
	s.markers[m.ProducerID] = m
	if !known {
		s.size += lastMarkerSize
	}
}

func (g *stored) pendingParts() []Part { return slices.SortedFunc(maps.Keys(g.pending), compareParts) }

// parts lists the partitions that have a committed or a pending offset and pass a test, sorted.
func (g *stored) parts(test func(Part) bool) []Part {
	parts := slices.DeleteFunc(g.pendingParts(), func(p Part) bool { return !test(p) })
	for o := range g.offsets.all {
		if test(o.Part()) {
			parts = append(parts, o.Part())
		}
	}
	slices.SortFunc(parts, compareParts)
	return slices.Compact(parts)
}

// Unstable lists the partitions for which a group has offsets in open transactions, sorted like Offsets.
func (s *Store) Unstable(group string) []Part {
	if g := s.groups[group]; g != nil {
		return g.pendingParts()
	}
	return nil
}

func (s *Store) isUnstable(group string, p Part) bool {
	g := s.groups[group]
	return g != nil && len(g.pending[p]) > 0
}

func appendTransaction(p []byte, t Transaction) []byte {
	p = binary.AppendVarint(p, t.ProducerID)
	return binary.AppendVarint(binary.AppendVarint(p, int64(t.ProducerEpoch)), t.Ordinal)
}

func appendFlag(p []byte, set bool) []byte {
	if set {
		return append(p, 1)
	}
	return append(p, 0)
}

func encodePending(group string, t Transaction, offsets []Offset) []byte {
	return seal(kindPending, appendOffsets(appendTransaction(appendString(nil, group), t), offsets, false))
}

func encodeMarker(m markerRecord) []byte {
	p := appendTransaction(appendString(nil, ""), Transaction{m.ProducerID, m.ProducerEpoch, m.Ordinal})
	p = binary.AppendVarint(binary.AppendVarint(p, int64(m.CoordinatorEpoch)), m.at)
	return seal(kindMarker, appendFlag(appendFlag(p, m.Commit), m.transient))
}

// appendTransactions appends the last section of a version 4 snapshot. ids are the groups, sorted.
func (s *Store) appendTransactions(p []byte, ids []string) []byte {
	p = binary.AppendUvarint(p, uint64(len(s.markers)))
	for _, producer := range slices.Sorted(maps.Keys(s.markers)) {
		m := s.markers[producer]
		p = binary.AppendVarint(binary.AppendVarint(appendTransaction(p, m.Transaction), int64(m.coordinatorEpoch)), m.at)
	}
	p = binary.AppendUvarint(p, uint64(len(s.open)))
	for _, producer := range slices.Sorted(maps.Keys(s.open)) {
		p = appendTransaction(p, s.open[producer].Transaction)
	}
	for _, id := range ids {
		var all []pendingOffset
		for _, part := range s.groups[id].pendingParts() {
			all = append(all, s.groups[id].pending[part]...)
		}
		p = binary.AppendUvarint(p, uint64(len(all)))
		for _, o := range all {
			p = appendFlag(binary.AppendVarint(appendOffset(p, o.Offset), o.producer), o.superseded)
		}
	}
	return p
}

func (s *Store) restoreTransactions(f *fields) {
	for n := f.count(); n > 0 && !f.bad; n-- {
		s.remember(lastMarker{f.transaction(), f.int32(), f.int64()})
	}
	for n := f.count(); n > 0 && !f.bad; n-- {
		s.begin(f.transaction())
	}
	for _, id := range s.Groups() {
		for n := f.count(); n > 0 && !f.bad; n-- {
			o := pendingOffset{f.offset(false), f.int64(), f.flag()}
			f.bad = f.bad || s.open[o.producer] == nil
			if !f.bad {
				s.addPending(id, o)
			}
		}
	}
}

func (f *fields) transaction() Transaction {
	id, epoch := f.int64(), f.int64()
	f.bad = f.bad || epoch != int64(int16(epoch))
	return Transaction{id, int16(epoch), f.int64()}
}

func (f *fields) marker() markerRecord {
	t := f.transaction()
	m := markerRecord{
		ProducerID: t.ProducerID, ProducerEpoch: t.ProducerEpoch, Ordinal: t.Ordinal, CoordinatorEpoch: f.int32()}
	m.at, m.Commit, m.transient = f.int64(), f.flag(), f.flag()
	return m
}

func (f *fields) flag() bool {
	v := f.uvarint()
	f.bad = f.bad || v > 1
	return v == 1
}
