package routing

import (
	"maps"
	"math"
	"slices"
	"time"

	"github.com/weirmq/weir/broker/internal/replica"
	"github.com/weirmq/weir/internal/host"
)

// watchRetry is how often all watchers are woken, to check the log themselves, while follow cannot read it.
const watchRetry = 250 * time.Millisecond

// Watch unparks parker when a record that may match k is appended to p, until the caller calls stop. It is the
// selective form of replica.Partition.Watch.
func (r *Router) Watch(p *replica.Partition, k Key, parker host.Parker) (stop func()) {
	w := &r.logOf(p).watchers
	w.log.candidate([]Key{k}, 0) // so that the index follows the tail for its shape
	w.add(k, parker)
	return func() { w.remove(k, parker) }
}

// watchers wakes the shared subscriptions that wait for new records in one log. A single task, follow, reads the tail
// of the log and unparks only the watchers whose key may match a new record; without it, every append would wake every
// subscription. The task runs while there is a watcher: the first add starts it and the last remove stops it. If it
// cannot read the log it wakes all watchers, so that none sleeps through a record or a change of leader.
type watchers struct {
	log *ledLog

	mu     host.Mutex // guards the fields below
	byKey  map[Key][]host.Parker
	uses   map[shape]int
	shapes []shape // the keys of uses
	stop   func()
}

func (w *watchers) init(l *ledLog) {
	w.log, w.byKey, w.uses = l, map[Key][]host.Parker{}, map[shape]int{}
	w.mu.Init(l.h)
}

func (w *watchers) add(k Key, parker host.Parker) {
	_, end, _ := w.log.partition.Bounds() // the task gets the error too
	w.mu.Lock()
	defer w.mu.Unlock()
	if len(w.byKey) == 0 {
		var sc *host.Scope
		sc, w.stop = w.log.deps.Supervisor.Root.Child(0)
		w.log.h.Go(sc, "broker.mqtt.watch", func(sc *host.Scope) { w.follow(sc, end) })
	}
	w.byKey[k] = append(w.byKey[k], parker)
	w.uses[k.shape()]++
	if w.uses[k.shape()] == 1 {
		w.shapes = append(w.shapes, k.shape())
	}
}

func (w *watchers) remove(k Key, parker host.Parker) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.byKey[k] = slices.DeleteFunc(w.byKey[k], func(p host.Parker) bool { return p == parker })
	if len(w.byKey[k]) == 0 {
		delete(w.byKey, k)
	}
	w.uses[k.shape()]--
	w.shapes = slices.DeleteFunc(w.shapes, func(s shape) bool { return w.uses[s] == 0 })
	if len(w.byKey) == 0 {
		w.stop()
	}
}

func (w *watchers) follow(sc *host.Scope, next int64) {
	l := w.log
	parker := l.h.Parker()
	defer l.partition.Watch(parker)()
	for sc.Err() == nil {
		start, end, err := l.partition.Bounds()
		next = max(next, start)
		if err == nil && next >= end {
			_ = parker.Park(sc, 0) // the loop tests the scope
			continue
		}
		var c *chunk
		if err == nil {
			c, err = l.chunkAt(sc, span{next, math.MaxInt64}, start)
		}
		if err != nil || c.to == next {
			w.wakeAll()
			_ = l.h.Sleep(sc, watchRetry) // the loop tests the scope
			continue
		}
		w.wake(c.levels[c.find(next):])
		next = c.to
	}
}

func (w *watchers) wake(topics []topicLevels) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, s := range w.shapes {
		for i := range topics {
			if k, fits := topics[i].key(s); fits {
				w.wakeKey(k)
			}
		}
	}
}

func (w *watchers) wakeAll() {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, k := range slices.Sorted(maps.Keys(w.byKey)) {
		w.wakeKey(k)
	}
}

func (w *watchers) wakeKey(k Key) {
	for _, parker := range w.byKey[k] {
		parker.Unpark()
	}
}
