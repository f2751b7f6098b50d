package stream

import (
	"fmt"

	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/probe"
)

// largeEntryBytes is the size above which an entry gets memory of its own, if it also exceeds the limit of its read. It
// is above what topics accept by default, so ordinary reads never wait for that memory.
const largeEntryBytes = 2 << 20

// largeReads bounds the memory of large entries. A read reserves memory for its limit, but returns its first entry
// whatever the size, so each of many readers could otherwise hold a hundred times its reservation.
//
// The readers of one entry share one load and its bytes. Loads get memory in the order in which they were first asked
// for, and one that exceeds all of the memory runs alone. A reader holds no other memory while it waits, and a Read has
// nothing beside a large entry, so waits cannot form a cycle. An engine has one largeReads for its WAL and one for
// objects, so that an outage of the store does not hold up reads from the WAL.
//
// Any task may use it.
type largeReads struct {
	e      *Engine
	memory host.Semaphore

	mu      host.Mutex // guards the fields below and those of the loads
	open    map[largeKey]*largeLoad
	waiting int // loads that have no memory yet
}

// largeKey names a block of an object, or an entry in the WAL.
type largeKey struct {
	block blockKey
	r     *rangeLog
	base  int64
}

// largeLoad is a large entry that is queued, loading or loaded. It has its memory until it has ended and its last
// reader has left.
type largeLoad struct {
	from *largeReads
	key  largeKey
	cost int64 // bytes of largeReads.memory, and of the memory for answers

	ended    host.Cond
	admitted bool // it has memory
	done     bool // entries and err are final
	entries  blockEntries
	err      error
	readers  int // the Reads and pieces that wait for it or hold it
	answers  int // the Reads that were kept for their clients
}

// loadFunc reads a large entry into memory that the garbage collector frees.
type loadFunc func(*host.Scope) (blockEntries, error)

func (l *largeReads) init(e *Engine) {
	l.e = e
	l.open = map[largeKey]*largeLoad{}
	l.memory.Init(e.h, l.limit())
	l.mu.Init(e.h)
}

// limit is also all the memory for answers, so that any large entry can be kept.
func (l *largeReads) limit() int64 { return l.e.cfg.ColdBytes / 2 }

func (l *largeReads) waitingLoads() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.waiting
}

// join returns the load of an entry, which the caller must leave.
func (l *largeReads) join(key largeKey, size int64, read loadFunc) *largeLoad {
	l.mu.Lock()
	defer l.mu.Unlock()
	// While others wait, a loaded entry takes no new readers. A stream of them could otherwise hold its memory for ever.
	if load := l.open[key]; load != nil && (!load.done || load.err == nil && l.waiting == 0) {
		probe.Hit(probe.StreamLargeShared)
		load.readers++
		return load
	}
	load := &largeLoad{from: l, key: key, cost: min(size, l.limit()), readers: 1}
	load.ended.Init(l.e.h, &l.mu)
	l.open[key] = load
	l.waiting++
	// The load has its own task, so that a reader that times out and asks again finds it in the same place of the queue.
	l.e.objects.loads.start(func(sc *host.Scope) { load.run(sc, read) })
	return load
}

func (ld *largeLoad) run(sc *host.Scope, read loadFunc) {
	err := ld.from.memory.Acquire(sc, ld.cost)
	if !ld.begin(err == nil) {
		return
	}
	var entries blockEntries
	if err == nil {
		entries, err = read(sc)
	}
	ld.from.mu.Lock()
	defer ld.from.mu.Unlock()
	ld.entries = entries
	ld.err = err
	ld.end()
}

// begin takes the load off the queue. It ends the load and returns false if all of its readers have left meanwhile.
func (ld *largeLoad) begin(admitted bool) bool {
	ld.from.mu.Lock()
	defer ld.from.mu.Unlock()
	ld.from.waiting--
	ld.admitted = admitted
	if ld.readers == 0 {
		ld.end()
	}
	return !ld.done
}

// end wakes the readers. The caller holds the mutex.
func (ld *largeLoad) end() {
	ld.done = true
	ld.ended.Broadcast()
	ld.freeIfUnused()
}

// freeIfUnused gives the memory back if nothing needs it any more. The caller holds the mutex.
func (ld *largeLoad) freeIfUnused() {
	if !ld.done || ld.readers > 0 {
		return
	}
	if ld.from.open[ld.key] == ld {
		delete(ld.from.open, ld.key)
	}
	if ld.admitted {
		ld.from.memory.Release(ld.cost)
	}
}

// wait returns nil once the load has ended, or the scope's error.
func (ld *largeLoad) wait(sc *host.Scope) error {
	ld.from.mu.Lock()
	defer ld.from.mu.Unlock()
	for !ld.done {
		if err := ld.ended.Wait(sc, 0); err != nil {
			return err
		}
	}
	return nil
}

// share adds a reader. The caller must be one.
func (ld *largeLoad) share() *largeLoad {
	ld.from.mu.Lock()
	defer ld.from.mu.Unlock()
	ld.readers++
	return ld
}

func (ld *largeLoad) leave() {
	ld.from.mu.Lock()
	defer ld.from.mu.Unlock()
	ld.readers--
	ld.freeIfUnused()
}

// keep turns a reader into an answer, and reports whether there was room. All answers with the entry are charged once.
func (ld *largeLoad) keep() bool {
	ld.from.mu.Lock()
	defer ld.from.mu.Unlock()
	if ld.answers == 0 && !ld.from.e.answers.TryAcquire(ld.cost) {
		return false
	}
	ld.answers++
	ld.readers--
	ld.freeIfUnused()
	return true
}

// sent undoes keep, for an answer that its client has taken.
func (ld *largeLoad) sent() {
	ld.from.mu.Lock()
	defer ld.from.mu.Unlock()
	ld.answers--
	if ld.answers == 0 {
		ld.from.e.answers.Release(ld.cost)
	}
}

// waitsForLarge reports whether the read takes its turn at a large entry. Uploads and other brokers must not wait for
// this broker's consumers, and a strict read never waits. Compaction reads one entry at a time, and holds it while it
// writes to the store.
func (c *cursor) waitsForLarge() bool { return !c.free && !c.alone && !c.strict && !c.stored }

// isLarge reports whether an entry or a block of a size needs memory of its own, if the read has so many bytes left.
func (c *cursor) isLarge(size, left int64) bool {
	return size > max(largeEntryBytes, left) && c.waitsForLarge()
}

// beginsLarge returns the size to charge if the read's next entry or block is its first and is large, and otherwise 0.
func (c *cursor) beginsLarge(e *Engine, size int64) int64 {
	switch {
	case len(c.rd.Chunks) > 0:
		return 0
	case c.isLarge(size, int64(c.left)):
		return size
	case c.waitsForLarge() && host.Buggify(e.h, "stream.read.large"):
		return e.cfg.ColdBytes
	}
	return 0
}

// addLarge makes a large entry the whole result of the read, and returns the number of entries that it has added. It
// adds none from offset below on.
func (c *cursor) addLarge(
	sc *host.Scope, from *largeReads, key largeKey, size, below int64, read loadFunc,
) (int, error) {
	// With its reservation, a queue of large readers would keep ordinary reads waiting.
	c.rd.share.Release(c.rd.cold)
	c.rd.cold = 0
	load := from.join(key, size, read)
	defer load.leave()
	if err := load.wait(sc); err != nil {
		return 0, fmt.Errorf("stream: wait for the large entry at offset %d of stream %d: %w", c.pos, c.id, err)
	}
	if load.err != nil {
		return 0, load.err
	}
	n, _ := c.addBlockBelow(load.entries, below)
	if n > 0 {
		c.rd.large = load.share()
	}
	return n, nil
}

// addLargeBlock is addLarge for a block of the object at loc.
func (e *Engine) addLargeBlock(sc *host.Scope, c *cursor, loc Location, b block, size int64) (int, error) {
	key := largeKey{block: blockKey{loc.Key, b.position}}
	return c.addLarge(sc, &e.largeBlocks, key, size, loc.End, func(sc *host.Scope) (blockEntries, error) {
		return e.objects.awaitBlock(sc, loc, b, nil)
	})
}

// addLargeEntry is addLarge for an entry in the WAL.
func (e *Engine) addLargeEntry(sc *host.Scope, c *cursor, r *rangeLog, en entry, size int64) error {
	key := largeKey{r: r, base: en.base}
	_, err := c.addLarge(sc, &e.largeEntries, key, size, en.end(), func(sc *host.Scope) (blockEntries, error) {
		p := make([]byte, entryHeaderSize+int(en.at.Len))
		entryHeader{base: en.base, count: en.count, length: en.at.Len}.put(p)
		return blockEntries{bytes: p}, e.readEntry(sc, r, &en, p[entryHeaderSize:])
	})
	return err
}
