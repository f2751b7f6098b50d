package stream

import "github.com/weirmq/weir/wal"

// idleRanges lists the ranges whose only pending upload is their opening state, in the order of those states in the
// WAL. Every partition that has had no record since it opened is such a range. They are kept apart from Engine.owing,
// which every upload iterates over, so that the cost of an upload does not grow with the number of idle partitions.
//
// A range is in at most one of the two lists. Its opening state keeps the WAL from being trimmed until it is uploaded
// (rule 33), so the planner calls offer to move the oldest ranges over to Engine.owing. Engine.mu guards the list.
type idleRanges struct {
	oldest, newest *rangeLog
	count          int
}

// idleLink is a range's place in idleRanges.
type idleLink struct{ older, newer *rangeLog }

// add appends r, whose opening state is the newest in the WAL, unless r is already listed as pending upload.
func (l *idleRanges) add(r *rangeLog) {
	if r.owing {
		return
	}
	r.owing, r.idle = true, true
	r.link = idleLink{older: l.newest}
	if l.newest == nil {
		l.oldest = r
	} else {
		l.newest.link.newer = r
	}
	l.newest = r
	l.count++
}

// remove takes r off the list, if it is there. Afterwards r is not listed as pending upload anywhere.
func (l *idleRanges) remove(r *rangeLog) {
	if !r.idle {
		return
	}
	if r.link.older == nil {
		l.oldest = r.link.newer
	} else {
		r.link.older.link.newer = r.link.newer
	}
	if r.link.newer == nil {
		l.newest = r.link.older
	} else {
		r.link.newer.link.older = r.link.older
	}
	r.owing, r.idle, r.link = false, false, idleLink{}
	l.count--
}

// durableBelow reports whether a listed range has a durable opening state in a WAL frame below limit. With noPin, any
// frame counts. States become durable in the order of the list, so only the oldest range needs checking.
func (l *idleRanges) durableBelow(limit wal.Position) bool {
	return l.oldest != nil && l.oldest.stated && l.oldest.state.Frame < limit
}

// offer moves as many of the oldest ranges to e.owing as the next object has room for. It always moves some, so that
// busy ranges cannot keep an opening state from being uploaded.
func (l *idleRanges) offer(e *Engine) {
	for n := max(partsMax-len(e.owing), partsMax/10); n > 0 && l.durableBelow(noPin); n-- {
		e.owe(l.oldest)
	}
}
