package workload

import (
	"errors"
	"fmt"
	"slices"

	"github.com/weirmq/weir/broker/node"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/sim/check"
)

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
	return check.Judge(&check.History{Transactions: h, StaleLeases: d.c.history.StaleLeases}, check.Counts{})
}

// visibleWork is what consumers get of the transactions after a restore.
type visibleWork struct {
	values  map[check.Value]bool
	offsets map[check.GroupPartition]check.OffsetRead
}

// checkPartialTransactions requires after a crash restore that every transaction has ended, and that each one is
// visible as a whole, invisible, or listed.
func (d *restoreDrill) checkPartialTransactions(logs []*restoredLog) error {
	return d.withOwnTxnHistory(func(h *check.TxnHistory) error {
		seen := visibleWork{map[check.Value]bool{}, map[check.GroupPartition]check.OffsetRead{}}
		logs = slices.DeleteFunc(slices.Clone(logs), func(l *restoredLog) bool {
			return !slices.Contains(txnPartitions, l.Partition)
		})
		err := d.onEachLog("read committed records of", logs, func(a *actor, sc *host.Scope, log *restoredLog) error {
			if err := d.readCommitted(a, sc, log, seen.values); err != nil {
				return err
			}
			if err := d.judgeCommitted(h.Txns, log, seen.values); err != nil {
				d.c.fail(oracleRestore, "%s: %w; %+v", log.Partition, err, d.report)
			}
			return d.checkTxnOffsets(a, sc, h, log.Partition, seen)
		})
		if err != nil {
			return err
		}
		if err := d.judgePartial(h.Txns, seen); err != nil {
			return blame(oracleRestore, "%w; %+v", err, d.report)
		}
		return nil
	})
}

// readCommitted reads a partition to its end, and adds to delivered.
func (d *restoreDrill) readCommitted(a *actor, sc *host.Scope, log *restoredLog, delivered map[check.Value]bool) error {
	for at := log.start; ; {
		read, _, ok := a.fetchCommittedRecords(sc, log.Partition, at, restoredFetchBytes, requestTimeout/30)
		if !ok {
			return fmt.Errorf("the fetch at offset %d failed", at)
		}
		if read.LastStable < read.HighWatermark {
			d.c.fail(oracleRestore, "a transaction is still open at offset %d of %s; %+v",
				read.LastStable, log.Partition, d.report)
		}
		for _, r := range read.Records {
			delivered[r.Value] = true
		}
		if read.To >= read.LastStable {
			return nil
		}
		if read.To == at {
			return fmt.Errorf("the fetch at offset %d of %d returned nothing", at, read.LastStable)
		}
		at = read.To
	}
}

// commitRequested reports whether a transaction may have committed before the backup.
func (d *restoreDrill) commitRequested(t *check.Txn) bool {
	return mayHaveCommitted(t) && t.CommitCall <= int64(d.at)
}

// judgeCommitted requires that a consumer got no record of a transaction that had not committed, and every restored
// record of one that had, unless its marker was lost.
func (d *restoreDrill) judgeCommitted(txns []check.Txn, log *restoredLog, delivered map[check.Value]bool) error {
	for i := range txns {
		t := &txns[i]
		acknowledged := t.Commit == check.OK && t.CommitReturn <= d.requiredBy()
		for _, w := range t.Writes {
			for j, v := range w.Values {
				at := w.Offset + int64(j)
				if delivered[v] && !d.commitRequested(t) {
					return fmt.Errorf("%s was delivered, but transaction %d had not committed", v, i)
				}
				required := acknowledged && log.values[at] == v && !d.removed.allow(log.Partition, at, v)
				if required && !delivered[v] && (d.isBackup() || !d.lostMarker(log, t.ProducerID, at)) {
					return fmt.Errorf("%s at offset %d was not delivered, but transaction %d has committed", v, at, i)
				}
			}
		}
	}
	return nil
}

// lostMarker reports whether a gap lies between a record and its producer's next marker. The decision may then be
// lost too.
func (d *restoreDrill) lostMarker(log *restoredLog, producerID, offset int64) bool {
	i := slices.IndexFunc(log.markers, func(m check.TxnMarker) bool {
		return m.ProducerID == producerID && m.Offset > offset
	})
	return i >= 0 && slices.ContainsFunc(d.report.Gaps, func(g node.Gap) bool {
		return g.Topic == log.Topic && g.Partition == log.Index && offset < g.From && g.To <= log.markers[i].Offset
	})
}

// judgePartial requires that the restore has listed the producer of each transaction that is visible in part.
func (d *restoreDrill) judgePartial(txns []check.Txn, seen visibleWork) error {
	if d.objects[d.report.Snapshot] == nil {
		return nil // an attempt that failed after it had stored its snapshot has logged the list
	}
	for i := range txns {
		t := &txns[i]
		visible, missing := false, false
		for _, w := range t.Writes {
			for j, v := range w.Values {
				visible = visible || seen.values[v]
				missing = missing || !seen.values[v] && !d.removed.allow(w.Partition, w.Offset+int64(j), v)
			}
		}
		if t.Input != nil {
			got, read := seen.offsets[t.Input.GroupPartition]
			visible, missing = visible || read && got.Txn == i, missing || read && got.Offset < t.Input.To
		}
		if !visible || !missing {
			continue
		}
		if !slices.ContainsFunc(d.report.Transactions.Partial, func(p node.PartialTransactions) bool {
			return p.ProducerID == t.ProducerID
		}) {
			return fmt.Errorf("transaction %d of producer %d is partial, and not listed", i, t.ProducerID)
		}
		d.c.exercised.Add(WorkPartialTxns, 1)
	}
	return nil
}

// checkTxnOffsets requires that the offsets of a partition's transformers are stable, and those of committed
// transactions.
func (d *restoreDrill) checkTxnOffsets(
	a *actor, sc *host.Scope, h *check.TxnHistory, p check.Partition, seen visibleWork,
) error {
	for _, client := range d.c.settings.clientsIn(RoleTransformer) {
		input := inputOf(client)
		if input.Partition != p {
			continue
		}
		if _, ok := a.fetchTxnOffset(sc, input, false, retriesMax); !ok {
			return errors.New("a transformer's group has no coordinator")
		}
		if _, stable := a.fetchTxnOffset(sc, input, true, 0); !stable {
			d.c.fail(oracleRestore, "a transaction still has offsets pending in group %s", input.Group)
		}
		got := h.Offsets[len(h.Offsets)-1]
		if got.Offset >= 0 && (got.Txn < 0 || got.Txn >= len(h.Txns) || !d.commitRequested(&h.Txns[got.Txn])) {
			d.c.fail(oracleRestore, "group %s has offset %d of transaction %d, which had not committed", got.Group,
				got.Offset, got.Txn)
		}
		seen.offsets[input] = got
	}
	return nil
}
