package simnode

import (
	"errors"
	"fmt"
	"time"

	"github.com/weirmq/weir/broker/node"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/sim"
)

const stallPoll = 10 * time.Millisecond

// ErrLeak is returned for a node that has stopped in order, and not returned all that it had borrowed.
var ErrLeak = errors.New("the node has stopped without returning")

// Stop calls stop, which ends a node in order, from a task of its machine. It returns ErrLeak if anything is borrowed
// afterwards, unless the stop has failed or timed out, and so left tasks behind.
func Stop(sc *host.Scope, m *sim.Machine, stop func(*host.Scope) error) error {
	if err := stop(sc); err != nil || sc.Err() != nil {
		return err
	}
	// A stop cancels the tasks of requests without waiting for them. A stalled one returns its loans when it goes on.
	for stalled := sim.HasStalledTask(m); stalled && len(sim.Loans(m)) > 0; {
		stalled = sim.HasStalledTask(m) // the sleep after the last stall is for the tasks that have waited behind it
		err := m.Host().Sleep(sc, stallPoll)
		if err != nil {
			return err
		}
	}
	loans := sim.Loans(m)
	if len(loans) > 0 {
		return fmt.Errorf("%w %v", ErrLeak, loans)
	}
	return nil
}

// AuditLoans ends a test by stopping its node, which may be nil or down. Tests reach paths that seeds do not, so they
// check the releases there. A test may have left the node unable to stop, which is no error.
func AuditLoans(w *sim.World, m *sim.Machine, n *node.Node) error {
	if n == nil || !m.Alive() || w.Err() != nil {
		return nil
	}
	var err error
	stopped := false
	m.Host().Go(nil, "audit.stop", func(sc *host.Scope) {
		err = Stop(sc, m, n.Stop)
		stopped = true
	})
	until := w.Now().Add(10 * time.Second) // not a deadline of the stop, which a hung disk would outlast
	if failure := w.Run(func() bool { return stopped || !m.Alive() || w.Now() > until }); failure != nil {
		return failure
	}
	if errors.Is(err, ErrLeak) {
		return fmt.Errorf("%s: %w", m.Name(), err)
	}
	return nil
}
