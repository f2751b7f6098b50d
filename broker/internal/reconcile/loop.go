package reconcile

import (
	"time"

	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/observe/failing"
)

// Kind is one kind of resource that can lose its owner. T is what Remove needs to know of one.
type Kind[T any] struct {
	Name    string       // for Loop.Wake, and in the names of tasks
	Failing failing.Task // reports the removals that keep failing
	Pace

	// List returns, in any order, the orphans that this broker is to remove. Only the loop's task calls it, so it must not
	// block, and it must be cheap when there are none.
	List func() []Orphan[T]
	// Remove makes one attempt. The listing may be out of date by then, and other brokers may remove the same orphan.
	// removedAt is when an earlier call for this orphan first succeeded, or 0 if the loop knows of none.
	Remove func(sc *host.Scope, orphan T, removedAt host.Time) error
}

// Orphan is a resource without a live owner.
type Orphan[T any] struct {
	ID    string        // unique in its kind, and the same in each listing; the log shows it
	Delay time.Duration // from this listing to the first removal, unless an earlier listing has set an earlier time
	Value T
}

// kind is a Kind without its type parameter.
type kind struct {
	name     string
	failing  failing.Task
	schedule *schedule // Loop.mu guards it
	list     func() ([]sighting, map[string]removal)
}

type removal func(sc *host.Scope, removedAt host.Time) error

// Loop is one broker's reconciling loop. One task lists the orphans of all kinds, and each removal has a task of its
// own, so a slow removal delays no other. Any task may call its methods under any mutex, because the loop takes no
// other mutex while it holds its own.
type Loop struct {
	h host.Host

	mu      host.Mutex // guards the fields below
	changed host.Cond  // a pass may be due earlier
	kinds   []*kind
}

// New returns a Loop without kinds.
func New(h host.Host) *Loop {
	l := &Loop{h: h}
	l.mu.Init(h)
	l.changed.Init(h, &l.mu)
	return l
}

// Register adds a kind, before or after Run has begun. Its first listing is due at once.
func Register[T any](l *Loop, k Kind[T]) {
	list := func() (listed []sighting, removals map[string]removal) {
		removals = map[string]removal{}
		for _, o := range k.List() {
			listed = append(listed, sighting{o.ID, o.Delay})
			removals[o.ID] = func(sc *host.Scope, removedAt host.Time) error { return k.Remove(sc, o.Value, removedAt) }
		}
		return listed, removals
	}
	// The loop reports a success for each orphan that is no longer listed, as UntilSuccess requires.
	added := &kind{name: k.Name, failing: k.Failing.UntilSuccess(), schedule: newSchedule(k.Pace), list: list}
	l.change(func() { l.kinds = append(l.kinds, added) })
}

// Wake makes the loop list the orphans of a kind soon. It only saves time, and does not shorten a pause after a
// failure.
func (l *Loop) Wake(name string) {
	l.change(func() {
		for _, k := range l.kinds {
			if k.name == name {
				k.schedule.passBy(l.h.Now())
			}
		}
	})
}

func (l *Loop) locked(do func()) {
	l.mu.Lock()
	defer l.mu.Unlock()
	do()
}

// change calls do under the mutex, and makes Run look at the schedules again.
func (l *Loop) change(do func()) {
	l.locked(func() {
		do()
		l.changed.Broadcast()
	})
}

// Run is the loop's task. It returns once sc has ended and all removals have returned.
func (l *Loop) Run(sc *host.Scope) error {
	removals := host.NewGroup(l.h, sc)
	for k := l.awaitDue(sc); k != nil; k = l.awaitDue(sc) {
		l.pass(k, removals)
	}
	return removals.Wait()
}

// awaitDue begins the pass that has been due for longest, and returns its kind. It returns nil once sc has ended.
func (l *Loop) awaitDue(sc *host.Scope) *kind {
	l.mu.Lock()
	defer l.mu.Unlock()
	for sc.Err() == nil {
		var first *kind
		var until host.Time // 0 is no deadline
		for _, k := range l.kinds {
			if next := k.schedule.next(); first == nil || next < until {
				first = k
				until = next
			}
		}
		if now := l.h.Now(); first != nil && until <= now {
			first.schedule.begin(now)
			return first
		}
		_ = l.changed.Wait(sc, until) // the conditions above tell why it has returned
	}
	return nil
}

func (l *Loop) pass(k *kind, tasks *host.Group) {
	listed, removals := k.list()
	var start []*entry
	var gone []string
	l.locked(func() { start, gone = k.schedule.plan(l.h.Now(), listed) })
	for _, id := range gone {
		k.failing.For(id).Report(l.h.Log(), nil) // somebody else, or an attempt that timed out, has removed it
	}
	for _, e := range start {
		remove := removals[e.id]
		tasks.Go("broker.reconcile."+k.name, func(sc *host.Scope) error {
			sc, cancel := sc.Child(l.h.Now().Add(k.schedule.pace.Timeout))
			defer cancel()
			err := remove(sc, e.removedAt) // nobody changes that field of a running entry
			k.failing.For(e.id).Report(l.h.Log(), err)
			l.change(func() { k.schedule.finish(l.h.Now(), e, err != nil) })
			return nil // an error would cancel the other removals
		})
	}
}
