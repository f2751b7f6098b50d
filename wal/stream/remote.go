package stream

import (
	"math"
	"slices"

	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/probe"
	"github.com/weirmq/weir/wal"
)

// remoteLog is a Log in an object store, where each read is a round trip and each frame is an object.
type remoteLog interface {
	// ReadAhead loads as many of the first frames as the log's cache holds, in the background, and returns those.
	ReadAhead(sc *host.Scope, frames []wal.Position) (cached []wal.Position)
}

// plansPerWindow divides the cache of a remote log among uploads, so that some are stored while the next ones load.
const plansPerWindow = 6

// logWindow is the part of an upload backlog that an object WAL has in its cache, or is loading. An upload takes
// entries stream by stream, so it visits each frame many times. If it ranged over more frames than the cache holds,
// each visit could cost another GET. So uploads stay within the window, and each commit moves the window on.
//
// The holder of Engine.uploading replaces it in moveWindow. Engine.mu guards it.
type logWindow struct {
	frames  []wal.Position
	bytes   int64 // of the pending records in them
	partial bool  // more frames have to be read back
}

func (w *logWindow) holds(frame wal.Position) bool {
	_, found := slices.BinarySearch(w.frames, frame)
	return found
}

// moveWindow asks an object WAL to load the oldest frames that uploads need and that are no longer in memory. The
// caller holds Engine.uploading.
func (e *Engine) moveWindow(sc *host.Scope) {
	if e.remote == nil {
		return
	}
	needed := e.evictedFrames()
	cached := e.remote.ReadAhead(sc, needed)
	e.mu.Lock()
	defer e.mu.Unlock()
	e.window = logWindow{frames: cached, partial: len(cached) < len(needed)}
	for _, pos := range cached {
		if f := e.ring.find(pos); f != nil {
			e.window.bytes += int64(f.bytes)
		}
	}
}

// evictedFrames lists the WAL frames that uploads need and that the tail cache no longer holds.
func (e *Engine) evictedFrames() (frames []wal.Position) {
	e.mu.Lock()
	defer e.mu.Unlock()
	for _, f := range e.ring.live() {
		if len(e.slabs) > 0 && f.pos >= e.slabs[0].firstFrame {
			break
		}
		// An opening state has to be read back only after a recovery. Otherwise its owner has it in memory.
		if f.bytes > 0 || f.states > 0 && f.recovered() {
			frames = append(frames, f.pos)
		}
	}
	return frames
}

// windowPlanBytes bounds a plan while the backlog exceeds the window. The caller holds e.mu.
func (e *Engine) windowPlanBytes() int64 {
	if !e.window.partial {
		return math.MaxInt64
	}
	return max(e.window.bytes/plansPerWindow, e.cfg.ColdBytes/8, 1)
}

// plansInWindow returns how many plans may be in flight: the queued plans whose bytes fit the window, and one more if
// the window has room for another. The caller must hold Engine.mu.
func (u *pipeline) plansInWindow() int {
	if !u.e.window.partial {
		return math.MaxInt
	}
	room := u.e.window.bytes
	for i, p := range u.queue {
		room -= p.bytes
		if room < 0 {
			return max(i, 1)
		}
	}
	if room < u.e.windowPlanBytes() {
		return max(len(u.queue), 1)
	}
	return len(u.queue) + 1
}

// fromRemoteLog adds the first entries of run with one round of concurrent reads, and reports whether it added any.
// Other streams' entries lie between them, so reading them in turn would take one round trip for each entry.
func (e *Engine) fromRemoteLog(sc *host.Scope, c *cursor, run loggedRun) bool {
	var b readBack
	size := uint32(0)
	for i := 0; i < len(run.entries) && !run.entries[i].split; i++ {
		b.window = append(b.window, windowEntry{en: &run.entries[i], off: size})
		size += run.entries[i].at.Len
	}
	if len(b.window) < 2 {
		return false
	}
	spans := b.spans(false)
	spans = spans[:min(len(spans), remoteReadsAtOnce)]
	last := spans[len(spans)-1].entries
	end := last[len(last)-1]
	b.data = make([]byte, end.off+end.en.at.Len)
	b.readConcurrently(sc, e, spans)
	for _, w := range b.window {
		if !w.loaded {
			break
		}
		probe.Hit(probe.StreamRemoteRead)
		c.add(w.en.base, w.en.count, slices.Clip(b.data[w.off:w.off+w.en.at.Len]))
	}
	return b.window[0].loaded
}
