package check

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/weirmq/weir/sim/spec"
)

// The violations of transactions.
const (
	NotAtomic    ViolationKind = "NotAtomic"
	ZombieCommit ViolationKind = "ZombieCommit"
	Reprocessed  ViolationKind = "Reprocessed"
	UnstableRead ViolationKind = "UnstableRead"
	Hanging      ViolationKind = "Hanging"
)

// txnRecord is one record that a transaction wrote.
type txnRecord struct {
	Record    // its Offset is -1 if the write was not acknowledged
	partition Partition
	key       string
	txn       int
}

// txnChecker checks a TxnHistory.
type txnChecker struct {
	*TxnHistory
	v       *Verdict
	history *History
	byValue map[Value]txnRecord
	acked   map[Partition][]txnRecord // by offset
	visible []bool                    // by transaction: a consumer saw one of its records, or its offset
	told    []spec.Transaction
}

// transactions checks h.Transactions.
func transactions(h *History, v *Verdict) {
	if h.Transactions == nil {
		return
	}
	c := &txnChecker{TxnHistory: h.Transactions, v: v, history: h, byValue: map[Value]txnRecord{},
		acked: map[Partition][]txnRecord{}, visible: make([]bool, len(h.Transactions.Txns))}
	if err := c.index(); err != nil {
		v.add(Malformed, Partition{}, nil, "%v", err)
		return
	}
	for i := range c.Reads {
		r := &c.Reads[i]
		c.checkDelivered(r.Partition, r.Records, r.Return)
	}
	for i := range c.Logs {
		c.checkDelivered(c.Logs[i].Partition, c.Logs[i].Records, NoReturn)
	}
	c.checkOffsetsCommitted()
	// From here on, the specification has resolved every unknown outcome.
	for i := range c.Logs {
		c.checkFinalLog(&c.Logs[i])
		c.checkLastStable(&c.Logs[i])
	}
	for i := range c.Reads {
		c.checkComplete(&c.Reads[i])
	}
	c.checkOffsetsCurrent()
	c.checkOutcomes()
	c.checkDependencies()
}

func (c *txnChecker) index() error {
	for i := range c.Txns {
		c.told = append(c.told, c.Txns[i].forSpec())
		for _, w := range c.Txns[i].Writes {
			switch {
			case !slices.ContainsFunc(c.Logs, func(l TxnLog) bool { return l.Partition == w.Partition }):
				return fmt.Errorf("%s wrote to %s, which has no final log", c.name(i), w.Partition)
			case len(w.Keys) > 0 && len(w.Keys) != len(w.Values):
				return fmt.Errorf("%s wrote %d values with %d keys", c.name(i), len(w.Values), len(w.Keys))
			}
			for j, value := range w.Values {
				r := txnRecord{Record: Record{Offset: noOffset, Value: value}, partition: w.Partition, txn: i}
				if len(w.Keys) > 0 {
					r.key = w.Keys[j]
				}
				if w.Offset >= 0 {
					r.Offset = w.Offset + int64(j)
					c.acked[w.Partition] = append(c.acked[w.Partition], r)
				}
				c.byValue[value] = r
			}
		}
	}
	for i := range c.Logs {
		slices.SortFunc(c.acked[c.Logs[i].Partition], func(a, b txnRecord) int { return cmp.Compare(a.Offset, b.Offset) })
	}
	return nil
}

func (c *txnChecker) name(txn int) string {
	t := &c.Txns[txn]
	return fmt.Sprintf("transaction %d (%s, producer %d, epoch %d, commit: %s)", txn, t.ID, t.ProducerID,
		t.ProducerEpoch, cmp.Or(t.Commit, "not requested"))
}

// forSpec returns what the transaction's producer has learned.
func (t *Txn) forSpec() spec.Transaction {
	if t.Commit != OK && t.Commit != Unknown {
		return spec.NewTransaction(spec.Never)
	}
	told := spec.NewTransaction(t.CommitCall)
	if t.Commit == OK {
		told.Acknowledge(t.CommitReturn)
	}
	return told
}

func (c *txnChecker) committed(txn int) bool { return c.told[txn].Committed() }

// checkDelivered requires that each record a consumer got belongs there and to a committed transaction.
func (c *txnChecker) checkDelivered(p Partition, records []Record, at int64) {
	for _, got := range records {
		r, known := c.byValue[got.Value]
		if !known {
			c.v.add(Phantom, p, nil, "%s at offset %d was never produced", got.Value, got.Offset)
			continue
		}
		switch early := c.told[r.txn].Shown(at); {
		case early != nil:
			c.v.add(AbortedRead, p, nil, "%s at offset %d, of %s: %v", got.Value, got.Offset, c.name(r.txn), early)
		case r.partition != p || r.Offset != got.Offset:
			c.v.add(Moved, p, nil, "%s is at offset %d, but was acknowledged at offset %d of %s", got.Value, got.Offset,
				r.Offset, r.partition)
		default:
			c.visible[r.txn] = true
		}
	}
}

// omitted returns the committed records in [from, to) that are not among got. Compaction may remove a record once a
// later one with its key satisfies supersedes.
func (c *txnChecker) omitted(p Partition, from, to int64, got []Record, supersedes func(txn int) bool) []txnRecord {
	acked := c.acked[p]
	first, _ := slices.BinarySearchFunc(acked, from, func(r txnRecord, at int64) int { return cmp.Compare(r.Offset, at) })
	var missing []txnRecord
	for i := first; i < len(acked) && acked[i].Offset < to; i++ {
		r := acked[i]
		for len(got) > 0 && got[0].Offset < r.Offset {
			got = got[1:]
		}
		if c.told[r.txn].Skipped() == nil || len(got) > 0 && got[0] == r.Record {
			continue
		}
		replaces := func(later txnRecord) bool { return later.key == r.key && supersedes(later.txn) }
		if r.key != "" && slices.ContainsFunc(acked[i+1:], replaces) {
			c.v.Counts.Compacted++
			continue
		}
		missing = append(missing, r)
	}
	return missing
}

// checkFinalLog requires every record of every committed transaction.
func (c *txnChecker) checkFinalLog(l *TxnLog) {
	end := int64(offsetMax)
	if l.LastStable < l.HighWatermark {
		c.v.add(Hanging, l.Partition, nil, "the last stable offset stays at %d, below the high watermark %d",
			l.LastStable, l.HighWatermark)
		end = l.LastStable
	}
	for _, r := range c.omitted(l.Partition, min(l.Start, l.Deleted), end, l.Records, c.committed) {
		if c.visible[r.txn] {
			c.v.add(NotAtomic, l.Partition, nil, "%s at offset %d is missing, but other parts of %s are visible",
				r.Value, r.Offset, c.name(r.txn))
		} else {
			c.v.add(Lost, l.Partition, nil, "%s at offset %d of %s is missing", r.Value, r.Offset, c.name(r.txn))
		}
	}
}

// checkComplete requires that a fetch skipped no committed record.
func (c *txnChecker) checkComplete(read *CommittedRead) {
	supersedes := func(txn int) bool { return c.told[txn].MayHaveCommitted(read.Return) }
	for _, r := range c.omitted(read.Partition, read.From, read.To, read.Records, supersedes) {
		c.v.add(NotASlice, read.Partition, nil, "the fetch of [%d, %d) at %d skipped %s at offset %d of %s", read.From,
			read.To, read.Return, r.Value, r.Offset, c.name(r.txn))
	}
	c.v.Counts.CommittedReads++
}

func (c *txnChecker) checkOutcomes() {
	for i := range c.Txns {
		switch {
		case c.Txns[i].Fenced && c.told[i].Fenced() != nil:
			c.v.add(ZombieCommit, Partition{}, nil, "%s committed after its producer was fenced", c.name(i))
		case !c.committed(i):
			c.v.Counts.TxnsAborted++
		default:
			c.v.Counts.TxnsCommitted++
		}
		if c.Txns[i].Commit == Unknown {
			c.v.Counts.TxnsUnknown++
		}
	}
}
