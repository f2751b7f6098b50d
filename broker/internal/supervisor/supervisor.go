package supervisor

import (
	"sync/atomic"

	"github.com/weirmq/weir/internal/fanout"
	"github.com/weirmq/weir/internal/host"
)

// Supervisor runs the tasks of one broker and records whether it is starting, draining or has failed.
//
// The phase only moves forward, and the first failure is final. Any task that finds that the broker cannot go on
// safely, such as after a lost fence or a failed WAL write, calls Fail. That closes the client connections and stops
// the lease renewals, so that clients and partitions move to other brokers instead of waiting on this one.
type Supervisor struct {
	Host host.Host
	Root *host.Scope // parent of every task; set by Start

	cancel   func()
	work     *host.Group
	onFail   func()
	started  atomic.Bool
	draining atomic.Bool
	failed   host.Future[struct{}]

	drainMu    host.Mutex
	drainBegan host.Cond
}

// New returns a supervisor without tasks.
func New(h host.Host) *Supervisor {
	s := &Supervisor{Host: h}
	s.failed.Init(h)
	s.drainMu.Init(h)
	s.drainBegan.Init(h, &s.drainMu)
	return s
}

// Start creates the root scope under sc. Fail calls onFail, which must not block.
func (s *Supervisor) Start(sc *host.Scope, onFail func()) {
	s.Root, s.cancel = sc.Child(0)
	s.work, s.onFail = host.NewGroup(s.Host, s.Root), onFail
}

// Go starts a background task that Stop waits for.
func (s *Supervisor) Go(name string, task func(*host.Scope) error) { s.work.Go(name, task) }

// Cancel cancels every task without waiting.
func (s *Supervisor) Cancel() { s.cancel() }

// Stop cancels every task and waits for those that Go started.
func (s *Supervisor) Stop() {
	s.cancel()
	_ = s.work.Wait() // tasks report their errors through Fail
}

// Starting reports whether the broker has yet to publish its partitions. Until then it acknowledges nothing.
func (s *Supervisor) Starting() bool { return !s.started.Load() }

// MarkStarted ends the starting phase.
func (s *Supervisor) MarkStarted() { s.started.Store(true) }

// Draining reports whether the broker is stopping or has failed.
func (s *Supervisor) Draining() bool { return s.draining.Load() }

// MarkDraining begins the draining phase.
func (s *Supervisor) MarkDraining() {
	s.draining.Store(true)
	s.drainMu.Lock()
	defer s.drainMu.Unlock()
	s.drainBegan.Broadcast()
}

// AwaitDraining returns nil once the broker is draining, or the error that ended the wait.
func (s *Supervisor) AwaitDraining(sc *host.Scope, until host.Time) error {
	s.drainMu.Lock()
	defer s.drainMu.Unlock()
	for !s.Draining() {
		if err := s.drainBegan.Wait(sc, until); err != nil {
			return err
		}
	}
	return nil
}

// Fail ends the broker: nothing is acknowledged any more and every connection closes.
func (s *Supervisor) Fail(err error) {
	s.Host.Log().Error("broker failed", "error", err)
	s.failed.Complete(struct{}{}, err)
	s.MarkDraining()
	s.onFail()
}

// HasFailed reports whether Fail was called.
func (s *Supervisor) HasFailed() bool { return s.failed.Done() }

// AwaitFailure returns the first error passed to Fail, or the error that ended the wait. An until of 0 is no deadline.
func (s *Supervisor) AwaitFailure(sc *host.Scope, until host.Time) error {
	_, err := s.failed.Wait(sc, until)
	return err
}

// openingTasks bounds the commands that are proposed at the same time: each waits for a sync, and the
// syncs are shared.
const openingTasks = 64

// Each runs fn for 0..n-1, many at a time, and returns the first error.
func (s *Supervisor) Each(sc *host.Scope, n int, fn func(*host.Scope, int) error) error {
	return fanout.Each(sc, s.Host, n, openingTasks, fn)
}
