package check

import "math"

// WorkTxnReads counts the reads inside transactions that the search for cycles has seen.
const WorkTxnReads = "reads inside transactions"

// checkDependencies looks for Jepsen's precommitted-read and for its cycles, with each transaction as one node.
func (c *txnChecker) checkDependencies() {
	h := &History{}
	for i := range c.Logs {
		h.Logs = append(h.Logs, Log{Partition: c.Logs[i].Partition}) // acknowledgements and reads give the order
	}
	for i := range c.Txns {
		h.Ops = c.appendOps(h.Ops, i)
	}
	for _, r := range c.Reads {
		if r.Txn <= 0 || r.Txn > int64(len(c.Txns)) {
			continue
		}
		c.v.Work.Add(WorkTxnReads, 1)
		h.Ops = append(h.Ops, Op{Kind: Fetch, Outcome: OK, Client: c.clientOf(int(r.Txn - 1)), Txn: r.Txn,
			Call: r.Call, Return: r.Return, Partition: r.Partition, Offset: r.From, Records: r.Records, ReadCommitted: true})
	}
	j := &jepsen{x: buildIndex(h, &Verdict{}), found: map[ViolationKind][]Example{}}
	for n := range j.x.parts {
		j.vs = append(j.vs, j.x.versionsOf(n))
		j.reads(n)
	}
	j.cycles()
	for _, kind := range []ViolationKind{PrecommittedRead, G1c, G1cProcess, G1cRealtime} {
		for _, e := range j.found[kind] {
			if !e.allowed {
				c.v.add(kind, e.Partition, nil, "%s (counting from 1)", e.Text)
			}
		}
	}
}

// appendOps appends the acknowledged writes of a transaction, and its end.
func (c *txnChecker) appendOps(ops []Op, txn int) []Op {
	t := &c.Txns[txn]
	op := Op{Kind: Produce, Outcome: OK, Client: c.clientOf(txn), Txn: int64(txn + 1)}
	for _, w := range t.Writes {
		if w.Offset >= 0 && w.Return > 0 {
			op.Partition, op.Offset, op.Values = w.Partition, w.Offset, w.Values
			op.Call, op.Return = w.Call, w.Return
			ops = append(ops, op)
		}
	}
	end := Op{Kind: TxnEnd, Outcome: OK, Client: op.Client, Txn: op.Txn, Abort: !c.committed(txn),
		Call: t.CommitCall, Return: max(t.CommitCall, t.CommitReturn)}
	if t.Commit == Unknown && !end.Abort {
		end.Outcome = Unknown
	}
	return append(ops, end)
}

// clientOf gives a transaction whose client is unknown one of its own.
func (c *txnChecker) clientOf(txn int) int32 {
	if client := c.Txns[txn].Client; client != 0 {
		return client
	}
	return math.MinInt32 + int32(txn)
}
