package workload

import (
	"slices"

	"github.com/weirmq/weir/sim/check"
)

// skewWatch waits for an instant at which the bucket has only a part of a committed transaction, because one broker has
// uploaded its records and another has not. A restore must list such a transaction, and few backups that are taken at
// a random time have one.
type skewWatch struct {
	stored map[check.Value]bool // the values that have reached the bucket
	backUp func()
}

// watchForSkew plans one more backup for that instant. A standalone server uploads all its partitions together.
func (m *Mistakes) watchForSkew() {
	c := m.c
	if c.settings.Cluster == nil {
		return
	}
	c.skew = &skewWatch{stored: map[check.Value]bool{}, backUp: func() { m.skewed = m.copyRunningBucket() }}
}

// backUpIfSkewed is called with each object that reaches the bucket.
func (c *Crowd) backUpIfSkewed(object []byte) {
	if c.skew == nil || c.over || c.history.Transactions == nil {
		return
	}
	before := len(c.skew.stored)
	for v := range tokens(object) {
		c.skew.stored[v] = true
	}
	if len(c.skew.stored) > before && slices.ContainsFunc(c.history.Transactions.Txns, c.skew.isSplit) {
		c.w.After(0, c.skew.backUp)
		c.skew = nil
	}
}

func (s *skewWatch) isSplit(t check.Txn) bool {
	if t.Commit != check.OK {
		return false
	}
	var stored, missing bool
	for _, w := range t.Writes {
		for _, v := range w.Values {
			stored = stored || s.stored[v]
			missing = missing || !s.stored[v]
		}
	}
	return stored && missing
}
