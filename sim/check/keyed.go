package check

import (
	"cmp"
	"slices"
)

// The violations of compacted topics.
const (
	LatestValueLost ViolationKind = "LatestValueLost"
	RemovedEarly    ViolationKind = "RemovedEarly"
	DeletedKeyBack  ViolationKind = "DeletedKeyBack"
)

// The work of compaction. Each record counts once.
const (
	WorkCompacted         = "superseded records compacted"
	WorkTombstonesExpired = "tombstones expired"
	WorkCompactedExpired  = "records of compacted topics expired"
)

// keyedEntry is one record of a KeyedWrite, with what the reads have shown about it.
type keyedEntry struct {
	KeyedRecord
	write   *KeyedWrite
	offset  int64 // noOffset if no response has shown it
	visible bool  // the write succeeded, or a consumer has seen it
	shownAt int64 // the latest time after which a read has delivered it; -1: none
	counted bool  // in Verdict.Work
}

type partitionKey struct {
	Partition
	key string
}

// keyedChecker checks a KeyedHistory.
type keyedChecker struct {
	*KeyedHistory
	v       *Verdict
	history *History
	byValue map[Value]*keyedEntry
	byKey   map[partitionKey][]*keyedEntry
	logs    map[Partition][]*keyedEntry // the visible records, by offset
}

// newKeyedChecker checks the delivered records, and resolves unknown outcomes by them.
func newKeyedChecker(h *History, v *Verdict) *keyedChecker {
	c := &keyedChecker{KeyedHistory: h.Features.Keyed, v: v, history: h, byValue: map[Value]*keyedEntry{},
		byKey: map[partitionKey][]*keyedEntry{}, logs: map[Partition][]*keyedEntry{}}
	c.index()
	for i := range c.Reads {
		c.checkDelivered(&c.Reads[i])
	}
	c.orderLogs()
	return c
}

func checkKeyed(h *History, v *Verdict) {
	c := newKeyedChecker(h, v)
	starts := map[Partition]int64{}
	for i := range c.Reads {
		read := &c.Reads[i]
		if from := starts[read.Partition]; read.LogStart > from {
			c.checkTrimmed(read, from)
			starts[read.Partition] = read.LogStart
		}
		c.checkComplete(read)
	}
}

func (c *keyedChecker) index() {
	for i := range c.Writes {
		w := &c.Writes[i]
		for j, record := range w.Records {
			e := &keyedEntry{KeyedRecord: record, write: w, offset: noOffset, visible: w.Outcome == OK, shownAt: -1}
			if w.Offset >= 0 {
				e.offset = w.Offset + int64(j)
			}
			key := partitionKey{w.Partition, e.Key}
			c.byValue[e.Value] = e
			c.byKey[key] = append(c.byKey[key], e)
		}
	}
}

// checkDelivered requires that each record of a fetch was written there, and was not aborted.
func (c *keyedChecker) checkDelivered(read *KeyedRead) {
	p := read.Partition
	for _, got := range read.Records {
		e := c.byValue[got.Value]
		switch {
		case e == nil:
			c.v.add(Phantom, p, nil, "%s at offset %d was never produced", got.Value, got.Offset)
		case e.write.Outcome == Failed || e.write.Call > read.Return:
			c.v.add(AbortedRead, p, nil, "%s at offset %d was delivered, but had not committed", got.Value, got.Offset)
		case e.write.Partition != p || e.offset != noOffset && e.offset != got.Offset:
			c.v.add(Moved, p, nil, "%s is at offset %d, but was at offset %d of %s", got.Value, got.Offset, e.offset,
				e.write.Partition)
		default:
			e.shownAt = max(e.shownAt, c.history.earliestEffect(read.Call, read.Return))
			c.resolve(e, got.Offset)
		}
	}
}

// resolve places the whole batch of a record that was seen at an offset.
func (c *keyedChecker) resolve(seen *keyedEntry, offset int64) {
	if seen.visible && seen.offset == offset {
		return
	}
	base := offset - int64(slices.Index(seen.write.Records, seen.KeyedRecord))
	for i, record := range seen.write.Records {
		e := c.byValue[record.Value]
		e.offset = base + int64(i)
		e.visible = true
	}
}

func (c *keyedChecker) orderLogs() {
	var partitions []Partition
	for i := range c.Writes {
		w := &c.Writes[i]
		if !slices.Contains(partitions, w.Partition) {
			partitions = append(partitions, w.Partition)
		}
		for _, record := range w.Records {
			if e := c.byValue[record.Value]; e.visible {
				c.logs[w.Partition] = append(c.logs[w.Partition], e)
			}
		}
	}
	for _, p := range partitions {
		log := c.logs[p]
		slices.SortStableFunc(log, func(a, b *keyedEntry) int { return cmp.Compare(a.offset, b.offset) })
		for i := 1; i < len(log); i++ {
			if log[i].offset == log[i-1].offset {
				c.v.add(OffsetReused, p, nil, "offset %d has %s and %s", log[i].offset, log[i-1].Value, log[i].Value)
			}
		}
	}
}

// between returns the visible records of p in [from, to).
func (c *keyedChecker) between(p Partition, from, to int64) []*keyedEntry {
	log := c.logs[p]
	search := func(offset int64) int {
		i, _ := slices.BinarySearchFunc(log, offset, func(e *keyedEntry, at int64) int { return cmp.Compare(e.offset, at) })
		return i
	}
	return log[search(from):search(max(from, to))]
}

// checkTrimmed requires a reason for the removal of each record in [from, read.LogStart).
func (c *keyedChecker) checkTrimmed(read *KeyedRead, from int64) {
	for _, d := range c.Deletions {
		if d.Partition == read.Partition && d.Call <= read.Return {
			from = max(from, d.Offset)
		}
	}
	for _, e := range c.between(read.Partition, from, read.LogStart) {
		switch {
		case c.Retention == 0:
			c.v.add(Lost, read.Partition, nil, "the log starts at offset %d, but no retention limit or DeleteRecords "+
				"request covers offset %d", read.LogStart, e.offset)
			return
		case e.write.Transactional && read.Return-e.write.Call < c.ReadTime:
			c.v.add(Lost, read.Partition, nil, "the log starts at offset %d, but consumers have had no time to read "+
				"the transaction at offset %d", read.LogStart, e.offset)
			return
		case read.Return+read.ClockError-e.write.Timestamp >= c.Retention:
			c.count(e, WorkCompactedExpired)
		default:
			c.checkRemoved(e, read)
		}
	}
}

// checkComplete requires a reason for each record that a fetch skipped, and that a final read has reached them all.
func (c *keyedChecker) checkComplete(read *KeyedRead) {
	got := read.Records
	for _, e := range c.between(read.Partition, read.From, read.To) {
		for len(got) > 0 && got[0].Offset < e.offset {
			got = got[1:]
		}
		if len(got) == 0 || got[0].Value != e.Value {
			c.checkRemoved(e, read)
		}
	}
	if !read.Last {
		return
	}
	for _, e := range c.between(read.Partition, read.To, offsetMax) {
		if e.write.Outcome == OK {
			c.v.add(Lost, read.Partition, nil, "the log ends at offset %d, but %s was acknowledged at offset %d", read.To,
				e.Value, e.offset)
			return
		}
	}
}

// checkRemoved requires that compaction was allowed to remove a record before a read returned.
func (c *keyedChecker) checkRemoved(e *keyedEntry, read *KeyedRead) {
	superseded := false
	for _, later := range c.byKey[partitionKey{read.Partition, e.Key}] {
		if !maySupersede(later, e, read) {
			continue
		}
		superseded = true
		if c.mayCompact(later, 0, read) {
			c.count(e, WorkCompacted)
			return
		}
	}
	switch {
	case e.Tombstone && c.mayCompact(e, c.DeleteRetention, read):
		c.count(e, WorkTombstonesExpired)
		c.checkStaysDeleted(e, read)
	case e.Tombstone || superseded:
		c.v.add(RemovedEarly, read.Partition, nil, "%s (key %q, tombstone: %v) at offset %d is gone at %d, before the "+
			"topic's settings allow it", e.Value, e.Key, e.Tombstone, e.offset, read.Return)
	default:
		c.v.add(LatestValueLost, read.Partition, nil, "%s at offset %d is gone at %d, but no later record has key %q",
			e.Value, e.offset, read.Return, e.Key)
	}
}

// maySupersede reports whether later can have been a committed successor of e by the end of a read.
func maySupersede(later, e *keyedEntry, read *KeyedRead) bool {
	if later.write.Outcome == Failed || later.write.Call > read.Return {
		return false
	}
	if later.offset != noOffset && later.offset <= e.offset {
		return false
	}
	// A final read would have seen a successor that is still there. Only a tombstone leaves without one of its own.
	return later.visible || later.Tombstone || !read.Final
}

// mayCompact reports whether a cleaning can have passed over e, and another can have run delay later, by the end of a
// read.
func (c *keyedChecker) mayCompact(e *keyedEntry, delay int64, read *KeyedRead) bool {
	first := c.enabledFrom(max(e.write.Call, e.write.Timestamp+c.MinLag-read.ClockError))
	return c.enabledFrom(first+max(0, delay-read.ClockError)) <= read.Return
}

// enabledFrom returns the first time, from at on, at which compaction may have been enabled.
func (c *keyedChecker) enabledFrom(at int64) int64 {
	for _, period := range c.Disabled {
		if period.From < at && at < period.To {
			return period.To
		}
	}
	return at
}

// checkStaysDeleted requires that no older value of a key is delivered together with, or after, a read that lacks its
// tombstone.
func (c *keyedChecker) checkStaysDeleted(tombstone *keyedEntry, read *KeyedRead) {
	for _, older := range c.byKey[partitionKey{read.Partition, tombstone.Key}] {
		if !older.visible || older.Tombstone || older.offset >= tombstone.offset {
			continue
		}
		afterwards := older.shownAt > read.Return
		if afterwards || slices.Contains(read.Records, Record{older.offset, older.Value}) {
			c.v.add(DeletedKeyBack, read.Partition, nil, "the tombstone of key %q at offset %d is gone at %d, but %s "+
				"at offset %d is still delivered", older.Key, tombstone.offset, read.Return, older.Value, older.offset)
			return
		}
	}
}

func (c *keyedChecker) count(e *keyedEntry, work string) {
	if !e.counted {
		e.counted = true
		c.v.Work.Add(work, 1)
	}
}

func keyedFalsifications() []Falsification {
	return []Falsification{{"the latest value of a key is missing", LatestValueLost, dropLatestValue}}
}

// dropLatestValue removes from a final read a value that no other record can have superseded.
func dropLatestValue(h *History) bool {
	if h.Features.Keyed == nil {
		return false
	}
	c := newKeyedChecker(h, &Verdict{})
	for i := range c.Reads {
		read := &c.Reads[i]
		at := slices.IndexFunc(read.Records, func(got Record) bool {
			e := c.byValue[got.Value]
			supersedes := func(later *keyedEntry) bool { return maySupersede(later, e, read) }
			return !e.Tombstone && !slices.ContainsFunc(c.byKey[partitionKey{read.Partition, e.Key}], supersedes)
		})
		if read.Final && at >= 0 {
			read.Records = slices.Delete(read.Records, at, at+1)
			return true
		}
	}
	return false
}
