package readcache

import (
	"container/list"
	"math"
	"sync/atomic"

	"github.com/weirmq/weir/internal/host"
)

// Unlimited is the pin limit of a caller that accounts for the entry's memory itself.
const Unlimited = math.MaxInt64

// Cache maps keys to values that are loaded once, however many tasks want them at the same time. The first caller of
// Pin for a key starts the load, and later callers get the same entry and wait for it.
//
// A pinned entry is never evicted, so a reader's value cannot be reused under it. A load holds a pin of its own, so its
// entry survives even if every reader gives up. Any task may call any method.
type Cache[K comparable, V any] struct {
	// Dropped, if set before use, is given each loaded value that leaves the cache. It runs under the cache's lock.
	Dropped func(V)
	// Unpinned, if set before use, may replace a value that stays cached without a pin. It runs under the lock too.
	Unpinned func(V) V

	h     host.Host
	limit int64

	mu                   host.Mutex // guards the fields below and the entries
	entries              map[K]*Entry[K, V]
	pinned               int64
	probation, protected segment
	pins                 host.Loans
}

// segment is an LRU list of unpinned entries, newest first.
type segment struct {
	order list.List
	bytes int64
}

// Entry is a value or a load in flight.
type Entry[K comparable, V any] struct {
	cache *Cache[K, V]
	key   K

	done  atomic.Bool // value and err are final
	value V
	err   error

	size       int64
	pins, uses int           // uses counts the readers that consumed the value; two make the entry protected
	element    *list.Element // nil while pinned
	waiters    []*Signal
}

// Key returns the key that the entry was pinned under.
func (e *Entry[K, V]) Key() K { return e.key }

// New returns a cache of limit bytes.
func New[K comparable, V any](h host.Host, limit int64) *Cache[K, V] {
	c := &Cache[K, V]{h: h, limit: limit, entries: map[K]*Entry[K, V]{}}
	c.mu.Init(h)
	c.pins.Init(h, "pins of a read cache", host.LongTerm)
	return c
}

// Limit returns the capacity in bytes.
func (c *Cache[K, V]) Limit() int64 { return c.limit }

// Bytes returns the size of all entries and of the pinned ones.
func (c *Cache[K, V]) Bytes() (total, pinned int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.pinned + c.probation.bytes + c.protected.bytes, c.pinned
}

// Pin returns the entry for key, which the caller must Release, or nil if more than pinLimit bytes would be pinned. If
// load is true, the entry is new and reserves size bytes, and the caller must arrange for Complete to be called.
func (c *Cache[K, V]) Pin(key K, size, pinLimit int64) (e *Entry[K, V], load bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	e = c.entries[key]
	if e != nil && e.pins > 0 {
		e.pin()
		return e, false
	}
	if e != nil {
		size = e.size
	}
	if c.pinned+size > pinLimit {
		return nil, false
	}
	c.pinned += size
	if e != nil {
		e.unlist()
		e.pin()
		return e, false
	}
	e = &Entry[K, V]{cache: c, key: key, size: size}
	e.pin() // for the caller
	e.pin() // for the load
	c.entries[key] = e
	c.evict()
	return e, true
}

func (c *Cache[K, V]) evict() {
	for c.pinned+c.probation.bytes+c.protected.bytes > c.limit {
		oldest := c.probation.order.Back()
		if c.protected.bytes > c.probation.bytes {
			oldest = c.protected.order.Back()
		}
		if oldest == nil {
			return
		}
		e := oldest.Value.(*Entry[K, V])
		e.unlist()
		c.drop(e)
	}
}

func (c *Cache[K, V]) drop(e *Entry[K, V]) {
	delete(c.entries, e.key)
	if c.Dropped != nil {
		c.Dropped(e.value)
	}
}

func (e *Entry[K, V]) segment() *segment {
	if e.uses >= 2 {
		return &e.cache.protected
	}
	return &e.cache.probation
}

func (e *Entry[K, V]) unlist() {
	s := e.segment()
	s.order.Remove(e.element)
	s.bytes -= e.size
	e.element = nil
}

// Complete ends the load and drops the load's pin. It corrects the entry's size and wakes its waiters.
func (e *Entry[K, V]) Complete(value V, size int64, err error) {
	c := e.cache
	c.mu.Lock()
	defer c.mu.Unlock()
	c.pinned += size - e.size
	e.value, e.size, e.err = value, size, err
	e.done.Store(true)
	if err != nil {
		delete(c.entries, e.key)
	}
	for _, s := range e.waiters {
		s.Notify()
	}
	e.waiters = nil
	e.unpin()
}

// Release drops the caller's pin. consumed says that the caller read the value to its end.
func (e *Entry[K, V]) Release(consumed bool) {
	e.cache.mu.Lock()
	defer e.cache.mu.Unlock()
	if consumed {
		e.uses++
	}
	e.unpin()
}

func (e *Entry[K, V]) pin() {
	e.pins++
	e.cache.pins.Borrow(1)
}

func (e *Entry[K, V]) unpin() {
	c := e.cache
	defer c.evict()
	e.pins--
	c.pins.Return(1)
	if e.pins > 0 {
		return
	}
	c.pinned -= e.size
	switch {
	case e.err != nil: // Complete removed it
	case e.size > c.limit || host.Buggify(c.h, "stream.cache.skip"):
		c.drop(e)
	default:
		if c.Unpinned != nil {
			e.value = c.Unpinned(e.value)
		}
		s := e.segment()
		e.element = s.order.PushFront(e)
		s.bytes += e.size
	}
}

// Done reports whether the load has ended.
func (e *Entry[K, V]) Done() bool { return e.done.Load() }

// Result returns the outcome of a load that is Done. Value and error are shared and must not be modified.
func (e *Entry[K, V]) Result() (V, error) { return e.value, e.err }

// Subscribe has s notified when the load ends. It does nothing if the entry is Done.
func (e *Entry[K, V]) Subscribe(s *Signal) {
	e.cache.mu.Lock()
	defer e.cache.mu.Unlock()
	if !e.Done() {
		e.waiters = append(e.waiters, s)
	}
}

// Wait returns nil when the entry is Done, or the scope's error. The load goes on either way.
func (e *Entry[K, V]) Wait(sc *host.Scope) error {
	if e.Done() {
		return nil
	}
	s := NewSignal(e.cache.h)
	e.Subscribe(s)
	if e.Done() {
		return nil
	}
	return s.Wait(sc, 0)
}

// Forget drops the value of a key, unless it is pinned.
func (c *Cache[K, V]) Forget(key K) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if e := c.entries[key]; e != nil && e.pins == 0 {
		e.unlist()
		c.drop(e)
	}
}
