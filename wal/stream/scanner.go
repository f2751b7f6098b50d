package stream

import (
	"cmp"
	"slices"
	"sort"

	"github.com/weirmq/weir/internal/fanout"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/wal/stream/internal/rangeget"
	"github.com/weirmq/weir/wal/stream/internal/readcache"
)

const (
	// scanTasks is how many objects a Scanner reads at once: a third of the GETs that an engine may have in flight.
	scanTasks = rangeget.MaxConcurrent / 3
	// scanWindowMax bounds a Scanner's window where the block cache is large.
	scanWindowMax = 64 << 20
	// scanObjectsMax bounds the indexes that are read for one window, whose blocks may turn out not to fit.
	scanObjectsMax = 1024
)

// ScanRange is the offsets [From, To) of a stream.
type ScanRange struct {
	ID       ID
	From, To int64
}

// Scanner reads the stored entries of many streams, one stream after the other, for background work. It loads a window
// of blocks at a time: objects concurrently, and the blocks of neighboring streams with one GET. The window takes the
// part of the block cache that consumers' read-ahead leaves. One task uses a Scanner, and must close it.
//
// A read may return entries that were trimmed or compacted after the Scanner was created.
type Scanner struct {
	e      *Engine
	ranges []ScanRange
	window []scanBlock // by stream and offset
	loaded ID          // the stream for which the window was loaded
}

// scanPart is what one object or manifest holds of a range.
type scanPart struct {
	ScanRange
	loc Location
}

// scanBlock is a block, with the offsets for which metadata refers to it.
type scanBlock struct {
	block
	from, to int64
	loc      *Location
	entry    *cachedBlock // nil until it is pinned
}

// NewScanner returns a Scanner for ranges that have different streams in ascending order. It reads nothing yet.
func (e *Engine) NewScanner(ranges []ScanRange) *Scanner { return &Scanner{e: e, ranges: ranges} }

// Read returns entries from objects alone, which unlike the tail cache always reflect the latest compaction. For
// offsets that the window lacks it falls back to an ordinary read, which does the retries, follows objects that were
// replaced, and reports the errors.
func (s *Scanner) Read(sc *host.Scope, id ID, from, limit int64, maxBytes int) (*Read, error) {
	i, held := findScanBlock(s.window, id, from)
	if !held {
		s.load(sc, id, from)
		i, _ = findScanBlock(s.window, id, from)
	}
	c := cursor{id: id, pos: from, left: maxBytes, rd: s.e.newRead()}
	for _, b := range s.window[i:] {
		if b.stream != id || b.from > c.pos || b.entry == nil || !b.entry.Done() {
			break
		}
		buffer, _ := b.entry.Result() // nil after an error
		c.limit = min(limit, b.to)
		if _, full := c.addBlock(keepEntries(buffer)); full || c.pos < b.to {
			break
		}
	}
	if len(c.rd.Chunks) > 0 {
		return c.rd, nil
	}
	c.rd.Release()
	return s.e.run(sc, &cursor{id: id, pos: from, limit: limit, left: maxBytes, stored: true})
}

// Close releases the window.
func (s *Scanner) Close() {
	for _, b := range s.window {
		if b.entry != nil {
			b.entry.Release(false)
		}
	}
	s.window = nil
}

// findScanBlock returns the index of the block that holds an offset, or else of the next one.
func findScanBlock(blocks []scanBlock, id ID, offset int64) (i int, held bool) {
	i = sort.Search(len(blocks), func(i int) bool {
		return blocks[i].stream > id || blocks[i].stream == id && blocks[i].to > offset
	})
	return i, i < len(blocks) && blocks[i].stream == id && blocks[i].from <= offset
}

// load replaces the window by one that holds offset from of a stream. It first tries a window that begins at the start
// of that stream's range and goes on into the following ranges, because the caller may read a small range several times
// and from any offset. If that window does not reach from, the window begins at from.
func (s *Scanner) load(sc *host.Scope, id ID, from int64) {
	i, found := slices.BinarySearchFunc(s.ranges, id, func(r ScanRange, id ID) int { return cmp.Compare(r.ID, id) })
	if !found || from >= s.ranges[i].To {
		return
	}
	s.Close()
	if id != s.loaded || from == s.ranges[i].From {
		s.window = s.blocksOf(sc, s.locate(sc, s.ranges[i:]))
	}
	s.loaded = id
	if _, held := findScanBlock(s.window, id, from); !held {
		s.window = s.blocksOf(sc, s.locate(sc, []ScanRange{{id, from, s.ranges[i].To}}))
	}
	objects := groupByKey(len(s.window), func(i int) string { return s.window[i].loc.Key })
	s.each(sc, len(objects), func(sc *host.Scope, n int) { s.pin(sc, objects[n]) })
}

// pin loads blocks of the window that lie in one object.
func (s *Scanner) pin(sc *host.Scope, blocks []int) {
	slices.SortFunc(blocks, func(i, j int) int { return cmp.Compare(s.window[i].position, s.window[j].position) })
	batch := blockBatch{o: s.e.objects, loc: *s.window[blocks[0]].loc, priority: rangeget.Prefetch}
	for _, i := range blocks {
		s.window[i].entry = batch.pin(s.window[i].block, readcache.Unlimited)
	}
	batch.flush()
	for _, i := range blocks {
		if s.window[i].entry.Wait(sc) != nil {
			return
		}
	}
}

// each runs n steps concurrently. It discards the error, which can only say that sc has ended: the read that follows
// the load reports that.
func (s *Scanner) each(sc *host.Scope, n int, step func(sc *host.Scope, i int)) {
	_ = fanout.Each(sc, s.e.h, n, scanTasks, func(sc *host.Scope, i int) error {
		step(sc, i)
		return nil
	})
}

// groupByKey groups the numbers below n by their keys, in the order in which the keys first occur.
func groupByKey(n int, key func(int) string) (groups [][]int) {
	at := map[string]int{}
	for i := range n {
		group, known := at[key(i)]
		if !known {
			group = len(groups)
			at[key(i)], groups = group, append(groups, nil)
		}
		groups[group] = append(groups[group], i)
	}
	return groups
}

// scanRoom is what is left of a window.
type scanRoom struct {
	bytes   int64
	objects map[string]bool
}

func (s *Scanner) room() scanRoom {
	o := s.e.objects
	return scanRoom{min(o.blocks.Limit()-o.readAheadLimit(), scanWindowMax), map[string]bool{}}
}

// take counts bytes of an object, unless the window is full already.
func (r *scanRoom) take(key string, bytes int64) bool {
	if r.bytes < 0 || len(r.objects) >= scanObjectsMax && !r.objects[key] {
		return false
	}
	r.bytes, r.objects[key] = r.bytes-bytes, true
	return true
}

// locate returns the leading parts of ranges that fill a window, by the sizes in metadata. None is a manifest.
func (s *Scanner) locate(sc *host.Scope, ranges []ScanRange) []scanPart {
	parts := s.lookUp(ranges)
	for slices.ContainsFunc(parts, func(p scanPart) bool { return p.loc.Manifest }) {
		children := make([][]scanPart, len(parts))
		s.each(sc, len(parts), func(sc *host.Scope, i int) { children[i] = s.expand(sc, parts[i]) })
		parts = slices.Concat(children...)
		room := s.room()
		if i := slices.IndexFunc(parts, func(p scanPart) bool { return !room.take(p.loc.Key, s.memory(p)) }); i >= 0 {
			parts = parts[:i]
		}
	}
	return parts
}

// memory estimates what a part's blocks take in the cache.
func (s *Scanner) memory(p scanPart) int64 {
	wanted := float64(p.To-p.From) / float64(p.loc.End-p.loc.Start)
	oneBlock := min(p.loc.Bytes, int64(s.e.cfg.BlockBytes))
	return max(int64(wanted*float64(p.loc.Bytes)), oneBlock) + entryOverhead
}

func (r ScanRange) within(loc Location) scanPart {
	return scanPart{ScanRange{r.ID, max(r.From, loc.Start), min(r.To, loc.End)}, loc}
}

func (s *Scanner) lookUp(ranges []ScanRange) (parts []scanPart) {
	room := s.room()
	for _, r := range ranges {
		for r.From < r.To {
			loc, err := s.e.cat.Lookup(r.ID, r.From)
			if err == nil && loc.Start > r.From { // a gap, or trimmed offsets
				r.From = loc.Start
				continue
			}
			if err != nil || loc.End <= r.From {
				break
			}
			part := r.within(loc)
			if !room.take(loc.Key, s.memory(part)) {
				return parts
			}
			parts, r.From = append(parts, part), part.To
		}
	}
	return parts
}

// expand replaces a manifest by its children, or by nothing if it cannot be read. Any other part is returned as it is.
func (s *Scanner) expand(sc *host.Scope, p scanPart) (parts []scanPart) {
	if !p.loc.Manifest {
		return []scanPart{p}
	}
	children, _ := s.e.cat.Expand(sc, p.ID, p.loc)
	for _, child := range children {
		if part := p.within(child); part.From < part.To {
			parts = append(parts, part)
		}
	}
	return parts
}

// blocksOf returns the leading blocks of parts that fill a window. It pins one object's index only while it reads that
// index, so the indexes need not all fit in the index cache at once.
func (s *Scanner) blocksOf(sc *host.Scope, parts []scanPart) []scanBlock {
	found := make([][]scanBlock, len(parts))
	objects := groupByKey(len(parts), func(i int) string { return parts[i].loc.Key })
	s.each(sc, len(objects), func(sc *host.Scope, n int) {
		entry := s.e.objects.pinIndex(parts[objects[n][0]].loc, rangeget.Prefetch, readcache.Unlimited)
		defer entry.Release(true)
		if entry.Wait(sc) != nil {
			return
		}
		index, err := entry.Result()
		if err != nil {
			return
		}
		for _, i := range objects[n] {
			found[i] = parts[i].blocks(index)
		}
	})
	blocks, room := slices.Concat(found...), s.room()
	if i := slices.IndexFunc(blocks, func(b scanBlock) bool { return !room.take(b.loc.Key, b.memory()) }); i >= 0 {
		return blocks[:i]
	}
	return blocks
}

func (p *scanPart) blocks(index []block) (blocks []scanBlock) {
	for _, b := range dataFrom(index, p.ID, p.loc, p.From) {
		if b.start >= p.To {
			break
		}
		blocks = append(blocks, scanBlock{block: b, from: max(b.start, p.loc.Start), to: min(b.end, p.loc.End), loc: &p.loc})
	}
	return blocks
}
