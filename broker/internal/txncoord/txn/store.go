package txn

import (
	"encoding/binary"
	"fmt"
	"maps"
	"slices"
)

const (
	snapshotMagic  = "wTXS\x01" // with the version
	snapshotHeader = len(snapshotMagic) + 4
)

// Store is the state that a sequence of records leads to. The entries that it returns are read-only, and valid until
// the next record.
type Store struct {
	entries map[string]*Entry
	size    int // of the snapshot
}

// Restore decodes a snapshot. An empty one is the initial state.
func Restore(p []byte) (*Store, error) {
	s := &Store{entries: map[string]*Entry{}, size: snapshotHeader}
	if len(p) == 0 {
		return s, nil
	}
	if len(p) < snapshotHeader || string(p[:len(snapshotMagic)]) != snapshotMagic {
		return nil, fmt.Errorf("%w: unknown snapshot header", ErrCorrupt)
	}
	records := 0
	for rest := p[snapshotHeader:]; len(rest) > 0; records++ {
		e, next, err := decodeRecord(rest)
		if err != nil {
			return nil, err
		}
		s.apply(e)
		rest = next
	}
	count := binary.BigEndian.Uint32(p[len(snapshotMagic):])
	if int(count) != records || s.size != len(p) {
		return nil, fmt.Errorf("%w: a snapshot of %d records holds %d", ErrCorrupt, count, records)
	}
	return s, nil
}

// Snapshot encodes the state.
func (s *Store) Snapshot() []byte {
	p := append(make([]byte, 0, s.size), snapshotMagic...)
	p, records := p[:snapshotHeader], len(s.entries)
	for _, e := range s.Entries() {
		if e.Earlier != nil {
			p = e.Earlier.appendTo(p)
			records++
		}
		p = e.appendTo(p)
	}
	binary.BigEndian.PutUint32(p[len(snapshotMagic):], uint32(records))
	return p
}

// Apply applies one record.
func (s *Store) Apply(record []byte) error {
	e, err := DecodeRecord(record)
	if err == nil {
		s.apply(e)
	}
	return err
}

func (s *Store) apply(e Entry) {
	var kept []Partition
	e.Earlier = nil
	if old := s.entries[e.ID]; old != nil {
		s.size -= old.size()
		if old.Ordinal == e.Ordinal && e.Status.open() {
			kept = old.Partitions
		}
		switch {
		case !e.Pipelined:
		case old.Ordinal == e.Ordinal:
			e.Earlier = old.Earlier
		case old.Status.Decided() && old.Earlier == nil:
			e.Earlier = old
		}
	}
	if e.Status == Dead {
		delete(s.entries, e.ID)
		return
	}
	for _, x := range e.Partitions {
		if i, found := slices.BinarySearchFunc(kept, x, comparePartitions); !found {
			kept = slices.Insert(kept, i, x)
		}
	}
	e.Partitions = kept
	s.entries[e.ID] = &e
	s.size += e.size()
}

// Outdate prepares a store whose following records are lost, so that any producer's epoch may have risen since. It
// forgets the idle ids, aborts the ongoing transactions, and gives every unfinished transaction the exhausted epoch.
// Every transactional id therefore gets a new producer id next.
func (s *Store) Outdate() {
	for _, old := range s.Entries() {
		e := *old
		e.Producer.Epoch, e.Previous, e.Partitions = exhausted, NoProducer, nil // apply keeps the partitions
		if e.Earlier != nil {
			e.Earlier.Producer.Epoch = exhausted
			e.Partitions = e.Earlier.Partitions // they were reserved
		}
		if e.Status == Ongoing {
			e.Status = PrepareAbort
		} else if !e.Status.Decided() {
			e.Status = Dead
		}
		s.apply(e)
	}
}

// Get returns the entry of a transactional id, or nil.
func (s *Store) Get(id string) *Entry { return s.entries[id] }

// Entries returns all entries, ordered by id.
func (s *Store) Entries() []*Entry {
	list := make([]*Entry, 0, len(s.entries))
	for _, id := range slices.Sorted(maps.Keys(s.entries)) {
		list = append(list, s.entries[id])
	}
	return list
}
