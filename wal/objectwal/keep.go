package objectwal

import (
	"errors"
	"maps"
	"slices"

	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/probe"
	"github.com/weirmq/weir/wal"
)

// keep caches whole objects that were read back, within Config.Keep. An upload takes its entries stream by stream, so
// it visits each object many times, and a request for each entry would take far too long. Log.mu guards it.
type keep struct {
	objects map[uint64]*keptObject // by sequence
	free    int64
}

// keptObject is an object in the cache, loaded or still loading. Its readers share one load.
type keptObject struct {
	size    int64
	body    []byte // verified and constant once loading is false; nil if the load failed
	loading bool
	loaded  host.Cond // broadcast when loading ends
	cancel  func()    // ends a load in the background; nil if there is none
}

// ReadAhead tells the log which objects are read next, by their positions in ascending order. It caches as many of the
// first ones as Config.Keep allows and returns those. It drops every other object from the cache. The objects load
// concurrently, in tasks within sc; ReadAt waits for an object that is still loading.
func (l *Log) ReadAhead(sc *host.Scope, objects []wal.Position) (cached []wal.Position) {
	l.mu.Lock()
	defer l.mu.Unlock()
	room := l.cfg.Keep
	for _, pos := range objects {
		size := l.cacheSize(sequenceOf(pos))
		if size > room {
			probe.Hit(probe.ObjectWALCacheFull)
			break
		}
		if size > 0 {
			room -= size
			cached = append(cached, pos)
		}
	}
	l.dropKeptIf(func(sequence uint64) bool {
		_, wanted := slices.BinarySearch(cached, Position(sequence))
		return !wanted
	})
	for _, pos := range cached {
		sequence := sequenceOf(pos)
		if k := l.reserve(sequence); k != nil {
			l.loadInBackground(sc, sequence, k)
		}
	}
	return cached
}

// cacheSize returns the memory that an object takes in the cache, or 0 if it cannot be read whole. Called with l.mu
// held.
func (l *Log) cacheSize(sequence uint64) int64 {
	if l.closing || sequence < l.trim || sequence >= l.durable {
		return 0
	}
	o := &l.objects[sequence-l.trim]
	if o.sums == nil || o.spoilt {
		return 0
	}
	return int64(o.length)
}

// reserve adds an object to the cache, for the caller to load. It returns nil if the object is there already or does
// not fit. Called with l.mu held.
func (l *Log) reserve(sequence uint64) *keptObject {
	size := l.cacheSize(sequence)
	if l.kept.objects[sequence] != nil || size == 0 || size > l.kept.free {
		return nil
	}
	k := &keptObject{size: size, loading: true}
	k.loaded.Init(l.h, &l.mu)
	l.kept.objects[sequence] = k
	l.kept.free -= size
	l.charge(size)
	return k
}

// charge reports memory that reading back takes or, if negative, returns.
func (l *Log) charge(bytes int64) {
	if l.cfg.ReadMemory != nil {
		l.cfg.ReadMemory.Add(bytes)
	}
}

// loadInBackground starts the load of a reserved object. Called with l.mu held.
func (l *Log) loadInBackground(sc *host.Scope, sequence uint64, k *keptObject) {
	probe.Hit(probe.ObjectWALReadAhead)
	sc, cancel := sc.Child(0)
	k.cancel = cancel
	l.h.Go(sc, "objectwal.load", func(sc *host.Scope) {
		defer cancel()
		l.load(sc, sequence, k)
	})
}

// load reads a reserved object. If that fails, it takes the object out of the cache again.
func (l *Log) load(sc *host.Scope, sequence uint64, k *keptObject) {
	o, err := l.object(sequence)
	if err == nil {
		k.body = make([]byte, o.place)
		err = l.readRange(sc, sequence, headerSize, k.body[headerSize:])
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if err != nil {
		l.forgetLoad(sequence, k, errors.Is(err, wal.ErrDamage))
	}
	k.loading = false
	k.loaded.Broadcast()
}

// forgetLoad undoes reserve. A damaged object is never loaded whole again: each try would wait for the same bad block.
// Called with l.mu held.
func (l *Log) forgetLoad(sequence uint64, k *keptObject, damaged bool) {
	k.body = nil
	if l.kept.objects[sequence] == k {
		l.drop(sequence)
	}
	if damaged && sequence >= l.trim {
		l.objects[sequence-l.trim].spoilt = true
	}
}

// keepObject caches an object that the scan has verified, if there is room.
func (l *Log) keepObject(sequence uint64, body []byte) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if k := l.reserve(sequence); k != nil {
		k.body = body
		k.loading = false
	}
}

// dropKept drops the objects below a sequence from the cache. Called with l.mu held.
func (l *Log) dropKept(below uint64) {
	l.dropKeptIf(func(sequence uint64) bool { return sequence < below })
}

func (l *Log) dropKeptIf(unwanted func(sequence uint64) bool) {
	for _, sequence := range slices.Sorted(maps.Keys(l.kept.objects)) {
		if unwanted(sequence) {
			l.drop(sequence)
		}
	}
}

func (l *Log) drop(sequence uint64) {
	k := l.kept.objects[sequence]
	delete(l.kept.objects, sequence)
	l.kept.free += k.size
	l.charge(-k.size)
	if k.cancel != nil {
		k.cancel()
	}
}

// recall returns the bytes of an object from the cache, and loads it first if there is room. It returns nil if there
// is none, or if the object cannot be read whole.
func (l *Log) recall(sc *host.Scope, sequence uint64) []byte {
	l.mu.Lock()
	reserved := l.reserve(sequence)
	k := l.kept.objects[sequence]
	l.mu.Unlock()
	if k == nil {
		return nil
	}
	if reserved != nil {
		l.load(sc, sequence, k)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	for k.loading {
		if err := k.loaded.Wait(sc, 0); err != nil {
			return nil
		}
	}
	return k.body
}
