package check

// checkOffsetsCommitted requires that each offset a client read belongs to a committed transaction.
func (c *txnChecker) checkOffsetsCommitted() {
	for _, r := range c.Offsets {
		if r.Offset == noOffset {
			continue
		}
		var in *TxnInput
		if r.Txn >= 0 && r.Txn < len(c.Txns) {
			in = c.Txns[r.Txn].Input
		}
		switch {
		case in == nil || in.GroupPartition != r.GroupPartition || in.To != r.Offset:
			c.v.add(Phantom, r.Partition, nil, "group %s has offset %d, which transaction %d did not send", r.Group,
				r.Offset, r.Txn)
		case !c.mayHaveCommitted(r.Txn, r.Return):
			c.v.add(AbortedRead, r.Partition, nil, "group %s has offset %d, but %s had not committed", r.Group, r.Offset,
				c.name(r.Txn))
		default:
			c.visible[r.Txn] = true
		}
	}
}

// checkOffsetsCurrent requires that committed transactions consume their input exactly once, and that a stable offset
// includes every transaction known to have committed before it was requested.
func (c *txnChecker) checkOffsetsCurrent() {
	knownAt := c.commitsKnownAt()
	consumed := map[GroupPartition]int64{}
	for i := range c.Txns {
		in := c.Txns[i].Input
		if in == nil || !c.committed(i) {
			continue
		}
		for _, r := range c.Offsets {
			if r.Stable && r.GroupPartition == in.GroupPartition && r.Call > knownAt[i] && r.Offset < in.To {
				c.v.add(NotAtomic, r.Partition, nil, "group %s has stable offset %d at %d, after %s committed offset %d",
					r.Group, r.Offset, r.Call, c.name(i), in.To)
				break
			}
		}
		if at := consumed[in.GroupPartition]; in.From != at {
			c.v.add(Reprocessed, in.Partition, nil, "%s consumed [%d, %d), but earlier ones had consumed up to %d",
				c.name(i), in.From, in.To, at)
		}
		consumed[in.GroupPartition] = in.To
	}
}

// commitsKnownAt returns, by transaction, when a client first learned that it had committed.
func (c *txnChecker) commitsKnownAt() []int64 {
	at := make([]int64, len(c.Txns))
	for i := range c.Txns {
		if at[i] = NoReturn; c.Txns[i].Commit == OK {
			at[i] = c.Txns[i].CommitReturn
		}
	}
	for i := range c.Reads {
		for _, got := range c.Reads[i].Records {
			if r, known := c.byValue[got.Value]; known {
				at[r.txn] = min(at[r.txn], c.Reads[i].Return)
			}
		}
	}
	return at
}
