package spec

// Transaction is what clients have learned about one transaction. Its records and its consumer's offset are its parts.
// Its records also obey the rules of their partitions.
type Transaction struct {
	requested Time // when its producer asked to commit it; Never if it did not, or got a definite error
	known     Time // when a client first learned that it had committed
	committed bool
}

// NewTransaction returns a transaction whose commit was requested at a time, or Never.
func NewTransaction(requested Time) Transaction {
	return Transaction{requested: requested, known: Never}
}

// Acknowledge notes that its producer has learned of the commit's success.
func (t *Transaction) Acknowledge(at Time) {
	t.committed = true
	t.known = min(t.known, at)
}

// MayHaveCommitted reports whether the commit had been requested by a time.
func (t *Transaction) MayHaveCommitted(by Time) bool {
	return t.requested != Never && t.requested <= by
}

// Committed reports whether the commit was acknowledged, or any part has been shown. It settles an unknown outcome, so
// call Shown for every answer before this method and the rules below it.
func (t *Transaction) Committed() bool { return t.committed }

// Shown judges an answer that has a part of the transaction, although only committed parts were asked for.
func (t *Transaction) Shown(answered Time) *Violation {
	if !t.MayHaveCommitted(answered) {
		return violation(Isolation, "it is visible at %d, but had not committed", answered)
	}
	t.Acknowledge(answered)
	return nil
}

// Skipped judges an answer that has passed over a record of the transaction without returning it.
func (t *Transaction) Skipped() *Violation {
	if t.committed {
		return violation(Atomicity, "it has committed, but a record is missing")
	}
	return nil
}

// Stable judges an answer whose last stable offset is above a record of the transaction. Its outcome was decided by
// then. A coordinator may abort at any time, but commits only on request.
func (t *Transaction) Stable(answered Time) *Violation {
	if t.committed && !t.MayHaveCommitted(answered) {
		return violation(Isolation, "it is below the last stable offset at %d, but was still open", answered)
	}
	return nil
}

// OffsetRead judges a group's offset in the answer to a request that waits for pending transactions. committed is the
// offset that this transaction commits. Offsets of one group only rise.
func (t *Transaction) OffsetRead(asked Time, offset, committed int64) *Violation {
	if t.known < asked && offset < committed {
		return violation(Atomicity, "the stable offset is %d at %d, after it committed offset %d", offset, asked, committed)
	}
	return nil
}

// Fenced judges a transaction whose producer had been replaced before it requested the commit.
func (t *Transaction) Fenced() *Violation {
	if t.committed {
		return violation(ZombiesFenced, "it committed after its producer was fenced")
	}
	return nil
}
