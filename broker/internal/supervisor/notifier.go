package supervisor

import "github.com/weirmq/weir/internal/host"

// Notifier lets tasks wait for conditions that other locks guard. It wakes all of them, so waiting must be rare.
//
// A waiter checks its condition without the Notifier's lock, and sleeps only if no Notify has happened since it last
// read version. So a change between the check and the sleep is not missed. Any task may call Notify and Await.
type Notifier struct {
	mu      host.Mutex
	changed host.Cond
	version uint64
}

// Init must precede all other calls.
func (n *Notifier) Init(h host.Host) {
	n.mu.Init(h)
	n.changed.Init(h, &n.mu)
}

// Notify wakes all waiters. Call it after every change that may make a waiter's condition true.
func (n *Notifier) Notify() {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.version++
	n.changed.Broadcast()
}

// Await reports whether holds has become true before until. It calls holds without a lock.
func (n *Notifier) Await(sc *host.Scope, until host.Time, holds func() bool) bool {
	for seen, waiting := uint64(0), true; waiting; {
		if holds() {
			return true
		}
		seen, waiting = n.awaitChange(sc, until, seen)
	}
	return false
}

func (n *Notifier) awaitChange(sc *host.Scope, until host.Time, seen uint64) (version uint64, ok bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	ok = n.version != seen || n.changed.Wait(sc, until) == nil
	return n.version, ok
}
