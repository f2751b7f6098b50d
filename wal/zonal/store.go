package zonal

import (
	"errors"
	"time"

	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/objectstore"
)

const (
	// copies is how many zonal stores must have an object before it is durable without the bucket.
	copies = 2
	// MaxStores is the longest list. With more, recovery would still need all but one, so they would only add risk.
	MaxStores = 3

	// requestTimeout bounds one request to a zonal store. Nobody waits that long for a PUT, which is hedged much sooner.
	requestTimeout = 2 * time.Second
	// readTries is how often a copy is read before it counts as corrupt, because bytes may flip on the way.
	readTries = 8
	// maxObjectBytes is the size of the largest WAL object. A larger object at a WAL's key is corrupt.
	maxObjectBytes = 16 << 20
)

// ID is the random id in a store's marker. A store that was emptied has lost its marker, and so its ID (rule 109).
type ID [16]byte

// Store is one entry of a WAL's list of zonal stores, as this node reaches it.
type Store struct {
	ID    ID // as the list has it
	Name  string
	Local bool // it is in this node's zone

	// Objects makes one attempt for each call. It is nil, like the fields below, if this node does not have the store.
	Objects objectstore.Store
	// Identify reads the store's marker now. It returns the zero ID if there is none.
	Identify func(*host.Scope) (ID, error)
	Health   *Health
}

// Intact reports whether the store responds, and is still the one that the list names.
func (s *Store) Intact(sc *host.Scope, h host.Host) bool {
	intact, _ := s.Probe(sc, h) // false after an error
	return intact
}

// Probe reports whether this node has the store, and it is still the one that the list names. An error means that the
// store has not told. Probe makes several attempts, because an operator may give up records on its word.
func (s *Store) Probe(sc *host.Scope, h host.Host) (intact bool, err error) {
	const attempts, pause = 5, 200 * time.Millisecond
	for attempt := 0; s.Objects != nil && attempt < attempts; attempt++ {
		var id ID
		id, err = s.readID(sc, h)
		if err == nil {
			return id == s.ID && id != ID{}, nil
		}
		if h.Sleep(sc, pause) != nil {
			break
		}
	}
	return false, err
}

// readID is Identify with a timeout.
func (s *Store) readID(sc *host.Scope, h host.Host) (id ID, err error) {
	err = within(sc, h, requestTimeout, func(sc *host.Scope) error {
		id, err = s.Identify(sc)
		return err
	})
	return id, err
}

// List is the stores with which a WAL is recovered. Recovery explains the fields.
type List struct {
	Stores  []*Store
	Abandon bool
}

// Content is what the bytes at a WAL's key are.
type Content uint8

// The kinds of content.
const (
	Corrupt   Content = iota
	Whole             // the WAL's object with this sequence number, with every checksum right
	Tombstone         // the object without records that ends a WAL
)

// Format is what this package needs to know about the objects of one WAL.
type Format interface {
	// Prefix returns what the keys of the WAL begin with.
	Prefix() string
	// Key returns the key of a sequence number.
	Key(sequence uint64) string
	// Sequence is the inverse of Key. It returns false for any other key.
	Sequence(key string) (uint64, bool)
	// Classify verifies the bytes that were found at the key of a sequence number.
	Classify(sequence uint64, object []byte) Content
}

// PutFunc puts an object in the bucket if its key is absent. It repeats the request until it has an outcome.
type PutFunc func(sc *host.Scope, sequence uint64, object []byte) error

// within calls do with a scope that ends after limit. Without a scope there can be no deadline.
func within(sc *host.Scope, h host.Host, limit time.Duration, do func(*host.Scope) error) error {
	if sc == nil {
		return do(nil)
	}
	child, cancel := sc.Child(h.Now().Add(limit))
	defer cancel()
	return do(child)
}

// readWhole makes one attempt to read the object at key. It returns no bytes for one that is too large for a WAL.
func readWhole(sc *host.Scope, store objectstore.Store, key string) ([]byte, error) {
	info, err := store.Head(sc, key)
	if err != nil || info.Size <= 0 || info.Size > maxObjectBytes {
		return nil, err
	}
	object := make([]byte, info.Size)
	return object, store.GetRange(sc, key, 0, object)
}

// copyOf says where copies of one object may be.
type copyOf struct {
	key    string
	size   int
	stores []*Store
	valid  func(object []byte) bool
}

// read returns the first valid copy, or nil. It asks each store once, healthy ones first, and waits up to limit for
// each. silent reports that some store gave no definite response, so that the object may still exist.
func (c copyOf) read(sc *host.Scope, h host.Host, limit time.Duration) (object []byte, silent bool) {
	for _, store := range byPreference(c.stores, h.Now()) {
		object = make([]byte, c.size)
		err := within(sc, h, limit, func(sc *host.Scope) error { return store.Objects.GetRange(sc, c.key, 0, object) })
		if err == nil && c.valid(object) {
			return object, false
		}
		if err != nil && !errors.Is(err, objectstore.ErrNotFound) && !errors.Is(err, objectstore.ErrRange) {
			silent = true
		}
	}
	return nil, silent
}
