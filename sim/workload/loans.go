package workload

import (
	"errors"
	"slices"

	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/sim"
	"github.com/weirmq/weir/sim/simnode"
)

// What is borrowed comes back. A release that is missing on a rare path loses no record, and a seed is too short to use
// up a pool, so the loans are counted: the units of every semaphore, the holds on slabs, the reads of streams and the
// pins of read caches.

const (
	oracleLoans = "online:Leak"

	// WorkLoanAudits counts the times that a process had to have returned its loans.
	WorkLoanAudits = "audits of what processes have borrowed"
)

// Stop is simnode.Stop. A leak fails the run.
func (s *Supervisor) Stop(sc *host.Scope, stop func(*host.Scope) error) error {
	serving := s.serving
	err := simnode.Stop(sc, s.Machine, stop)
	switch {
	case errors.Is(err, simnode.ErrLeak) && serving.HasDiscardedBroker(): // as in an exit, nothing was waited for
		return nil
	case errors.Is(err, simnode.ErrLeak):
		s.Crowd.fail(oracleLoans, "%s: %w", s.Machine.Name(), err)
	case err != nil || sc.Err() != nil:
		return err
	}
	s.Crowd.exercised.Add(WorkLoanAudits, 1)
	return nil
}

// auditLoans is called at the end of the judged time. Each pool of short-term loans must have been whole at some
// moment of it.
func (p *judgedPeriod) auditLoans() {
	for _, m := range p.c.w.Machines() {
		p.c.exercised.Add(WorkLoanAudits, 1)
		loans := slices.DeleteFunc(sim.Loans(m), func(l sim.Loan) bool { return l.Term == host.LongTerm || l.Since > p.from })
		if len(loans) > 0 {
			p.c.fail(oracleLoans, "throughout a calm period, %s has not returned %v", m.Name(), loans)
		}
	}
}
