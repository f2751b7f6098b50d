package stream

import (
	"slices"
	"sync/atomic"

	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/wal/stream/internal/rangeget"
)

const checkpointPrefetchTasks = 32

// prefetchCheckpoints warms the cache, concurrently, with the checkpoints that an upload of recovered ranges is about
// to read one after the other. The caller calls stop after its own reads.
func (e *Engine) prefetchCheckpoints(sc *host.Scope, parts []part) (stop func()) {
	var needed []part
	for _, pt := range parts {
		if pt.r.shadow == nil && !e.HasState(pt.r.st.id, pt.r.epoch, pt.start) {
			needed = append(needed, pt)
		}
	}
	sc, stop = sc.Child(0)
	var last atomic.Int64 // the caller reads the first itself
	for range min(len(needed)-1, checkpointPrefetchTasks) {
		e.h.Go(sc, "stream.prefetch", func(sc *host.Scope) {
			for i := last.Add(1); i < int64(len(needed)) && sc.Err() == nil; i = last.Add(1) {
				id := needed[i].r.st.id
				if loc, err := e.cat.Checkpoint(id, needed[i].start); err == nil {
					_, _ = e.readCheckpoint(sc, id, loc, rangeget.Background) // the caller's own read reports errors
				}
			}
		})
	}
	return stop
}

// Bounds of prefetchReplay. Larger runs gain little from it, and would evict each other from the cache.
const (
	replayPrefetchTasks    = 8
	replayPrefetchRunBytes = 64 << 10
)

// prefetchReplay warms the cache, concurrently, with the small runs that a replay with cursor c is about to read one
// after the other. The caller calls stop after its own reads.
func (e *Engine) prefetchReplay(sc *host.Scope, c cursor) (stop func()) {
	runs := slices.DeleteFunc(e.locations(c.id, c.pos, c.limit), func(loc Location) bool {
		return loc.Manifest || loc.Bytes > replayPrefetchRunBytes
	})
	if len(runs) < replayPrefetchTasks/2 {
		return func() {}
	}
	sc, stop = sc.Child(0)
	var last atomic.Int64 // the caller reads the first itself
	for range min(len(runs)-1, replayPrefetchTasks) {
		e.h.Go(sc, "stream.prefetch", func(sc *host.Scope) {
			for i := last.Add(1); i < int64(len(runs)) && sc.Err() == nil; i = last.Add(1) {
				ahead := c
				ahead.pos, ahead.limit, ahead.left = runs[i].Start, min(runs[i].End, c.limit), replayPrefetchRunBytes
				if rd, err := e.run(sc, &ahead); err == nil { // the caller's own read reports errors
					rd.Release()
				}
			}
		})
	}
	return stop
}
