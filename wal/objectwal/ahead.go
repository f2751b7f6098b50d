package objectwal

import (
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/probe"
)

const (
	// scanBytesMax bounds the memory for objects that are read ahead of the walk. It covers the round trip of a store
	// that sends a gigabyte per second.
	scanBytesMax = 64 << 20
	// listPage is the most keys that stores return for one request.
	listPage = 1000
)

// fetched is an object that was read ahead. Only its header is verified.
type fetched struct {
	h     header
	bytes []byte
}

// prefetch is one read ahead of the walk.
type prefetch struct {
	result host.Future[*fetched] // nil leaves the object to the walk
	memory int64                 // taken from prefetcher.memory; set before result completes
}

// prefetcher reads objects ahead of a walk, concurrently, so that the walk does not take a round trip for each.
//
// It begins with a listing, which saves a request for each object's size and shows how far to read. The listing is
// only a hint: whatever the prefetcher does not deliver, the walk asks for itself, so only the walk finds a gap (rule
// 20). It belongs to the walk's task.
type prefetcher struct {
	c      *client
	l      *Log
	tasks  *host.Group
	window int // the most objects at a time

	sizes     map[uint64]int64 // of the listed objects
	listedEnd uint64           // the sequence after the last of them

	memory    host.Semaphore
	memoryMax int64
	queue     []*prefetch // of the sequences that end before next
	next      uint64
	missed    bool // the last read found nothing, past the listing
}

// newPrefetcher lists the objects from a sequence on, and takes its memory from the log's cache until close.
func newPrefetcher(sc *host.Scope, c *client, l *Log, from uint64, window int) *prefetcher {
	p := &prefetcher{c: c, l: l, tasks: host.NewGroup(c.h, sc), window: window, listedEnd: from, next: from}
	if sc == nil { // tasks could have no deadline
		p.window = 0
	}
	listedBytes := p.list(sc)
	p.memoryMax = scanMemory(l.cfg.Keep, listedBytes)
	p.memory.Init(c.h, p.memoryMax)
	l.kept.free -= p.memoryMax
	return p
}

// scanMemory returns how much of the cache's memory is for reading ahead. Partitions are offline during the scan, so
// its speed comes first, unless the whole log fits in the cache and need not be read a second time.
func scanMemory(keep, logBytes int64) int64 {
	switch most := keep / 4 * 3; {
	case most <= 0:
		return scanBytesMax
	case logBytes <= most:
		return min(most, keep-logBytes, scanBytesMax)
	default:
		return min(most, scanBytesMax)
	}
}

// list fills p.sizes and returns their sum. It does not retry, because the scan works without a listing too.
func (p *prefetcher) list(sc *host.Scope) (bytes int64) {
	p.sizes = map[uint64]int64{}
	for {
		from := p.listedEnd
		brief, cancel := p.c.listingScope(sc)
		page, err := p.c.list(brief, from, listPage)
		cancel()
		if err != nil {
			return bytes
		}
		for _, info := range page {
			sequence, ours := parseKey(p.c.log, info.Key)
			if ours && info.Size >= headerSize && info.Size <= span {
				p.sizes[sequence] = info.Size
				p.listedEnd = sequence + 1
				bytes += info.Size
			}
		}
		if len(page) < listPage || p.listedEnd <= from {
			return bytes
		}
	}
}

// take returns the object at the sequence that the walk has reached, or nil if the walk has to read it.
func (p *prefetcher) take(sc *host.Scope, at uint64) (*fetched, error) {
	if at < p.next-uint64(len(p.queue)) { // the walk looks at this key again
		return nil, nil
	}
	p.next = max(p.next, at)
	if p.missed {
		p.repeatMisses()
	}
	p.fill(at)
	if len(p.queue) == 0 {
		return nil, nil
	}
	f, err := p.queue[0].result.Wait(sc, 0)
	if err != nil {
		return nil, err
	}
	p.missed = f == nil && at >= p.listedEnd
	p.release(p.queue[0])
	p.queue[0] = nil // the queue's array must not keep the object alive
	p.queue = p.queue[1:]
	return f, nil
}

// fill starts reads up to the end of the listing. Once the walk finds objects past that, the listing was stale or has
// failed, and the reads go twice as far ahead as the walk has come since.
func (p *prefetcher) fill(at uint64) {
	end := p.listedEnd
	if at > end {
		probe.Hit(probe.ObjectWALPastListing)
		end = at + 2*(at-end)
	}
	for ; p.next < end && len(p.queue) < p.window; p.next++ {
		sequence, read := p.next, &prefetch{}
		size, listed := p.sizes[sequence]
		if listed && !p.admit(read, size) {
			probe.Hit(probe.ObjectWALScanWaits)
			return
		}
		p.queue = append(p.queue, read)
		p.start(read, sequence, size)
	}
}

func (p *prefetcher) start(read *prefetch, sequence uint64, size int64) {
	read.result.Init(p.c.h)
	p.tasks.Go("objectwal.ahead", func(sc *host.Scope) error {
		read.result.Complete(p.fetch(sc, sequence, size, read), nil)
		return nil
	})
}

// repeatMisses starts the reads that found nothing again. The walk has passed a key that such a read missed, so they
// ran ahead of a live writer, and the walk would otherwise have to read each of their objects by itself.
func (p *prefetcher) repeatMisses() {
	first := p.next - uint64(len(p.queue))
	for i, read := range p.queue {
		if !read.result.Done() {
			continue
		}
		f, _ := read.result.Wait(nil, 0) // it is there, and a read has no error
		if f == nil {
			p.release(read)
			p.queue[i] = &prefetch{}
			p.start(p.queue[i], first+uint64(i), 0)
		}
	}
}

// admit takes the memory for an object without waiting. A hedged request has a buffer of its own, so that is twice the
// object's size.
func (p *prefetcher) admit(read *prefetch, size int64) bool {
	need := min(2*size, p.memoryMax)
	if !p.memory.TryAcquire(need) {
		return false
	}
	read.memory = need
	p.l.charge(need)
	return true
}

func (p *prefetcher) release(read *prefetch) {
	p.memory.Release(read.memory)
	p.l.charge(-read.memory)
}

// fetch reads an object of the given size, or asks for its size first if that is 0. It returns nil for a tombstone and
// after any error.
func (p *prefetcher) fetch(sc *host.Scope, sequence uint64, size int64, read *prefetch) *fetched {
	if size == 0 {
		h, err := p.c.header(sc, sequence)
		if err != nil || !p.admit(read, int64(h.length)) {
			return nil
		}
		size = int64(h.length)
	}
	if size == headerSize {
		return nil
	}
	bytes, err := p.c.object(sc, sequence, int(size))
	if err != nil {
		return nil
	}
	h, err := p.c.decodeOwn(bytes, sequence)
	if err != nil || int64(h.length) != size {
		return nil
	}
	return &fetched{h, bytes}
}

// close ends the reads past the end of the log, and returns the memory to the log's cache.
func (p *prefetcher) close() {
	p.tasks.Cancel()
	_ = p.tasks.Wait() // the tasks return no error
	for _, read := range p.queue {
		p.release(read)
	}
	p.l.kept.free += p.memoryMax
}

// object reads a whole object of the given size, without verifying it.
func (c *client) object(sc *host.Scope, sequence uint64, size int) ([]byte, error) {
	bytes := make([]byte, size)
	err := c.inPieces(sc, 0, bytes, func(sc *host.Scope, off int, dst []byte) error {
		return c.get(sc, Key(c.log, sequence), off, dst)
	})
	return bytes, err
}
