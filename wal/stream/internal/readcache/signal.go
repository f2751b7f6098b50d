package readcache

import "github.com/weirmq/weir/internal/host"

// Signal wakes one waiting task. It remembers a Notify that comes before the Wait, so no wake-up is lost. Unlike a
// host.Parker, it may still be notified after its task has ended, as happens when a load outlives the reader that
// subscribed to it.
type Signal struct {
	mu   host.Mutex
	cond host.Cond
	set  bool
}

// NewSignal returns a signal that is not set.
func NewSignal(h host.Host) *Signal {
	s := &Signal{}
	s.mu.Init(h)
	s.cond.Init(h, &s.mu)
	return s
}

// Notify ends the current or the next Wait.
func (s *Signal) Notify() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.set = true
	s.cond.Signal()
}

// Wait returns nil after a Notify, host.ErrTimeout at until (0 is never), or the scope's error.
func (s *Signal) Wait(sc *host.Scope, until host.Time) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	for !s.set {
		if err := s.cond.Wait(sc, until); err != nil {
			return err
		}
	}
	s.set = false
	return nil
}
