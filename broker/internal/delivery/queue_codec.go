package delivery

import (
	"encoding/binary"
	"iter"
	"math"
	"slices"

	"github.com/weirmq/weir/broker/internal/delivery/queue"
	"github.com/weirmq/weir/broker/partition"
)

func appendNumbers(p []byte, numbers ...uint64) []byte {
	for _, n := range numbers {
		p = binary.AppendUvarint(p, n)
	}
	return p
}

// queueEntryBytesMax bounds the encoding of a queue.Entry.
const queueEntryBytesMax = 5*binary.MaxVarintLen64 + binary.MaxVarintLen32

func appendFlag(p []byte, flag bool) []byte {
	if flag {
		return append(p, 1)
	}
	return append(p, 0)
}

// appendQueueEntries appends the number of entries, and then the entries. It adds 2 to each Lease.Count, so that
// queue.Purged and queue.Done, which are negative, fit an unsigned varint.
func appendQueueEntries(frame []byte, entries iter.Seq[queue.Entry]) []byte {
	start, count := len(frame), uint64(0)
	for e := range entries {
		frame = appendNumbers(frame, uint64(e.Start), uint64(e.Len()), uint64(int64(e.Count)-queue.Purged))
		frame = appendNumbers(frame, uint64(e.Until), uint64(e.First))
		if isExtended(frame) {
			frame = appendNumbers(frame, e.Key)
		}
		count++
	}
	return slices.Insert(frame, start, appendNumbers(nil, count)...)
}

func (r *reader) offset() int64 { return int64(r.Unsigned(queue.MaxOffset)) }
func (r *reader) time() int64   { return int64(r.Unsigned(math.MaxInt64)) }
func (r *reader) index() int32  { return int32(r.Unsigned(math.MaxInt32)) }

func (r *reader) flag() bool { return r.Unsigned(1) == 1 }

// queueEntries yields only valid entries.
func (r *reader) queueEntries(yield func(queue.Entry) bool) {
	for n := r.Count(); n > 0 && !r.Failed(); n-- {
		var e queue.Entry
		e.Start = r.offset()
		e.End = e.Start + r.offset() // an overflow is not Valid
		e.Count = int32(int64(r.Unsigned(math.MaxInt32-queue.Purged)) + queue.Purged)
		e.Until, e.First = r.time(), r.time()
		if r.extended {
			e.Key = r.Unsigned(math.MaxUint64)
		}
		r.Require(!r.Failed() && e.Valid() && yield(e))
	}
}

func appendSummary(p []byte, s *queue.Summary) []byte {
	p = appendNumbers(p, uint64(s.Uncertain), uint64(len(s.Holders)))
	for _, h := range s.Holders {
		p = appendNumbers(p, uint64(h.Broker), uint64(h.Epoch), uint64(h.Session))
	}
	p = appendNumbers(p, uint64(len(s.Spilled)))
	for _, spill := range s.Spilled {
		p = appendNumbers(p, uint64(spill.Due), uint64(spill.Count))
	}
	return p
}

func (r *reader) summary() queue.Summary {
	s := queue.Summary{Uncertain: r.offset()}
	for n := r.Count(); n > 0 && !r.Failed(); n-- {
		s.Holders = append(s.Holders,
			queue.Holder{Broker: r.index(), Epoch: r.offset(), Session: int64(r.Unsigned(math.MaxUint64))})
	}
	for n := r.Count(); n > 0 && !r.Failed(); n-- {
		s.Spilled = append(s.Spilled, queue.Spill{Due: r.time(), Count: r.offset()})
	}
	return s
}

// needsExtension reports whether a ledger has a summary or keys, which only extendedVersion can encode. It is false for
// every ledger that only commands of version 1 have changed.
func needsExtension(l *queue.Ledger) bool { return !l.IsZero() || l.HasKeys() }

func appendLedger(frame []byte, l *queue.Ledger) []byte {
	frame = appendQueueEntries(appendNumbers(frame, uint64(l.Next), uint64(l.Purged)), l.Entries)
	if isExtended(frame) {
		frame = appendSummary(frame, &l.Summary)
	}
	if isClocked(frame) {
		frame = appendNumbers(frame, uint64(l.Written))
	}
	return frame
}

func (r *reader) ledger() queue.Ledger {
	next, purged := r.offset(), r.offset()
	l, at := queue.Ledger{Next: next, Purged: purged}, int64(0)
	for e := range r.queueEntries {
		if e.Count < 0 || e.Start < at || e.End > next {
			break // which fails r
		}
		l.Apply(e)
		at = e.End
	}
	r.Require(purged <= next)
	if r.extended {
		l.Summary = r.summary()
	}
	if r.clocked {
		l.Written = r.time()
	}
	return l
}

func (g QueueGroup) appendTo(p []byte) []byte { return appendString(append(p, g.Topic[:]...), g.Name) }

func (r *reader) queueGroup() (g QueueGroup) {
	copy(g.Topic[:], r.Bytes(len(g.Topic)))
	g.Name = r.Text()
	return g
}

func (c *queueCommand) encode() []byte {
	p := labelIf(c.label != "", extendIf(c.extended, beginFrame(c.kind)))
	p = c.group.appendTo(clockIf(c.written != 0, p))
	p = appendNumbers(p, uint64(c.partition), uint64(c.leaderEpoch), c.stateEpoch, c.sequence)
	p = appendNumbers(appendQueueEntries(p, slices.Values(c.changes)), uint64(c.expires), uint64(len(c.starts)))
	for _, start := range c.starts {
		p = binary.AppendUvarint(p, uint64(start))
	}
	p = binary.AppendUvarint(p, uint64(len(c.epochs)))
	for _, e := range c.epochs {
		p = appendNumbers(p, uint64(e.Epoch), uint64(e.Start))
	}
	if !isExtended(p) {
		return endFrame(p)
	}
	p = appendFlag(appendFlag(p, c.pipelined), c.summary != nil)
	if c.summary != nil {
		p = appendSummary(p, c.summary)
	}
	if isLabelled(p) {
		p = appendString(p, c.label)
	}
	if isClocked(p) {
		p = appendNumbers(p, uint64(c.written))
	}
	return endFrame(p)
}

func isQueueCommand(frame []byte) bool {
	return len(frame) > frameHead && Kind(frame[2]) >= kindQueueLoad && Kind(frame[2]) <= kindQueueDelete
}

func decodeQueueCommand(p []byte) (queueCommand, error) {
	k, r, err := openFrame(p)
	if err != nil {
		return queueCommand{}, err
	}
	r.Require(isQueueCommand(p))
	c := queueCommand{
		kind: k, group: r.queueGroup(), partition: r.index(), leaderEpoch: r.index(),
		stateEpoch: r.Unsigned(math.MaxUint64), sequence: r.Unsigned(math.MaxUint64),
		changes: slices.Collect(r.queueEntries), expires: r.time(), extended: r.extended,
	}
	for n := r.Count(); n > 0 && !r.Failed(); n-- {
		c.starts = append(c.starts, r.offset())
	}
	for n := r.Count(); n > 0 && !r.Failed(); n-- {
		c.epochs = append(c.epochs, partition.EpochStart{Epoch: r.index(), Start: r.offset()})
	}
	c.pipelined = c.extended && r.flag()
	if c.extended && r.flag() {
		c.summary = new(r.summary())
	}
	if r.labelled {
		c.label = r.Text()
	}
	if r.clocked {
		c.written = r.time()
	}
	return c, r.finish()
}

// appendTo appends the table as the last part of a snapshot. An empty table adds nothing, so that releases before
// feature level 6 can read the snapshot.
func (t *queueTable) appendTo(p []byte) []byte {
	ids := t.ids()
	// The first pass finds the frame's version, on which the encoding of every group depends.
	for _, id := range ids {
		p = labelIf(t.groups[id].label != "", p)
		p = clockIf(t.groups[id].keepMs != 0, p)
		for _, x := range t.groups[id].partitions {
			p = clockIf(x.Written != 0, extendIf(needsExtension(&x.Ledger), p))
		}
	}
	for _, id := range ids {
		g := t.groups[id]
		p = appendNumbers(id.appendTo(p), uint64(g.expires), uint64(len(g.partitions)))
		for i := range g.partitions {
			x := &g.partitions[i]
			p = appendLedger(appendNumbers(p, uint64(x.index), uint64(x.leaderEpoch), x.stateEpoch, x.sequence), &x.Ledger)
		}
		if isLabelled(p) {
			p = appendString(p, g.label)
		}
		if isClocked(p) {
			p = appendNumbers(p, uint64(g.keepMs))
		}
	}
	return p
}

// restore reads the rest of a snapshot.
func (t *queueTable) restore(r *reader, lastEpoch uint64) {
	var previous QueueGroup
	for r.More() {
		id := r.queueGroup()
		g := &queueGroupState{expires: r.time()}
		r.Require(len(t.groups) == 0 || previous.compare(id) < 0)
		for n, last := r.Count(), int32(-1); n > 0 && !r.Failed(); n-- {
			p := queuePartition{
				index: r.index(), leaderEpoch: r.index(), stateEpoch: r.Unsigned(lastEpoch),
				sequence: r.Unsigned(math.MaxUint64), Ledger: r.ledger(),
			}
			r.Require(p.index > last)
			g.partitions, last = append(g.partitions, p), p.index
		}
		if r.labelled {
			g.label = r.Text()
		}
		if r.clocked {
			g.keepMs = r.time()
		}
		t.add(id, g)
		previous = id
	}
}
