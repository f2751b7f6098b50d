package check

import "slices"

// logFalsifications covers the checkers of History.Ops and History.Transactions.
func logFalsifications() []Falsification {
	return []Falsification{
		{"a produce is acknowledged at another offset", Moved, shiftAcknowledgedOffset},
		{"an acknowledged record is missing from the final log", Lost, dropLastRecord},
		{"an idempotent batch is stored twice", Duplicated, repeatIdempotentRecord},
		{"a fetch skips a record", NotASlice, skipFetchedRecord},
		{"a group reads an offset that nobody committed", StaleOffset, inventCommittedOffset},
		{"an aborted transaction is delivered", AbortedRead, abortDeliveredTransaction},
		{"a transaction reads its own write", PrecommittedRead, deliverOwnWrite},
		{"the last stable offset stops", Hanging, stopLastStableOffset},
	}
}

// lastOp returns the last successful operation that matches, or nil. No trim can have removed what the last produce
// wrote from the final log.
func lastOp(h *History, kind Kind, matches func(*Op) bool) *Op {
	for i := len(h.Ops) - 1; i >= 0; i-- {
		if op := &h.Ops[i]; op.Kind == kind && op.Outcome == OK && matches(op) {
			return op
		}
	}
	return nil
}

// finalLogOf returns the final log that holds the first record of a produce, or nil.
func finalLogOf(h *History, op *Op) *Log {
	holds := func(l Log) bool { return l.Partition == op.Partition && l.at(op.Offset) == op.Values[0] }
	i := slices.IndexFunc(h.Logs, holds)
	if i < 0 {
		return nil
	}
	return &h.Logs[i]
}

func shiftAcknowledgedOffset(h *History) bool {
	op := lastOp(h, Produce, func(op *Op) bool { return finalLogOf(h, op) != nil })
	if op != nil {
		op.Offset++
	}
	return op != nil
}

func dropLastRecord(h *History) bool {
	op := lastOp(h, Produce, func(op *Op) bool { return op.Attempts <= 1 && finalLogOf(h, op) != nil })
	if op != nil {
		log := finalLogOf(h, op)
		log.Values[op.Offset-log.Start] = 0
	}
	return op != nil
}

func repeatIdempotentRecord(h *History) bool {
	op := lastOp(h, Produce, func(op *Op) bool { return op.Idempotent && finalLogOf(h, op) != nil })
	if op != nil {
		log := finalLogOf(h, op)
		log.Values = append(log.Values, op.Values...)
	}
	return op != nil
}

func skipFetchedRecord(h *History) bool {
	op := lastOp(h, Fetch, func(op *Op) bool {
		retained := func(l Log) bool { return l.Partition == op.Partition && l.Start <= op.Offset }
		return len(op.Records) > 2 && slices.ContainsFunc(h.Logs, retained)
	})
	if op != nil {
		op.Records = slices.Delete(slices.Clone(op.Records), 1, 2)
	}
	return op != nil
}

func inventCommittedOffset(h *History) bool {
	op := lastOp(h, FetchCommitted, func(*Op) bool { return true })
	if op != nil {
		op.Offset = offsetMax
	}
	return op != nil
}

func abortDeliveredTransaction(h *History) bool {
	if h.Transactions == nil {
		return false
	}
	for _, log := range h.Transactions.Logs {
		for i := range h.Transactions.Txns {
			t := &h.Transactions.Txns[i]
			delivered := func(w TxnWrite) bool { return slices.Contains(log.Records, Record{w.Offset, w.Values[0]}) }
			if slices.ContainsFunc(t.Writes, delivered) {
				t.Commit = Failed
				return true
			}
		}
	}
	return false
}

func deliverOwnWrite(h *History) bool {
	if h.Transactions == nil {
		return false
	}
	for i := range h.Transactions.Reads {
		read := &h.Transactions.Reads[i]
		if read.Txn == 0 {
			continue
		}
		for _, w := range h.Transactions.Txns[read.Txn-1].Writes {
			if w.Partition == read.Partition && w.Offset == read.From {
				read.Records, read.To = []Record{{w.Offset, w.Values[0]}}, w.Offset+1
				return true
			}
		}
	}
	return false
}

func stopLastStableOffset(h *History) bool {
	if h.Transactions == nil || len(h.Transactions.Logs) == 0 {
		return false
	}
	h.Transactions.Logs[0].HighWatermark++
	return true
}
