package policy

import (
	"slices"
	"sync/atomic"
)

// storedPolicy is a row that is compiled when it is first needed.
type storedPolicy struct {
	Row
	scope    Scope
	since    uint64 // the version of the first Table that had it
	compiled atomic.Pointer[Policy]
}

// policy always returns the same object, so selections can be compared. It returns nil for a nil s, and for an invalid
// row, which no broker stores.
func (s *storedPolicy) policy() *Policy {
	if s == nil {
		return nil
	}
	if s.compiled.Load() == nil {
		if p, err := Decode(s.Row); err == nil {
			s.compiled.CompareAndSwap(nil, p)
		}
	}
	return s.compiled.Load()
}

// scopeTable has the policies of one scope. Successive Tables share it until one of them changes. A nil scopeTable is
// empty.
type scopeTable struct {
	version uint64 // of the first Table that had it
	stored  []*storedPolicy
	ranked  atomic.Pointer[[]candidate]
}

type candidate struct {
	*Policy
	since uint64 // as in storedPolicy
}

// ranking returns the policies, the highest priority first.
func (t *scopeTable) ranking() []candidate {
	if t == nil {
		return nil
	}
	if known := t.ranked.Load(); known != nil {
		return *known
	}
	var ranked []candidate
	for _, s := range t.stored {
		if p := s.policy(); p != nil {
			ranked = append(ranked, candidate{p, s.since})
		}
	}
	slices.SortFunc(ranked, func(a, b candidate) int { return compareRanks(a.Policy, b.Policy) })
	t.ranked.Store(&ranked)
	return ranked
}

// choose returns the policies of an object. previous is nil, or its result in an earlier table. With that, a change of
// one policy costs most queues one match at most.
func (t *scopeTable) choose(kind Target, name string, previous *Effective) Selection {
	winner := func(operator bool) *Policy {
		for _, c := range t.ranking() {
			if c.Operator != operator {
				continue
			}
			matches, known := previous.implies(c)
			if matches || !known && c.Matches(kind, name) {
				return c.Policy
			}
		}
		return nil
	}
	return Selection{Policy: winner(false), Operator: winner(true)}
}

// implies returns what an earlier result says about a candidate that existed then: the winner matches, and those that
// outranked it do not. e may be nil.
func (e *Effective) implies(c candidate) (matches, known bool) {
	if e == nil || e.from == nil || c.since > e.from.version {
		return false, false
	}
	winner := e.Policies.Policy
	if c.Operator {
		winner = e.Policies.Operator
	}
	if winner == c.Policy {
		return true, true
	}
	return false, winner == nil || compareRanks(c.Policy, winner) < 0
}
