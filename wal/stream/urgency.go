package stream

import "slices"

// lagObjects is how many objects' worth of records may be pending before uploads are urgent. With the default sizes
// that is 3/8 of the WAL and 3/4 of its buffers at most, so uploads hurry before backpressure or eviction begins.
const lagObjects = 3

// canWait reports whether the store may slow the PUTs down in favour of the WAL's syncs. That must neither delay a task
// that waits for an upload, nor let the WAL or its index fill up.
func (u *pipeline) canWait() bool {
	e := u.e
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.remote != nil { // an object WAL syncs nothing, and its backpressure begins sooner
		return false
	}
	lags := e.pending >= lagObjects*u.usualBytes() || e.full() || e.unsent >= e.cfg.MaxEntries/4*3
	return !lags && u.flushes == 0 && !slices.ContainsFunc(e.owing, (*rangeLog).isAwaited)
}

// isAwaited reports whether r's appends, or its partition's next leader, wait for r's upload.
func (r *rangeLog) isAwaited() bool { return r.blocksAppends() || r.sealed() && r.pending > 0 }

func (u *pipeline) addFlushes(n int) {
	u.e.mu.Lock()
	defer u.e.mu.Unlock()
	u.flushes += n
}
