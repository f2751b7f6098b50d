package sim

import (
	"math/rand/v2"
	"slices"

	"github.com/weirmq/weir/fault"
	"github.com/weirmq/weir/internal/host"
)

// storeState is the object store of a world. It outlives all machines and loses nothing it acknowledged.
type storeState struct {
	objects map[string]*object
	keys    []string // of all objects that are or were there, sorted
	target  target
	graves  []*object // deleted a moment ago, in order: their bytes are kept for ghosts

	storm     host.Time  // until when it lasts
	stormStep fault.Step // what began it; the zero step, which strikes every key, if several did
	stormRand *rand.Rand
	outage    host.Time
	counts    StoreCounts
}

// object is what is at a key, and what was there just before, for stale listings.
type object struct {
	bytes   []byte
	ghost   []byte // what it held until it was deleted, for a moment
	there   bool
	size    int64     // bytes; of the last content if it was deleted
	changed host.Time // when it came or went

	erasures int  // calls of EraseObject
	altered  bool // it holds other bytes than its put has sent

	sums map[extent]uint64 // checksums of what was read of bytes
}

// extent is a part of an object.
type extent struct{ from, n int64 }

// sum is the checksum of what a get took of the object from an offset on. Most is read again and again.
func (o *object) sum(from int64, got []byte) uint64 {
	if len(got) == 0 || !o.there || &got[0] != &o.bytes[from] {
		return checksum(got) // not its bytes as they are
	}
	part := extent{from, int64(len(got))}
	sum, known := o.sums[part]
	if !known {
		if sum = checksum(got); o.sums == nil {
			o.sums = map[extent]uint64{}
		}
		o.sums[part] = sum
	}
	return sum
}

// fill gives the object its bytes.
func (o *object) fill(bytes []byte) { o.bytes, o.sums = bytes, nil }

// StoreCounts is how often each kind of call took effect, by whomever.
type StoreCounts struct {
	Puts, Conflicts, Gets, Heads, Lists, Deletes uint64
	BytesPut, BytesGot                           uint64

	Parts, OrphanParts, OrphanBytes uint64 // of puts in parts; orphans belong to no object and nobody lists them
}

func (s *storeState) init(seed uint64) {
	s.objects = map[string]*object{}
	s.target.init(StoreNode)
	s.stormRand = newRand(seed, "storm")
}

// put creates or replaces an object and shows it to the observer.
func (w *World) put(key string, bytes []byte) {
	s := &w.store
	o := s.objects[key]
	if o == nil {
		o = &object{}
		s.objects[key] = o
		i, _ := slices.BinarySearch(s.keys, key)
		s.keys = slices.Insert(s.keys, i, key)
	}
	if !o.there {
		o.changed = w.now
	}
	o.fill(bytes)
	o.there, o.size = true, int64(len(bytes))
	o.altered = false
	s.counts.Puts++
	s.counts.BytesPut += uint64(len(bytes))
	w.note(KindStore, hashString(key), uint64(OpStorePut), checksum(bytes))
	if w.cfg.OnPut != nil {
		w.cfg.OnPut(key, bytes)
	}
}

func (w *World) remove(key string) {
	w.store.counts.Deletes++
	w.note(KindStore, hashString(key), uint64(OpStoreDelete), 0)
	o := w.store.objects[key]
	if o == nil || !o.there {
		return
	}
	if w.cfg.Store.ForgetDeleted {
		w.store.forget(key)
	} else {
		w.bury(o)
	}
	o.fill(nil)
	o.there, o.changed = false, w.now
	if w.cfg.OnDelete != nil {
		w.cfg.OnDelete(key)
	}
}

func (s *storeState) forget(key string) {
	delete(s.objects, key)
	i, _ := slices.BinarySearch(s.keys, key)
	s.keys = slices.Delete(s.keys, i, i+1)
}

// bury keeps the bytes of an object that is being deleted, for as long as ghosts of it may be seen.
func (w *World) bury(o *object) {
	s := &w.store
	for len(s.graves) > 0 && s.graves[0].changed+host.Time(w.cfg.Store.StaleMax) < w.now {
		s.graves[0].ghost = nil
		s.graves = s.graves[1:]
	}
	o.ghost = o.bytes
	s.graves = append(s.graves, o)
}

// object returns what is at key, nil if nothing is.
func (w *World) object(key string) *object {
	if o := w.store.objects[key]; o != nil && o.there {
		return o
	}
	return nil
}

// Object returns the bytes at key, and false if there is no object. They must not be changed.
func (w *World) Object(key string) ([]byte, bool) {
	if o := w.object(key); o != nil {
		return o.bytes, true
	}
	return nil, false
}

// IsAltered reports whether the object at key is one that fault.StoreAltered has struck.
func IsAltered(w *World, key string) bool {
	o := w.object(key)
	return o != nil && o.altered
}

// Objects returns all keys in order.
func (w *World) Objects() []string {
	var list []string
	for _, key := range w.store.keys {
		if w.store.objects[key].there {
			list = append(list, key)
		}
	}
	return list
}

// PutObject places an object from outside the world, without time or faults.
func (w *World) PutObject(key string, bytes []byte) { w.put(key, slices.Clone(bytes)) }

// DeleteObject removes an object from outside the world.
func (w *World) DeleteObject(key string) { w.remove(key) }

// EraseObject is a permanent World.DeleteObject: no stale read returns the object, and no delayed request that was
// sent earlier recreates it.
func EraseObject(w *World, key string) {
	w.remove(key)
	if o := w.store.objects[key]; o != nil {
		o.ghost = nil
		o.erasures++
	}
}

func (s *storeState) erasures(key string) int {
	if o := s.objects[key]; o != nil {
		return o.erasures
	}
	return 0
}

// FlipObject inverts the bits of mask in the byte at off of an object and reports whether there is such
// a byte.
func (w *World) FlipObject(key string, off int, mask byte) bool {
	o := w.object(key)
	if o == nil || off < 0 || off >= len(o.bytes) {
		return false
	}
	o.fill(slices.Clone(o.bytes))
	o.bytes[off] ^= mask
	w.note(KindFault, hashString(key), uint64(off), uint64(mask))
	return true
}

// blow begins a storm. Where one goes on already both of them strike every key.
func (s *storeState) blow(step fault.Step, now, until host.Time) {
	if now < s.storm {
		step = fault.Step{}
	}
	s.storm, s.stormStep = max(s.storm, until), step
}

// StoreCounts returns how often each kind of call took effect so far.
func (w *World) StoreCounts() StoreCounts { return w.store.counts }

// Storm makes nine of ten store calls fail with ErrUnavailable until d of world time has passed.
func (w *World) Storm(d host.Time) {
	w.store.blow(fault.Step{}, w.now, w.now+d)
	w.note(KindStore, hashString(StoreNode), uint64(d), 0)
}
