package zonal

import (
	"hash/crc32"
	"maps"
	"slices"
	"time"

	"github.com/weirmq/weir/internal/backoff"
	"github.com/weirmq/weir/internal/fanout"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/probe"
	"github.com/weirmq/weir/objectstore"
)

const (
	// copiesAtOnce is how many objects an evacuation copies to the bucket at a time.
	copiesAtOnce = 16
	// The pauses before a read or a vote is repeated.
	retryMin = 20 * time.Millisecond
	retryMax = time.Second
)

// Writer writes the objects of one WAL to its zonal stores, reads them back and deletes them. It starts suspended,
// which leaves every object to the bucket.
//
// It remembers where each object went until the metadata's trim has passed it. Its invariant is that every durable
// object without such a record is in the bucket. So once it is suspended and no record depends on zonal stores, the
// WAL's list can change without hiding an acknowledged object from recovery (rule 110).
//
// The WAL calls Plan, Put, Read and Sweep. The task that owns the list calls Use, Suspend and Evacuate. Any task may
// call any of them. mu is a leaf, apart from the stores' Health, and is never held during a request.
type Writer struct {
	h      host.Host
	limits func() Limits

	// Set once by Attach.
	format   Format
	toBucket PutFunc

	mu      host.Mutex
	stores  []*Store // nil while it is suspended
	term    uint64   // rises with each Suspend; a Plan of an earlier term needs the bucket
	records map[uint64]*record
	putTime time.Duration // moving average of the zonal PUTs that succeeded; 0 before the first
	stats   Stats
}

// record says where an object was sent.
type record struct {
	size     int
	crc      uint32
	stores   []*Store // any of them may have a copy
	inBucket bool
}

// Stats count what a Writer has done.
type Stats struct {
	Stores    int    // in use now
	Commits   uint64 // objects that became durable in zonal stores
	Bytes     uint64 // of those objects, each counted once
	Hedges    uint64 // further PUTs that were sent because the first two had not both responded in time
	Fallbacks uint64 // objects that were planned for zonal stores, and became durable in the bucket
	Copied    uint64 // objects that were copied to the bucket later
}

// NewWriter returns a suspended Writer. limits is called for every object, and must not block.
func NewWriter(h host.Host, limits func() Limits) *Writer {
	w := &Writer{h: h, limits: limits, records: map[uint64]*record{}}
	w.mu.Init(h)
	return w
}

// Attach ties the Writer to its WAL. toBucket returns nil only if the bucket has exactly the given bytes.
func (w *Writer) Attach(format Format, toBucket PutFunc) {
	w.format = format
	w.toBucket = toBucket
}

// Use lets new objects go to the given stores, which must be the WAL's list in the metadata.
func (w *Writer) Use(stores []*Store) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.stores = stores
}

// Suspend sends new objects to the bucket, and also those whose PUTs are in flight.
func (w *Writer) Suspend() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.stores = nil
	w.term++
}

// Stats returns a copy of the counters.
func (w *Writer) Stats() Stats {
	w.mu.Lock()
	defer w.mu.Unlock()
	stats := w.stats
	stats.Stores = len(w.stores)
	return stats
}

// Evacuated reports whether the Writer is suspended and the bucket has every object above the metadata's trim.
func (w *Writer) Evacuated() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.stores == nil && len(w.onlyZonal()) == 0
}

// onlyZonal returns the objects that the bucket may lack, in order. Called with w.mu held.
func (w *Writer) onlyZonal() []uint64 {
	inBucket := func(sequence uint64) bool { return w.records[sequence].inBucket }
	return slices.DeleteFunc(slices.Sorted(maps.Keys(w.records)), inBucket)
}

// Evacuate copies the objects that are only in zonal stores to the bucket. It skips those of which no copy is left, so
// the caller checks Evacuated. They stop mattering when their records have been uploaded from the broker's memory.
func (w *Writer) Evacuate(sc *host.Scope) error {
	w.mu.Lock()
	sequences := w.onlyZonal()
	w.mu.Unlock()
	return fanout.Each(sc, w.h, len(sequences), copiesAtOnce, func(sc *host.Scope, i int) error {
		return w.CopyToBucket(sc, sequences[i])
	})
}

// CopyToBucket puts an object in the bucket, if it is only in zonal stores and one of them still has it.
func (w *Writer) CopyToBucket(sc *host.Scope, sequence uint64) error {
	object, err := w.Read(sc, sequence)
	if object == nil {
		return err
	}
	if err := w.toBucket(sc, sequence, object); err != nil {
		return err
	}
	probe.Hit(probe.ZonalEvacuated)
	w.mu.Lock()
	defer w.mu.Unlock()
	w.stats.Copied++
	if r := w.records[sequence]; r != nil {
		r.inBucket = true
	}
	return nil
}

// Read returns the verified bytes of an object that is only in zonal stores. It waits for stores that do not respond.
// It returns no bytes and no error if the bucket is the place to look: the object is there, or was trimmed, or every
// zonal copy is missing or corrupt.
func (w *Writer) Read(sc *host.Scope, sequence uint64) ([]byte, error) {
	pause := backoff.Exponential{Min: retryMin, Max: retryMax}
	limit := requestTimeout
	for failures := 0; failures < readTries; {
		source, zonal := w.sourceOf(sequence)
		if !zonal {
			break
		}
		object, silent := source.read(sc, w.h, limit)
		switch {
		case object != nil:
			return object, nil
		case silent:
			limit = min(2*limit, 8*requestTimeout) // the link may be slow rather than the store dead
		default:
			failures++
		}
		if err := pause.Wait(sc, w.h); err != nil {
			return nil, err
		}
	}
	return nil, nil
}

func (w *Writer) sourceOf(sequence uint64) (_ copyOf, zonal bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	r := w.records[sequence]
	if r == nil || r.inBucket {
		return copyOf{}, false
	}
	valid := func(object []byte) bool { return checksum(object) == r.crc }
	return copyOf{key: w.format.Key(sequence), size: r.size, stores: r.stores, valid: valid}, true
}

func checksum(object []byte) uint32 { return crc32.Checksum(object, crc32.MakeTable(crc32.Castagnoli)) }

// Sweep deletes the zonal copies of the objects below a sequence number, which the metadata's trim must have reached
// (rule 111). It makes one attempt for each store that works. The collector finds what is left.
func (w *Writer) Sweep(sc *host.Scope, below uint64) {
	stores, keys := w.release(below)
	_ = fanout.Each(sc, w.h, len(stores), len(stores), func(sc *host.Scope, i int) error { // fails only with sc
		if stores[i].rank(w.h.Now()) == rankUnusable {
			return nil
		}
		return within(sc, w.h, requestTimeout, func(sc *host.Scope) error {
			_ = objectstore.DeleteAll(sc, w.h, stores[i].Objects, keys[stores[i]])
			return nil
		})
	})
}

// release forgets the objects below a sequence number, and returns the keys that each store may have of them.
func (w *Writer) release(below uint64) (stores []*Store, keys map[*Store][]string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	keys = map[*Store][]string{}
	for _, sequence := range slices.Sorted(maps.Keys(w.records)) {
		if sequence >= below {
			break
		}
		for _, store := range w.records[sequence].stores {
			if keys[store] == nil {
				stores = append(stores, store)
			}
			keys[store] = append(keys[store], w.format.Key(sequence))
		}
		delete(w.records, sequence)
	}
	return stores, keys
}
