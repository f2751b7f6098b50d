package zonal

import (
	"fmt"
	"maps"
	"slices"

	"github.com/weirmq/weir/internal/backoff"
	"github.com/weirmq/weir/internal/fanout"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/probe"
	"github.com/weirmq/weir/objectstore"
)

const (
	listPage = 1000 // the most keys that stores return for one request
	// gatherAtOnce is how many objects Gather copies at a time, if they fit in its memory.
	gatherAtOnce = 64
	// gatherTries is how often Gather sends a request that a store refuses.
	gatherTries = 6
)

// listing is the sizes of a WAL's objects in one store, by sequence number.
type listing struct {
	store  *Store
	sizes  map[uint64]int
	counts bool // it is whole, and afterwards the store still had its marker
}

// Gather copies the objects that the zonal stores list, from a sequence number on, to the bucket. It copies many at a
// time, within about the given bytes of memory, so that the walk need not resolve them one by one. Listings are only
// hints: whatever Gather misses, Resolve finds. It fails only if the bucket or the scope does.
func (r *Recovery) Gather(sc *host.Scope, from uint64, memory int64) error {
	sources, _ := r.list(sc, from)
	if len(sources) == 0 {
		return nil
	}
	inBucket, _ := r.listStore(sc, r.Bucket, from) // an earlier attempt may have copied them; without it, all are copied
	largest := 1
	var sequences []uint64
	for _, sequence := range slices.Sorted(maps.Keys(sources)) {
		if inBucket[sequence] == 0 {
			sequences = append(sequences, sequence)
			largest = max(largest, sources[sequence].size)
		}
	}
	atOnce := int(min(max(memory/int64(largest), 1), gatherAtOnce))
	return fanout.Each(sc, r.Host, len(sequences), atOnce, func(sc *host.Scope, i int) error {
		object := r.readCopy(sc, sources[sequences[i]])
		if object == nil {
			return nil
		}
		probe.Hit(probe.ZonalGathered)
		return r.ToBucket(sc, sequences[i], object)
	})
}

// insist repeats a request that is refused or slow, because what Gather misses costs several round trips for each
// object, one after the other. It gives up soon, because the store may be gone with its zone.
func insist[T any](sc *host.Scope, h host.Host, request func(*host.Scope) (T, error)) (result T, err error) {
	pause := backoff.Exponential{Min: retryMin, Max: retryMax}
	err = within(sc, h, backoff.Slow+requestTimeout, func(sc *host.Scope) error {
		for try := 1; ; try++ {
			result, err = backoff.RepeatIfSlow(sc, h, backoff.Slow, request)
			if err == nil || try == gatherTries || pause.Wait(sc, h) != nil {
				return err
			}
		}
	})
	return result, err
}

// readCopy returns a valid copy of an object, or nil. The attempts take the stores in turn, because one may have died
// since its listing.
func (r *Recovery) readCopy(sc *host.Scope, source copyOf) []byte {
	stores := byPreference(source.stores, r.Host.Now())
	attempts := 0
	object, _ := insist(sc, r.Host, func(sc *host.Scope) ([]byte, error) { // after an error, Resolve has to find it
		source.stores = []*Store{stores[attempts%len(stores)]}
		attempts++
		object, silent := source.read(sc, r.Host, requestTimeout)
		if silent || object == nil && attempts < len(stores) {
			return nil, ErrUndecided
		}
		return object, nil
	})
	return object
}

// Sequences returns the sequence numbers that the zonal stores list from one on, in order. A restore begins its walk at
// the first, so here the listings are more than hints: unless Abandon is set, it returns ErrUndecided if it cannot list
// all stores but one.
func (r *Recovery) Sequences(sc *host.Scope, from uint64) ([]uint64, error) {
	pause := backoff.Exponential{Min: retryMin, Max: retryMax}
	for giveUpAt := r.Host.Now().Add(undecidedAfter); ; {
		sources, complete := r.list(sc, from)
		late := r.Host.Now() >= giveUpAt
		switch {
		case complete, late && r.Abandon:
			return slices.Sorted(maps.Keys(sources)), nil
		case late:
			return nil, fmt.Errorf("list %s: %w", r.Format.Prefix(), ErrUndecided)
		}
		if err := pause.Wait(sc, r.Host); err != nil {
			return nil, err
		}
	}
}

// list asks all stores at once. Each acknowledged object is in two, so the result is complete when all stores but one
// have been listed, and it then hardly waits for the last. The listing of an emptied store does not count.
func (r *Recovery) list(sc *host.Scope, from uint64) (sources map[uint64]copyOf, complete bool) {
	sc, cancel := sc.Child(0)
	defer cancel()
	var listings host.Queue[listing]
	listings.Init(r.Host, len(r.Stores))
	for _, store := range r.Stores {
		if store.Objects == nil {
			listings.TryPush(listing{store: store})
			continue
		}
		r.Host.Go(sc, "zonal.list", func(sc *host.Scope) {
			sizes, _ := r.listStore(sc, store.Objects, from) // a failure leaves the store's objects to Resolve
			listings.TryPush(listing{store: store, sizes: sizes, counts: sizes != nil && r.hasMarker(sc, store)})
		})
	}
	sources = map[uint64]copyOf{}
	unlisted := len(r.Stores)
	for range r.Stores {
		var until host.Time // each listing has its own timeout
		if unlisted < copies {
			until = r.Host.Now().Add(lastStoreWait)
		}
		got, err := popUntil(sc, &listings, until)
		if err != nil {
			r.missedOne = true
			break
		}
		if got.counts {
			unlisted--
		}
		r.addSources(sources, got)
	}
	return sources, unlisted < copies
}

func (r *Recovery) hasMarker(sc *host.Scope, store *Store) bool {
	id, err := insist(sc, r.Host, store.Identify)
	return err == nil && id == store.ID
}

// addSources adds a store's objects to sources. Of copies that differ in size it keeps the larger, because the smaller
// one is a tombstone or is truncated.
func (r *Recovery) addSources(sources map[uint64]copyOf, got listing) {
	for _, sequence := range slices.Sorted(maps.Keys(got.sizes)) {
		source := sources[sequence]
		if size := got.sizes[sequence]; size > source.size {
			valid := func(object []byte) bool { return r.Format.Classify(sequence, object) == Whole }
			source = copyOf{key: r.Format.Key(sequence), size: size, valid: valid}
		}
		if got.sizes[sequence] == source.size {
			source.stores = append(source.stores, got.store)
		}
		sources[sequence] = source
	}
}

// listStore returns the sizes of the WAL's objects from a sequence number on, or nil after an error.
func (r *Recovery) listStore(sc *host.Scope, store objectstore.Store, from uint64) (map[uint64]int, error) {
	sizes := map[uint64]int{}
	after := ""
	if from > 0 {
		after = r.Format.Key(from - 1)
	}
	for keys := objectstore.NewListing(store, r.Format.Prefix(), after); !keys.Done(); {
		page, err := insist(sc, r.Host, func(sc *host.Scope) ([]objectstore.Info, error) {
			return keys.Next(sc, listPage)
		})
		if err != nil {
			return nil, err
		}
		for _, info := range page {
			if sequence, ours := r.Format.Sequence(info.Key); ours && info.Size > 0 && info.Size <= maxObjectBytes {
				sizes[sequence] = int(info.Size)
			}
		}
	}
	return sizes, nil
}
