package stream

import (
	"slices"

	"github.com/weirmq/weir/internal/probe"
	"github.com/weirmq/weir/wal"
)

// A recovery reads a remote log from the trim position that metadata has, at a request for each frame. The rules here
// keep that position near the oldest pending record. They act only after appends, so an idle broker sends no request.

// A stretch of the log is worth an extra upload to trim it once it has this many frames with records, or this many
// bytes. Writing the stretch has cost at least one PUT per frame, or a long transfer, so one more upload adds little.
const (
	trimWorthFrames = 16
	trimWorthBytes  = 8 << 20
	// Checkpoints cost metadata, so each idle range raises both thresholds: by a frame for each idleRangesPerFrame, and
	// by bytesPerIdleRange. A broker with very many idle partitions thus checkpoints them only when that saves as much.
	idleRangesPerFrame = 1000
	bytesPerIdleRange  = 256
)

// worthTrimming reports whether the frames at or after from reach one of the two thresholds. Only frames for which
// counts returns true are counted. The caller holds e.mu.
func (e *Engine) worthTrimming(from wal.Position, idleRanges int, counts func(*frameRef) bool) bool {
	frames := trimWorthFrames + idleRanges/idleRangesPerFrame
	bytes := trimWorthBytes + int64(idleRanges)*bytesPerIdleRange
	live := e.ring.live()
	first, _ := slices.BinarySearchFunc(live, from, comparePos)
	for i := first; i < len(live) && frames > 0 && bytes > 0; i++ {
		if counts(&live[i]) {
			frames--
			bytes -= int64(live[i].size)
		}
	}
	return frames <= 0 || bytes <= 0
}

// statesBlockTrim reports whether the opening states of idle ranges, which are not uploaded yet, keep a remote log from
// being trimmed by a worthwhile amount. The caller holds e.mu.
func (e *Engine) statesBlockTrim(counts func(*frameRef) bool) bool {
	if e.remote == nil {
		return false
	}
	// Find the frame of the oldest such state; noPin stands for none. Both lists are searched, because an upload moves
	// idle ranges to e.owing before it takes them, and a failed upload leaves them there.
	oldest := noPin
	if e.idle.durableBelow(noPin) {
		oldest = e.idle.oldest.state.Frame
	}
	live := e.ring.live()
	if len(live) > 0 && live[0].states > 0 && live[0].bytes == 0 && live[0].pos < oldest {
		for _, r := range e.owing {
			if r.stateDue && r.idleState() && r.pending == 0 {
				oldest = min(oldest, r.state.Frame)
			}
		}
	}
	return oldest != noPin && e.worthTrimming(oldest, e.idle.count, counts)
}

// withheldFrame returns the WAL frame that the next upload should leave to the upload after it, or noPin for none.
//
// A commit records the trim position as it was before that commit, because a restore relies on the log still having the
// records of the last upload (rule 51). If a large upload took everything, a recovery would read it all again, however
// long the broker had been idle. So a large upload leaves out the newest frame. Under load that frame joins the next
// upload at no cost. Otherwise it is uploaded alone when it is due, and that commit records the new trim position. The
// caller holds e.mu.
func (e *Engine) withheldFrame() wal.Position {
	if e.remote == nil || e.dead != nil || e.rescue != 0 || !e.worthTrimming(0, 0, (*frameRef).hadRecords) {
		return noPin
	}
	now := e.h.Now()
	if slices.ContainsFunc(e.owing, func(r *rangeLog) bool { return e.failing(r, now) }) {
		return noPin // the frame must not wait for ranges that cannot be read
	}
	for _, f := range slices.Backward(e.ring.live()) {
		if f.bytes > 0 && !f.recovered() { // a recovered log is released as a whole
			probe.Hit(probe.StreamFrameWithheld)
			return f.pos
		}
	}
	return noPin
}
