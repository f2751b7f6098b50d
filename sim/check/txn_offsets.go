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
		if in == nil || in.GroupPartition != r.GroupPartition || in.To != r.Offset {
			c.v.add(Phantom, r.Partition, nil, "group %s has offset %d, which transaction %d did not send", r.Group,
				r.Offset, r.Txn)
		} else if early := c.told[r.Txn].Shown(r.Return); early != nil {
			c.v.add(AbortedRead, r.Partition, nil, "group %s has offset %d, of %s: %v", r.Group, r.Offset, c.name(r.Txn), early)
		} else {
			c.visible[r.Txn] = true
		}
	}
}

// checkOffsetsCurrent requires that committed transactions consume their input exactly once, and that a stable offset
// includes every transaction known to have committed before it was requested.
func (c *txnChecker) checkOffsetsCurrent() {
	consumed := map[GroupPartition]int64{}
	for i := range c.Txns {
		in := c.Txns[i].Input
		if in == nil || !c.committed(i) {
			continue
		}
		for _, r := range c.Offsets {
			if !r.Stable || r.GroupPartition != in.GroupPartition {
				continue
			}
			if stale := c.told[i].OffsetRead(r.Call, r.Offset, in.To); stale != nil {
				c.v.add(NotAtomic, r.Partition, nil, "group %s, %s: %v", r.Group, c.name(i), stale)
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
