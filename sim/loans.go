package sim

import (
	"fmt"
	"runtime"
	"slices"

	"github.com/weirmq/weir/internal/host"
)

// Loan is what a process has borrowed from one pool and not returned; see host.Loans.
type Loan struct {
	Pool  string
	Term  host.Term
	Units int64
	Since host.Time // when the pool last had all its units

	creators [5]uintptr // the innermost calls that created the pool
}

// String names the loan and the function that created its pool.
func (l Loan) String() string {
	site := ""
	for _, pc := range l.creators {
		if site == "" && pc != 0 {
			site = siteOf(pc)
		}
	}
	return fmt.Sprintf("%d %s (%s) since %v", l.Units, l.Pool, site, l.Since.Sub(0))
}

// Loans returns what the machine's process has not returned, the oldest first. A machine that is down has none.
func Loans(m *Machine) (loans []Loan) {
	if !m.Alive() {
		return nil
	}
	for _, account := range m.inc.debts {
		loans = append(loans, account.Loan)
	}
	return loans
}

// loanAccount is in its incarnation's debts while it has units out.
type loanAccount struct {
	Loan
	inc    *incarnation
	closed bool
}

// OpenLoanAccount implements host.Tracker.
func (h *simHost) OpenLoanAccount(pool string, term host.Term) host.LoanAccount {
	account := &loanAccount{Loan: Loan{Pool: pool, Term: term}, inc: h.inc}
	runtime.Callers(3, account.creators[:])
	return account
}

// Add implements host.LoanAccount.
func (a *loanAccount) Add(n int64) {
	if a.closed {
		return
	}
	wasInDebt := a.Units > 0
	a.Units += n
	switch inDebt := a.Units > 0; {
	case inDebt && !wasInDebt:
		a.Since = a.inc.w.now
		a.inc.debts = append(a.inc.debts, a)
	case wasInDebt && !inDebt:
		i := slices.Index(a.inc.debts, a)
		a.inc.debts = slices.Delete(a.inc.debts, i, i+1)
	}
}

// Close implements host.LoanAccount.
func (a *loanAccount) Close() {
	a.Add(-a.Units)
	a.closed = true
}
