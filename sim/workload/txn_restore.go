package workload

import (
	"errors"
	"fmt"
	"slices"

	"github.com/weirmq/weir/check"
	"github.com/weirmq/weir/host"
)

// restoredMarker is a transaction marker in a restored log.
type restoredMarker struct {
	check.TxnMarker
	commits bool
}

// withOwnTxnHistory runs fn while clients add to a copy of the run's transaction history, so that the read-back of a
// restored cluster does not replace that of the original.
func (d *restoreDrill) withOwnTxnHistory(fn func(*check.TxnHistory) error) error {
	original := d.c.history.Transactions
	if original == nil {
		return nil
	}
	h := &check.TxnHistory{Txns: slices.Clone(original.Txns), Reads: slices.Clone(original.Reads),
		Offsets: slices.Clone(original.Offsets), Logs: slices.Clone(original.Logs)}
	d.c.history.Transactions = h
	defer func() { d.c.history.Transactions = original }()
	return fn(h)
}

// checkAllTransactions holds a cluster that was restored after a clean stop to everything that the original had to do.
func (d *restoreDrill) checkAllTransactions() error {
	return d.withOwnTxnHistory(func(h *check.TxnHistory) error {
		if !d.judgeTransactions(h).OK() {
			return nil // the original cluster is at fault, which the run's own verdict will say
		}
		if err := d.c.readBackTransactions(); err != nil {
			return err
		}
		if v := d.judgeTransactions(h); !v.OK() {
			return blame(oracleRestore, "%s", v)
		}
		return d.c.commitTransactions()
	})
}

func (d *restoreDrill) judgeTransactions(h *check.TxnHistory) *check.Verdict {
	return check.Judge(&check.History{Transactions: h, OldMarks: d.c.history.OldMarks}, check.Counts{})
}

// checkPartialTransactions reads the records and offsets of transactions at read_committed after a crash restore.
func (d *restoreDrill) checkPartialTransactions(logs []*restoredLog) error {
	return d.withOwnTxnHistory(func(h *check.TxnHistory) error {
		logs = slices.DeleteFunc(slices.Clone(logs), func(l *restoredLog) bool {
			return !slices.Contains(txnPartitions, l.Partition)
		})
		return d.onEachLog("read committed records of", logs, func(a *actor, sc *host.Scope, log *restoredLog) error {
			delivered, lastStable, err := d.readCommitted(a, sc, log)
			if err != nil {
				return err
			}
			if err := d.judgeCommitted(h.Txns, log, delivered, lastStable); err != nil {
				d.c.fail(oracleRestore, "%s: %w; %+v", log.Partition, err, d.report)
			}
			return d.checkTxnOffsets(a, sc, h, log.Partition)
		})
	})
}

// readCommitted reads a partition to its last stable offset.
func (d *restoreDrill) readCommitted(
	a *actor, sc *host.Scope, log *restoredLog,
) (delivered map[check.Value]bool, lastStable int64, err error) {
	delivered = map[check.Value]bool{}
	for at := log.start; ; {
		read, _, ok := a.fetchCommittedRecords(sc, log.Partition, at, restoredFetchBytes, requestTimeout/30)
		if !ok {
			return nil, 0, fmt.Errorf("the fetch at offset %d failed", at)
		}
		for _, r := range read.Records {
			delivered[r.Value] = true
		}
		if read.To >= read.LastStable || d.stuckBeforeGap(log.Partition, read.To, read.LastStable) {
			return delivered, read.LastStable, nil
		}
		if read.To == at {
			return nil, 0, fmt.Errorf("the fetch at offset %d of %d returned nothing", at, read.LastStable)
		}
		at = read.To
	}
}

// commitRequested reports whether a transaction may have committed before the backup.
func (d *restoreDrill) commitRequested(t *check.Txn) bool {
	return mayHaveCommitted(t) && t.CommitCall <= int64(d.at)
}

// judgeCommitted requires that a consumer got no record of a transaction that had not committed, and every restored
// record of one that had.
func (d *restoreDrill) judgeCommitted(
	txns []check.Txn, log *restoredLog, delivered map[check.Value]bool, lastStable int64,
) error {
	for i := range txns {
		t := &txns[i]
		for _, w := range t.Writes {
			for j, v := range w.Values {
				at := w.Offset + int64(j)
				if delivered[v] && !d.commitRequested(t) {
					return fmt.Errorf("%s was delivered, but transaction %d had not committed", v, i)
				}
				required := t.Commit == check.OK && log.values[at] == v && !d.removed.allow(log.Partition, at, v)
				if required && !delivered[v] && !log.leftUnfinished(t.ProducerID, at, lastStable) {
					return fmt.Errorf("%s at offset %d was not delivered, but transaction %d has committed", v, at, i)
				}
			}
		}
	}
	return nil
}

// leftUnfinished excuses a known fault: a crash restore does not end the transactions whose markers it has lost. A
// committed record stays invisible if its commit marker is missing, or if it lies behind such a transaction.
func (log *restoredLog) leftUnfinished(producerID, offset, lastStable int64) bool {
	i := slices.IndexFunc(log.markers, func(m restoredMarker) bool {
		return m.ProducerID == producerID && m.Offset > offset
	})
	return i < 0 || !log.markers[i].commits || offset >= lastStable
}

// checkTxnOffsets requires that the offsets of a partition's transformers are those of committed transactions.
func (d *restoreDrill) checkTxnOffsets(a *actor, sc *host.Scope, h *check.TxnHistory, p check.Partition) error {
	for _, client := range d.c.settings.clientsIn(RoleTransformer) {
		if inputOf(client).Partition != p {
			continue
		}
		if _, ok := a.fetchTxnOffset(sc, inputOf(client), false, retriesMax); !ok {
			return errors.New("a transformer's group has no coordinator")
		}
		got := h.Offsets[len(h.Offsets)-1]
		if got.Offset >= 0 && (got.Txn < 0 || got.Txn >= len(h.Txns) || !d.commitRequested(&h.Txns[got.Txn])) {
			d.c.fail(oracleRestore, "group %s has offset %d of transaction %d, which had not committed", got.Group,
				got.Offset, got.Txn)
		}
	}
	return nil
}
