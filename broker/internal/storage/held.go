package storage

import (
	"uuid"

	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/invariant"
	"github.com/weirmq/weir/wal/stream"
)

// heldWAL is a WAL that this broker holds: its own, or one that it is recovering for a fenced broker or an earlier run.
type heldWAL struct {
	id      uuid.UUID
	gen     int64 // the WAL generation at which this broker holds it
	log     Log
	engine  *stream.Engine
	catalog *catalog
}

// heldWALs is the set of WALs from which this broker can serve records that are pending upload. Those records exist
// nowhere else, so their partition's next leader reads them from the WAL's holder (rule 27).
//
// Storage.Open adds the broker's own WAL. A recovery adds its WAL and removes it when it ends. A WAL is added only
// after its scan, so that a reader never takes a half-built index for the whole log. Reading tasks and RPC handlers
// look WALs up concurrently; mu is a leaf lock.
type heldWALs struct {
	mu   host.Mutex
	byID map[uuid.UUID]*heldWAL
}

func newHeldWALs(h host.Host) *heldWALs {
	hw := &heldWALs{byID: map[uuid.UUID]*heldWAL{}}
	hw.mu.Init(h)
	return hw
}

// heldLog returns the WAL with this id if its records can be served from here. If the WAL is absent although metadata
// names this broker as its holder, its scan has not finished yet. If metadata names no holder any more because the WAL
// was released, its records are in objects.
func (hw *heldWALs) heldLog(id uuid.UUID) (*heldWAL, bool) {
	hw.mu.Lock()
	defer hw.mu.Unlock()
	w, ok := hw.byID[id]
	return w, ok
}

func (hw *heldWALs) hold(w *heldWAL) {
	hw.mu.Lock()
	defer hw.mu.Unlock()
	// An overtaken recovery must not replace its successor, whose engine would then serve no other broker.
	old := hw.byID[w.id]
	if !invariant.Holds(old == nil || old.gen <= w.gen, invariant.OneHolder) {
		invariant.Fail(invariant.OneHolder, "WAL %s is held at generation %d after generation %d", w.id, w.gen, old.gen)
	}
	hw.byID[w.id] = w
}

// letGo removes w, unless a later recovery of the same WAL has replaced it.
func (hw *heldWALs) letGo(w *heldWAL) {
	hw.mu.Lock()
	defer hw.mu.Unlock()
	if hw.byID[w.id] == w {
		delete(hw.byID, w.id)
	}
}

// engineOf returns the stream engine of a WAL that this broker holds, or nil if it does not hold that WAL.
func (hw *heldWALs) engineOf(id uuid.UUID) *stream.Engine {
	if w, ok := hw.heldLog(id); ok {
		return w.engine
	}
	return nil
}
