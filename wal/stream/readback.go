package stream

import (
	"cmp"
	"errors"
	"slices"
	"sort"

	"github.com/weirmq/weir/internal/fanout"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/wal"
)

const (
	// readBackEntryMax is the largest entry that is read together with others. A larger one is worth a read of its own.
	readBackEntryMax = 32 << 10
	// readBackGap is how many unwanted bytes one read may pass over between two entries.
	readBackGap = 32 << 10
	// readBackEntryCost is what a window keeps for each entry besides its bytes.
	readBackEntryCost = 32
	// remoteReadsAtOnce is how many reads of a remote log one task has in flight.
	remoteReadsAtOnce = 64
)

// contiguousLog is a Log whose ReadAt may continue past the end of a frame into the next ones.
type contiguousLog interface{ ReadsAcrossFrames() bool }

// readBack reads from the WAL the entries of an upload that were evicted from memory. An upload takes entries stream by
// stream, while the WAL has the streams interleaved. So readBack loads a window, which is the entries that the upload
// needs next, in the order of the WAL and with few large reads. It belongs to one task.
//
// Without it, a backlog of small entries would cost one disk read, or one GET, for each entry. It is only an
// optimization: an entry that it fails to load is read again alone, and only that read can declare it corrupt.
type readBack struct {
	runs   []chunk       // the upload's entries, from the run in which the window begins
	window []windowEntry // in upload order, from the entry that was asked for last
	data   []byte        // the bytes of the window's entries
}

// windowEntry is an entry of a window. If loaded is set, its bytes are in readBack.data at off.
type windowEntry struct {
	en     *entry
	off    uint32
	loaded bool
}

// readBackOf prepares to read the entries of parts in their order.
func readBackOf(parts []part) readBack {
	runs := make([]chunk, len(parts))
	for i := range parts {
		runs[i] = chunk{r: parts[i].r, entries: parts[i].entries}
	}
	return readBack{runs: runs}
}

// bytes returns the bytes of an evicted entry, which stay valid until the next call. It returns nil if the caller has
// to read the entry alone. Only that read decides whether the entry is damaged.
func (b *readBack) bytes(sc *host.Scope, e *Engine, en *entry) []byte {
	if !e.readsTogether(en) {
		return nil
	}
	i := slices.IndexFunc(b.window, func(w windowEntry) bool { return w.en == en })
	if i < 0 {
		b.choose(e, en)
		b.load(sc, e)
		i = 0
	}
	b.window = b.window[i:]
	if w := b.window[0]; w.loaded {
		return b.data[w.off : w.off+en.at.Len]
	}
	return nil
}

// readsTogether reports whether en may be part of a window. A remote log reads the entries of a window concurrently, so
// larger ones gain from it too.
func (e *Engine) readsTogether(en *entry) bool {
	return !en.split && (en.at.Len <= readBackEntryMax || e.remote != nil && en.at.Len <= maxLogRead)
}

// choose starts a window at first, and fills it with the evicted entries that follow.
func (b *readBack) choose(e *Engine, first *entry) {
	b.window = []windowEntry{{en: first}}
	e.mu.Lock()
	size, room := first.at.Len, e.cfg.ColdBytes/int64(max(basePuts, e.uploads.running)) // each PUT has a window
	e.mu.Unlock()
	from := b.seek(first) + 1
	for _, run := range b.runs {
		e.mu.Lock()
		for i := from; i < len(run.entries) && room > 0; i++ {
			en := &run.entries[i]
			room -= readBackEntryCost // also of a skipped entry, which bounds the scan
			// Look in the index to see whether the entry is evicted. The upload's slice is a stale copy if the index has grown
			// since, and eviction does not update that copy.
			indexed := run.r.at(en.base)
			if (indexed == nil || indexed.at.Slab == nil) && e.readsTogether(en) {
				b.window = append(b.window, windowEntry{en: en, off: size})
				size += en.at.Len
				room -= int64(en.at.Len)
			}
		}
		e.mu.Unlock()
		if room <= 0 {
			break
		}
		from = 0
	}
	b.data = slices.Grow(b.data[:0], int(size))[:size]
}

// seek drops the runs before the one that contains en, and returns the index of en in that run.
func (b *readBack) seek(en *entry) int {
	for ; len(b.runs) > 0; b.runs = b.runs[1:] {
		entries := b.runs[0].entries
		i := sort.Search(len(entries), func(i int) bool { return entries[i].base >= en.base })
		if i < len(entries) && &entries[i] == en {
			return i
		}
	}
	return 0
}

// logSpan is one read of the log, and the entries of a window that it covers.
type logSpan struct {
	at      wal.Extent
	entries []*windowEntry
}

// load reads the window. It passes over damage, and gives up at any other error.
func (b *readBack) load(sc *host.Scope, e *Engine) {
	if len(b.window) == 1 {
		return
	}
	log, ok := e.log.(contiguousLog)
	spans := b.spans(ok && log.ReadsAcrossFrames())
	if e.remote != nil {
		b.readConcurrently(sc, e, spans)
		return
	}
	var buf []byte
	for _, s := range spans {
		buf = slices.Grow(buf[:0], int(s.at.Len))[:s.at.Len]
		if b.read(sc, e, s, buf) != nil {
			return
		}
	}
}

// spans returns the reads that cover the window, in the order of the log.
func (b *readBack) spans(acrossFrames bool) (spans []logSpan) {
	order := make([]*windowEntry, len(b.window))
	for i := range b.window {
		order[i] = &b.window[i]
	}
	slices.SortFunc(order, func(x, y *windowEntry) int {
		return cmp.Or(cmp.Compare(x.en.at.Frame, y.en.at.Frame), cmp.Compare(x.en.at.FrameOff, y.en.at.FrameOff))
	})
	for len(order) > 0 {
		at, n := span(order, acrossFrames)
		spans = append(spans, logSpan{at, order[:n]})
		order = order[n:]
	}
	return spans
}

// readConcurrently is load for a remote log. An entry that it leaves unloaded is read alone, which reports the error.
func (b *readBack) readConcurrently(sc *host.Scope, e *Engine, spans []logSpan) {
	_ = fanout.Each(sc, e.h, len(spans), remoteReadsAtOnce, func(sc *host.Scope, i int) error {
		memory := min(int64(spans[i].at.Len), e.cfg.ColdBytes/4)
		if err := e.spans.Acquire(sc, memory); err != nil {
			return err
		}
		defer e.spans.Release(memory)
		return b.read(sc, e, spans[i], make([]byte, spans[i].at.Len))
	})
}

// read loads the entries of s through buf. Damage leaves them unloaded, and is no error.
func (b *readBack) read(sc *host.Scope, e *Engine, s logSpan, buf []byte) error {
	err := e.readSpan(sc, s.at, buf)
	if errors.Is(err, wal.ErrDamage) {
		return nil
	}
	if err != nil {
		return err
	}
	for _, w := range s.entries {
		from := w.en.place().Position() - s.at.Position()
		copy(b.data[w.off:w.off+w.en.at.Len], buf[from:])
		w.loaded = true
	}
	return nil
}

// span returns the extent of one read that covers the first n entries of order. The read ends before a gap of more than
// readBackGap, before it exceeds maxLogRead, and at the end of the frame unless acrossFrames is set.
func span(order []*windowEntry, acrossFrames bool) (at wal.Extent, n int) {
	at = order[0].en.place()
	for n = 1; n < len(order); n++ {
		next := order[n].en.place()
		from := next.Position() - at.Position()
		if next.Frame != at.Frame && !acrossFrames || from > wal.Position(at.Len+readBackGap) ||
			from+wal.Position(next.Len) > maxLogRead {
			break
		}
		at.Len = uint32(from) + next.Len
	}
	return at, n
}

// readSpan reads an extent of the WAL. It returns errMoved if the WAL was trimmed past the extent meanwhile.
func (e *Engine) readSpan(sc *host.Scope, at wal.Extent, dst []byte) error {
	err := e.log.ReadAt(sc, at, dst)
	e.mu.Lock()
	defer e.mu.Unlock()
	e.stats.LogReads++
	e.stats.LogReadBytes += uint64(len(dst))
	if e.trimmed > at.Frame {
		return errMoved
	}
	return err
}
