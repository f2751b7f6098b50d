package host

// Term says for how long something may stay borrowed. Whatever its term, it is returned when its node has stopped.
type Term uint8

const (
	// ShortTerm loans last for one operation, so a node that is not busy has moments without any.
	ShortTerm Term = iota
	// LongTerm loans may last for as long as a connection, a long poll or an entry of a cache.
	LongTerm
)

// LoanAccount is where a Tracker counts the loans of one pool.
type LoanAccount interface {
	// Add is given what is borrowed, and the negative of what is returned.
	Add(n int64)
	// Close says that the pool has been discarded, with all that it has lent.
	Close()
}

// Loans counts what has been borrowed from one pool, so that the simulator notices what is never returned. Such a leak
// loses no data, and stalls a real broker only after days. Loans does nothing on a real host.
type Loans struct{ account LoanAccount }

// Init ties l to its host. pool names what is lent, such as "read cache pins".
func (l *Loans) Init(h Host, pool string, term Term) {
	if t, simulated := h.(Tracker); simulated {
		l.account = t.OpenLoanAccount(pool, term)
	}
}

// Borrow counts n units that leave the pool.
func (l *Loans) Borrow(n int64) {
	if l.account != nil {
		l.account.Add(n)
	}
}

// Return counts n units that come back.
func (l *Loans) Return(n int64) { l.Borrow(-n) }
