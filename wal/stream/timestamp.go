package stream

import (
	"errors"

	"github.com/weirmq/weir/internal/host"
)

// OffsetForTimestamp returns the first entry at or after offset from whose max timestamp is at least ts: the record
// asked for is in it. nil when no durable entry is that young. Release the answer.
func (s *Stream) OffsetForTimestamp(sc *host.Scope, from, ts int64) (*Read, error) {
	return s.findEntry(sc, func() (int64, error) {
		at := int64(-1)
		err := s.e.walk(sc, s.r.st.id,
			func(maxTs int64) bool { return maxTs >= ts },
			func(base, _ int64) bool {
				if base >= from {
					at = base
				}
				return at < 0
			})
		return at, err
	})
}

// searchTries bounds how often a search starts again because the stream changed under it.
const searchTries = 100

// findEntry reads the entry at the offset that search returns, or none for -1. It searches again if an object was
// replaced or the entry was trimmed meanwhile.
func (s *Stream) findEntry(sc *host.Scope, search func() (int64, error)) (*Read, error) {
	for try := 1; ; try++ {
		at, err := search()
		rd, err := s.entryAt(sc, at, err)
		if try == searchTries || !errors.Is(err, errMoved) && !errors.Is(err, ErrOutOfRange) {
			return rd, err
		}
	}
}

func (s *Stream) entryAt(sc *host.Scope, at int64, err error) (*Read, error) {
	if err != nil || at < 0 {
		return nil, err
	}
	rd, err := s.Read(sc, max(at, s.LogStart()), s.DurableEnd(), 1, false)
	if err == nil && len(rd.Chunks) == 0 {
		//guard:stays Release a read without entries holds no memory, so it only saves the allocation of the next
		rd.Release()
		return nil, nil
	}
	return rd, err
}

type (
	wantFunc  = func(maxTs int64) bool
	visitFunc = func(base, maxTs int64) (more bool)
)

// walk visits the entries from the log start offset on whose max timestamp is wanted, until visit says stop.
// What is wanted is asked for whole objects and blocks first.
func (e *Engine) walk(sc *host.Scope, id ID, want wantFunc, visit visitFunc) error {
	pos, limit := e.bounds(id)
	for pos < limit {
		next, stop := e.walkIndex(id, pos, limit, want, visit)
		if stop {
			return nil
		}
		if next > pos {
			pos = next
			continue
		}
		loc, err := e.cat.Lookup(id, pos)
		switch {
		case err != nil && !errors.Is(err, ErrNoObject):
			return err
		case loc.LogStart > pos:
			pos = loc.LogStart
			continue
		case err != nil, loc.Start > pos && !loc.Gap:
			next, stop, err := e.walkElsewhere(sc, id, pos, limit, want, visit)
			if err != nil || stop {
				return err
			}
			pos = next
			continue
		case loc.Gap && loc.Start > pos:
			pos = loc.Start
			continue
		}
		if want(loc.MaxTimestamp) {
			stop, err := e.walkObject(sc, id, pos, loc, want, visit)
			if lost(err) && e.moved(&cursor{id: id, pos: pos}, loc) {
				return errMoved
			}
			if err != nil || stop {
				return err
			}
		}
		pos = loc.End
	}
	return nil
}

// bounds returns the stream's log start offset and durable end.
func (e *Engine) bounds(id ID) (int64, int64) {
	e.mu.Lock()
	defer e.mu.Unlock()
	st := e.streams[id]
	if st == nil || st.last() == nil {
		return 0, 0
	}
	return st.logStart, st.last().durable
}

// walkIndex visits the entries that the index has from pos on and returns where they end.
func (e *Engine) walkIndex(id ID, pos, limit int64, want wantFunc, visit visitFunc) (int64, bool) {
	e.mu.Lock()
	defer e.mu.Unlock()
	st := e.streams[id]
	if st == nil {
		return pos, false
	}
	r := st.rangeAt(pos)
	if r == nil || r.hole.covers(pos) {
		return pos, false
	}
	for i := r.find(pos); i < len(r.entries) && r.entries[i].base <= pos && r.entries[i].end() <= limit; i++ {
		en := &r.entries[i]
		if want(en.maxTs) && !visit(en.base, en.maxTs) {
			return pos, true
		}
		pos = en.end()
	}
	return pos, false
}

func (e *Engine) walkObject(
	sc *host.Scope, id ID, pos int64, loc Location, want wantFunc, visit visitFunc,
) (bool, error) {
	if loc.Manifest {
		children, err := e.cat.Expand(sc, id, loc)
		for _, child := range children {
			if child.End > pos && want(child.MaxTimestamp) {
				if stop, err := e.walkObject(sc, id, max(pos, child.Start), child, want, visit); err != nil || stop {
					return stop, err
				}
			}
		}
		return false, err
	}
	blocks, err := e.objects.dataToEnd(sc, id, loc, pos)
	if err != nil {
		return false, err
	}
	for _, b := range blocks {
		if !want(b.maxTs) {
			continue
		}
		// The index says all about a block of one entry. Searches that loaded large ones could exceed the memory.
		if b.kind == blockData && b.entries == 1 && b.size > largeEntryBytes {
			if !visit(b.start, b.maxTs) {
				return true, nil
			}
			continue
		}
		p, err := e.objects.awaitBlock(sc, loc, b, nil)
		if err != nil {
			return false, err
		}
		for p.more() {
			h, _ := p.next()
			if h.base+int64(h.count) > pos && h.base < loc.End && want(h.maxTs) && !visit(h.base, h.maxTs) {
				return true, nil
			}
		}
	}
	return false, nil
}
