package server

import (
	"runtime/debug"
	"runtime/metrics"
	"time"

	"github.com/weirmq/weir/internal/host"
)

const (
	// A server is quiet once it has allocated less than quietBytes in each of quietSeconds in a row.
	quietBytes   = 1 << 20
	quietSeconds = 2
	// releaseMin is the least memory that is worth a garbage collection of its own.
	releaseMin = 64 << 20
)

// heapSample is the Go heap at one moment, in bytes.
type heapSample struct {
	allocated uint64 // since the start
	live      uint64 // at the last collection
	resident  uint64 // objects, and free memory that the runtime has not returned
}

// heapWatch decides when to return unused heap to the operating system. The runtime keeps twice the live heap, which
// after a start or a bulk creation is hundreds of MiB that a quiet server has no use for.
type heapWatch struct {
	allocated  uint64 // heapSample.allocated at the previous sample
	releasedAt uint64 // heapSample.allocated at the last release
	quiet      int    // quiet samples in a row
}

// due records a sample, and reports whether to release memory now. It must be called once a second.
func (w *heapWatch) due(s heapSample) bool {
	w.quiet++
	if s.allocated-w.allocated >= quietBytes {
		w.quiet = 0
	}
	w.allocated = s.allocated
	// A collection costs in proportion to the live heap, so a larger heap must have more garbage to justify one.
	worthwhile := max(releaseMin, s.live/3)
	if w.quiet < quietSeconds || s.allocated-w.releasedAt < worthwhile || s.resident < worthwhile {
		return false
	}
	w.releasedAt = s.allocated
	return true
}

// releaseIdleMemory runs a heapWatch until h is closed.
func releaseIdleMemory(h host.Host) {
	h.Go(nil, "server.memory.idle", func(sc *host.Scope) {
		samples := []metrics.Sample{
			{Name: "/gc/heap/allocs:bytes"}, {Name: "/gc/heap/live:bytes"},
			{Name: "/memory/classes/heap/objects:bytes"}, {Name: "/memory/classes/heap/free:bytes"},
		}
		value := func(i int) uint64 { return samples[i].Value.Uint64() }
		var watch heapWatch
		for h.Sleep(sc, time.Second) == nil {
			metrics.Read(samples)
			if watch.due(heapSample{allocated: value(0), live: value(1), resident: value(2) + value(3)}) {
				debug.FreeOSMemory()
			}
		}
	})
}
