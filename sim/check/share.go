package check

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
)

// The violations of share groups, besides Phantom, Moved and AbortedRead.
const (
	ShareRedelivered ViolationKind = "ShareRedelivered" // a record was delivered after it was accepted or rejected
	ShareTwoHolders  ViolationKind = "ShareTwoHolders"  // a record was delivered while a member had its lock
	ShareNotHolder   ViolationKind = "ShareNotHolder"   // a member acknowledged a record without its lock
	ShareCount       ViolationKind = "ShareCount"       // a delivery count is too low or too high
	ShareSkipped     ViolationKind = "ShareSkipped"     // a group passed a record that it had not finished
	ShareBeforeStart ViolationKind = "ShareBeforeStart" // a record from before the group's start was delivered
	ShareOffset      ViolationKind = "ShareOffset"      // a start offset went back, or a lag is wrong
)

// The names in Verdict.Work that share groups count.
const (
	WorkShareFinished     = "share records accepted or rejected"
	WorkShareRedeliveries = "share records redelivered"
	WorkShareExhausted    = "share records released at the delivery limit"
	WorkShareRenewed      = "share locks renewed"
	WorkShareRefused      = "share acknowledgements refused"
	WorkShareAdded        = "share records of added partitions"
	WorkShareOffsets      = "share start offsets read"
)

// shareRecord is what one group did with one offset.
type shareRecord struct {
	offset     int64
	value      Value
	write      *ShareWrite // nil if no producer is known to have written it
	deliveries []*ShareDelivery
	acks       []*ShareAck
	trimmedAt  int64 // when its deletion was first requested, or NoReturn
}

// sharePartition checks one partition for one group.
type sharePartition struct {
	*ShareHistory
	v         *Verdict
	history   *History
	group     *ShareGroup
	partition Partition
	records   map[int64]*shareRecord
	lost      []ShareLostFetch
	reads     []*ShareOffsetRead
	// startedAt is when the group was first seen to have state for the partition, or NoReturn.
	startedAt int64
	// added says that the partition was added to the topic after the group had subscribed to it.
	added bool
}

func checkShares(h *History, v *Verdict) {
	s := h.Features.Shares
	writes := map[Value]*ShareWrite{}
	for i := range s.Writes {
		for _, value := range s.Writes[i].Values {
			writes[value] = &s.Writes[i]
		}
	}
	for i := range s.Groups {
		for _, p := range splitShareGroup(h, &s.Groups[i], v) {
			records := slices.SortedFunc(maps.Values(p.records),
				func(a, b *shareRecord) int { return cmp.Compare(a.offset, b.offset) })
			for _, r := range records {
				p.checkValues(r, writes)
				p.checkDeliveries(r)
				p.checkAcks(r)
			}
			p.checkProgress(records)
		}
	}
}

// splitShareGroup sorts the events of a group by partition and offset.
func splitShareGroup(h *History, g *ShareGroup, v *Verdict) (list []*sharePartition) {
	s := h.Features.Shares
	lost := slices.DeleteFunc(slices.Clone(s.LostFetches), func(f ShareLostFetch) bool { return f.Group != g.Name })
	of := func(partition Partition) *sharePartition {
		i := slices.IndexFunc(list, func(p *sharePartition) bool { return p.partition == partition })
		if i >= 0 {
			return list[i]
		}
		list = append(list, &sharePartition{ShareHistory: s, v: v, history: h, group: g, partition: partition,
			records: map[int64]*shareRecord{}, lost: lost, startedAt: NoReturn})
		return list[len(list)-1]
	}
	for i := range s.Writes {
		w := &s.Writes[i]
		for k := 0; k < len(w.Values) && w.Offset >= 0; k++ {
			r := of(w.Partition).record(w.Offset + int64(k))
			r.write, r.value = w, w.Values[k]
		}
	}
	topicStartedAt := cmp.Or(g.Joined, NoReturn)
	started := func(p *sharePartition, at int64) {
		p.startedAt, topicStartedAt = min(p.startedAt, at), min(topicStartedAt, at)
	}
	for i := range s.Deliveries {
		if d := &s.Deliveries[i]; d.Group == g.Name {
			r := of(d.Partition).record(d.Offset)
			r.deliveries = append(r.deliveries, d)
			started(of(d.Partition), d.Return)
		}
	}
	for i := range s.Acks {
		if a := &s.Acks[i]; a.Group == g.Name {
			r := of(a.Partition).record(a.Offset)
			r.acks = append(r.acks, a)
		}
	}
	for i := range s.Offsets {
		if read := &s.Offsets[i]; read.Group == g.Name {
			p := of(read.Partition)
			p.reads = append(p.reads, read)
			if read.Start >= 0 {
				started(p, read.Return)
			}
		}
	}
	for _, p := range list {
		p.added = s.Added[p.partition.Index] > topicStartedAt
	}
	return list
}

func (p *sharePartition) record(offset int64) *shareRecord {
	r := p.records[offset]
	if r == nil {
		r = &shareRecord{offset: offset, trimmedAt: NoReturn}
		p.records[offset] = r
		for _, t := range p.Trims {
			if t.Partition == p.partition && t.Offset > offset {
				r.trimmedAt = min(r.trimmedAt, t.Call)
			}
		}
	}
	return r
}

func (p *sharePartition) report(kind ViolationKind, r *shareRecord, format string, args ...any) {
	p.v.add(kind, p.partition, nil, "group %s, offset %d: %s", p.group.Name, r.offset, fmt.Sprintf(format, args...))
}

// checkValues requires that each delivery has the record that was produced, and that the group may see it.
func (p *sharePartition) checkValues(r *shareRecord, writes map[Value]*ShareWrite) {
	for _, d := range r.deliveries {
		w := writes[d.Value]
		switch {
		case w == nil || w.Partition != p.partition || w.Call > d.Return:
			p.report(Phantom, r, "%s got %s, which was not produced to this partition", d.Member, d.Value)
			continue
		case r.write != nil && r.value != d.Value, r.write == nil && w.Offset >= 0:
			p.report(Moved, r, "%s got %s, which belongs to another offset", d.Member, d.Value)
			continue
		case p.group.ReadCommitted && (w.Commit == Failed || w.CommitCall > d.Return):
			p.report(AbortedRead, r, "%s got %s at %d, whose transaction had not committed", d.Member, d.Value, d.Return)
		case r.offset < p.group.Starts[p.partition.Index] || p.precedesGroup(w):
			p.report(ShareBeforeStart, r, "%s got %s, which is before the group's start", d.Member, d.Value)
		}
		r.write, r.value = w, d.Value
	}
}

// precedesGroup reports whether a group that starts at the latest offset must start after w.
func (p *sharePartition) precedesGroup(w *ShareWrite) bool {
	began := p.group.Began
	if _, added := p.Added[p.partition.Index]; added { // it may have been added after the group had subscribed
		began = cmp.Or(p.group.Joining, began)
	}
	if !p.group.Latest || w.Offset < 0 || w.Return >= p.history.earliestEffect(began, p.startedAt) {
		return false
	}
	// With read_committed, the latest offset is that of the first open transaction.
	return !p.group.ReadCommitted || !slices.ContainsFunc(p.Writes, func(t ShareWrite) bool {
		return t.Partition == p.partition && t.Commit != "" && t.Call <= w.Return
	})
}

// checkDeliveries checks the delivery counts and the locks of a record.
func (p *sharePartition) checkDeliveries(r *shareRecord) {
	if len(r.deliveries) > 0 && p.added {
		p.v.Work.Add(WorkShareAdded, 1)
	}
	for _, d := range r.deliveries {
		possible := len(p.lostAfter(0, d.Return))
		for _, other := range r.deliveries {
			if other.Call <= d.Return {
				possible++
			}
			if other != d && other.LeaderEpoch == d.LeaderEpoch && d.HeldUntil > 0 {
				p.checkLock(r, d, other)
			}
		}
		if d.Count < 1 || d.Count > p.group.DeliveryLimit || p.Complete && int(d.Count) > possible {
			p.report(ShareCount, r, "%s got delivery count %d after at most %d deliveries, with a limit of %d",
				d.Member, d.Count, possible, p.group.DeliveryLimit)
		}
		if d.Count > 1 {
			p.v.Work.Add(WorkShareRedeliveries, 1)
		}
	}
}

// checkLock compares two deliveries by the same leader.
func (p *sharePartition) checkLock(r *shareRecord, d, other *ShareDelivery) {
	later := other.Call >= d.Return
	switch {
	case d.Return <= other.Return && other.Return < d.HeldUntil && (later || other.Return < other.HeldUntil):
		p.report(ShareTwoHolders, r, "%s got it at %d, while %s held it from %d to %d", other.Member, other.Return,
			d.Member, d.Return, d.HeldUntil)
	case later && other.Count <= d.Count:
		p.report(ShareCount, r, "leader epoch %d gave it delivery count %d at %d, and %d at %d", d.LeaderEpoch, d.Count,
			d.Return, other.Count, other.Return)
	}
}

// lostAfter returns the ascending call times, up to before, of the lost fetches that may have acquired after a time.
func (p *sharePartition) lostAfter(after, before int64) (calls []int64) {
	for _, f := range p.lost {
		if f.Until >= after && f.Call <= before {
			calls = append(calls, f.Call)
		}
	}
	slices.Sort(calls)
	return calls
}

func (a *ShareAck) finishes() bool { return a.Type == ShareAccept || a.Type == ShareReject }

// checkAcks checks what each successful acknowledgement of a record promises.
func (p *sharePartition) checkAcks(r *shareRecord) {
	for _, a := range r.acks {
		if a.Outcome == Failed {
			p.v.Work.Add(WorkShareRefused, 1)
		}
		if a.Outcome != OK {
			continue
		}
		// Deliveries that began after since come after the acknowledgement, and count deliveries have ended by then.
		since, count := a.Return, int16(1)
		if p.Complete && a.Return < r.trimmedAt { // a broker ignores the acknowledgement of a deleted record
			held := p.checkHolder(r, a)
			if held == nil {
				continue
			}
			since, count = held.Return, held.Count
		}
		p.countAck(a, count)
		for _, d := range r.deliveries {
			switch {
			case d.Call < since:
			case a.finishes():
				p.report(ShareRedelivered, r, "%s got it at %d, although the %s of %s succeeded at %d", d.Member, d.Return,
					a.Type, a.Member, a.Return)
			case a.Type == ShareRelease && d.Count <= count:
				p.report(ShareCount, r, "%s got delivery count %d at %d, although delivery %d was released at %d", d.Member,
					d.Count, d.Return, count, a.Return)
			}
		}
		if a.finishes() && a.Return < r.trimmedAt {
			p.checkFinishedOnce(r, a)
		}
	}
}

func (p *sharePartition) countAck(a *ShareAck, count int16) {
	switch {
	case a.finishes():
		p.v.Work.Add(WorkShareFinished, 1)
	case a.Type == ShareRenew:
		p.v.Work.Add(WorkShareRenewed, 1)
	case count == p.group.DeliveryLimit:
		p.v.Work.Add(WorkShareExhausted, 1)
	}
}

func (p *sharePartition) checkFinishedOnce(r *shareRecord, a *ShareAck) {
	for _, b := range r.acks[:slices.Index(r.acks, a)] {
		if b.Outcome == OK && b.finishes() && b.Return < r.trimmedAt {
			p.report(ShareRedelivered, r, "%s finished it at %d, and %s at %d", b.Member, b.Return, a.Member, a.Return)
		}
	}
}

// checkHolder returns the delivery that a successful acknowledgement belongs to, or reports that its lock had ended.
func (p *sharePartition) checkHolder(r *shareRecord, a *ShareAck) (held *ShareDelivery) {
	for _, d := range r.deliveries {
		if d.Member == a.Member && d.Return <= a.Call && (held == nil || d.Return > held.Return) {
			held = d
		}
	}
	refuse := func(reason string) *ShareDelivery {
		p.report(ShareNotHolder, r, "the %s of %s succeeded at %d, although %s", a.Type, a.Member, a.Return, reason)
		return nil
	}
	if held == nil {
		return refuse("it had not acquired the record")
	}
	lockedAt := held.Return
	for _, b := range r.acks {
		if b == a || b.Member != a.Member || b.Outcome == Failed || b.Call < held.Return || b.Call >= a.Call {
			continue
		}
		if b.Type == ShareRenew {
			lockedAt = max(lockedAt, b.Return)
		} else if b.Outcome == OK {
			return refuse("it had acknowledged the record before")
		}
	}
	if p.group.LockMax > 0 && a.Call > lockedAt+p.group.LockMax {
		return refuse(fmt.Sprint("its lock from ", lockedAt, " had expired"))
	}
	for _, d := range r.deliveries {
		// A renewal writes nothing, so a leader that was replaced may still grant it.
		if d.Call >= held.Return && d.Return < a.Call && (a.Type != ShareRenew || d.LeaderEpoch == held.LeaderEpoch) {
			return refuse(fmt.Sprint(d.Member, " had acquired the record at ", d.Return))
		}
	}
	return held
}
