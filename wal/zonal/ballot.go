package zonal

import "github.com/weirmq/weir/internal/invariant"

// response is what a recoverer has learned from one store about one key.
type response uint8

const (
	silent     response = iota // nothing yet; "not found" is no response, because a PUT may be on its way
	hasObject                  // the store has the whole object
	hasVoted                   // the store has a tombstone, and afterwards still had the marker that the list names
	hasCorrupt                 // the key holds bytes that are neither the object nor a tombstone
	wasEmptied                 // the store's marker is gone or different, so it may have forgotten the object
)

// verdict is what the recoverer does next about the key.
type verdict uint8

const (
	keepWaiting verdict = iota
	copyObject          // put the object in the bucket
	copyCorrupt         // put the corrupt bytes in the bucket, so that every recoverer reports them as damage
	neverStored         // the object was not acknowledged through the zonal stores, and no longer can be
)

// ballot collects the responses of a WAL's zonal stores about one key that the bucket lacks (rules 108 and 109). It
// does no I/O, and belongs to the recovering task.
//
// An acknowledged object is in two stores, and a store with a tombstone has never had the object and never will. So
// tombstones in all stores but one prove that the object was not acknowledged. Nothing else is proof.
type ballot struct {
	responses []response // by store
}

func newBallot(stores int) *ballot { return &ballot{responses: make([]response, stores)} }

func (b *ballot) record(store int, r response) {
	invariant.Check(b.responses[store] == silent, invariant.Contract, "zonal store %d responds twice", store)
	b.responses[store] = r
}

func (b *ballot) count(want response) (stores int) {
	for _, r := range b.responses {
		if r == want {
			stores++
		}
	}
	return stores
}

// proven reports whether the tombstones leave fewer stores than an acknowledged object needs.
func (b *ballot) proven() bool { return len(b.responses)-b.count(hasVoted) < copies }

// decide returns the verdict on the responses so far. With hearAll, it gives an object up only when every store has
// responded: the last one may have a copy that the others have lost.
func (b *ballot) decide(hearAll bool) verdict {
	allHeard := b.count(silent) == 0
	switch {
	case b.count(hasObject) > 0:
		return copyObject
	case b.proven() && (allHeard || !hearAll):
		return neverStored
	case allHeard && b.count(hasCorrupt) > 0:
		return copyCorrupt
	}
	return keepWaiting
}
