package workload

import (
	"fmt"
	"slices"

	"github.com/weirmq/weir/check"
)

// checkRestoredTransactions reads a restored server and checks it against the history of the original run. Only a
// complete restore must keep every commit and accept new ones, but no restore may deliver an aborted record.
func (c *Crowd) checkRestoredTransactions(original *check.History, complete bool) error {
	if original.Transactions == nil {
		return nil
	}
	h, restored := *original.Transactions, &check.TxnHistory{}
	for _, l := range h.Logs {
		l.Start, l.Records, l.Markers = 0, nil, nil
		restored.Logs = append(restored.Logs, l)
	}
	c.history.Transactions = restored
	read := c.readBackTransactions
	if !complete { // a lost marker leaves its transaction to the operator
		read = func() error { return c.readTxnLogs(c.w.Now()) }
	}
	if err := read(); err != nil && (complete || c.w.Err() != nil) {
		return fmt.Errorf("after a restore: %w", err)
	}
	h.Logs, h.Offsets = restored.Logs, slices.Clone(h.Offsets)
	for _, r := range restored.Offsets {
		r.Call, r.Return = check.NoReturn, check.NoReturn // this world has its own clock
		h.Offsets = append(h.Offsets, r)
	}
	for _, v := range check.Judge(&check.History{Transactions: &h, OldMarks: true}, check.Counts{}).Violations {
		if complete || v.Kind == check.AbortedRead {
			return blame(oracleRestore, "%s", v)
		}
	}
	if !complete {
		return nil
	}
	return c.commitTransactions()
}
