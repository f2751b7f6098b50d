package bucket

import (
	"errors"
	"fmt"
	"time"

	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/objectstore"
)

// zonalWriteEvery is how often a broker tests that a working zonal store takes writes. It is longer than
// zonalCheckEvery, because a PUT costs as much as dozens of GETs. A store that has failed is tested in every round.
const zonalWriteEvery = 10 * time.Second

// writeTest is what the tests of one store's writes have shown.
type writeTest struct {
	due          host.Time
	failure      error // of the last test
	failingSince host.Time
}

func (w *writeTest) record(now host.Time, err error) {
	if err == nil {
		w.due = now.Add(zonalWriteEvery)
	} else if w.failure == nil {
		w.failingSince = now
	}
	w.failure = err
}

// hasFailedFor reports whether every test has failed for at least d.
func (w *writeTest) hasFailedFor(now host.Time, d time.Duration) bool {
	return w.failure != nil && now.Sub(w.failingSince) >= d
}

// watchWrites is the task "node.zonal.writes". A recoverer must write a tombstone to a listed store (rule 108), so one
// that is full or read-only has to leave the lists although its marker can be read. The WAL's own PUTs would not show
// that: a broker may be idle, and never writes to its third store while two work.
func (z *ZonalStores) watchWrites(sc *host.Scope) {
	var nonce [8]byte
	z.h.Secret(nonce[:])
	key := fmt.Sprintf("probe/%x", nonce) // one for the process, so that failed deletions leave one object
	for z.h.Sleep(sc, zonalCheckEvery) == nil {
		if z.mayMark.Load() { // otherwise the node has no list
			z.eachStore(sc, func(sc *host.Scope, e *zonalEntry) { z.testWrite(sc, e, key) })
		}
	}
}

// testWrite creates an object as a recoverer does, and deletes it. A full store might still let one be overwritten.
func (z *ZonalStores) testWrite(sc *host.Scope, e *zonalEntry, key string) {
	z.mu.Lock()
	due := e.refusal == nil && e.failure == nil && z.h.Now() >= e.writes.due
	z.mu.Unlock()
	if !due {
		return
	}
	//guard:stays PutIfAbsent it tests the kind of write that WALs need, and protects no object
	err := e.store.PutIfAbsent(sc, key, objectstore.BytesBody([]byte{0}))
	if errors.Is(err, objectstore.ErrExists) { // which a store can say although it has become read-only
		err = e.store.Put(sc, key, objectstore.BytesBody([]byte{0}))
	}
	if err == nil {
		_ = e.store.Delete(sc, key) // the next test tries again
	}
	z.mu.Lock()
	defer z.mu.Unlock()
	e.writes.record(z.h.Now(), err)
}
