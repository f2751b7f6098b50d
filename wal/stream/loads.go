package stream

import (
	"container/list"

	"github.com/weirmq/weir/internal/host"
)

// loadTasks runs the tasks that load indexes and blocks from the object store. Several readers may wait for one load,
// so a load runs in no reader's scope: otherwise the first reader's timeout would fail all the others. Any reading task
// may call start, and Engine.Close calls close, which cancels every load.
//
// A host.Group cannot do this job, because it needs a parent scope, and an engine is read before Start gives it one.
type loadTasks struct {
	h       host.Host
	mu      host.Mutex
	cancels list.List // of func(), one per running task
	closed  bool
}

// start runs load in a new task, whose scope ends at close.
func (t *loadTasks) start(load func(*host.Scope)) {
	t.h.Go(nil, "stream.get", func(sc *host.Scope) {
		sc, cancel := sc.Child(0)
		defer cancel()
		t.mu.Lock()
		running := t.cancels.PushBack(cancel)
		if t.closed {
			cancel()
		}
		t.mu.Unlock()
		load(sc)
		t.mu.Lock()
		t.cancels.Remove(running)
		t.mu.Unlock()
	})
}

// close cancels all current and future loads.
func (t *loadTasks) close() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.closed = true
	for el := t.cancels.Front(); el != nil; el = el.Next() {
		el.Value.(func())()
	}
}
