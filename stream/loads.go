package stream

import (
	"container/list"

	"github.com/weirmq/weir/host"
)

// loadTasks runs loads from the store, which are shared and so belong to no caller's scope. A host.Group does not
// serve: an engine is read before Start gives it a scope.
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
