package storage

import (
	"github.com/weirmq/weir/host"
	"github.com/weirmq/weir/metadata"
	"github.com/weirmq/weir/stream"
	"github.com/weirmq/weir/wal"
)

// heldWAL is a WAL that this broker holds: its own, or one that it recovers for another.
type heldWAL struct {
	id      wal.UUID
	gen     int64 // at which it is held
	log     Log
	engine  *stream.Engine
	catalog *catalog
}

// heldWALs lists the WALs whose records this broker can serve.
type heldWALs struct {
	mu   host.Mutex
	byID map[wal.UUID]*heldWAL
}

func newHeldWALs(h host.Host) *heldWALs {
	hw := &heldWALs{byID: map[wal.UUID]*heldWAL{}}
	hw.mu.Init(h)
	return hw
}

// heldLog returns the WAL id if what lies in it can be served from here. If not although metadata says that this
// broker holds it, it soon can be; if metadata says that nobody does, objects hold all of it by then.
func (hw *heldWALs) heldLog(id wal.UUID) (*heldWAL, bool) {
	hw.mu.Lock()
	defer hw.mu.Unlock()
	w, ok := hw.byID[id]
	return w, ok
}

func (hw *heldWALs) hold(w *heldWAL) {
	hw.mu.Lock()
	defer hw.mu.Unlock()
	hw.byID[w.id] = w
}

// letGo undoes hold, if w is still the one that is held.
func (hw *heldWALs) letGo(w *heldWAL) {
	hw.mu.Lock()
	defer hw.mu.Unlock()
	if hw.byID[w.id] == w {
		delete(hw.byID, w.id)
	}
}

// engineOf returns the streams of a WAL that this broker holds, its own or one that it recovers, nil if it does not.
func (hw *heldWALs) engineOf(id metadata.UUID) *stream.Engine {
	if w, ok := hw.heldLog(wal.UUID(id)); ok {
		return w.engine
	}
	return nil
}
