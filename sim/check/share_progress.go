package check

import "slices"

// shareFate bounds when a group finished with a record. NoReturn means never.
type shareFate struct {
	*shareRecord
	notBefore int64
	confirmed int64
}

// checkProgress checks the start offsets and lags of a partition, and that a drained group left nothing.
func (p *sharePartition) checkProgress(records []*shareRecord) {
	var fates []shareFate
	for _, r := range records {
		if !p.owes(r) {
			continue
		}
		f := shareFate{r, p.earliestFinish(r), confirmedFinish(r)}
		fates = append(fates, f)
		if p.group.Drained && f.notBefore == NoReturn {
			p.report(ShareSkipped, r, "%s is unfinished after %d deliveries, and no member gets it", r.value, len(r.deliveries))
		}
	}
	for _, read := range p.reads {
		p.v.Work.Add(WorkShareOffsets, 1)
		p.checkStart(read, fates)
		if read.Start >= 0 && read.Lag >= 0 && !p.history.MayBeStale(read.Call, read.Return) {
			p.checkLag(read, fates)
		}
	}
}

// owes reports whether the group has to deliver a record.
func (p *sharePartition) owes(r *shareRecord) bool {
	switch {
	case r.write == nil || r.offset < p.group.Starts[p.partition.Index]:
		return false
	case len(r.deliveries) > 0:
		return true
	case p.group.ReadCommitted && r.write.Commit != "" && r.write.Commit != OK:
		return false
	case !p.group.Latest || p.added || r.write.Call > p.startedAt:
		return true
	}
	notPassed := func(read *ShareOffsetRead) bool { return read.Start >= 0 && read.Start <= r.offset }
	return slices.ContainsFunc(p.reads, notPassed)
}

// earliestFinish returns the first time at which a record may have been accepted, rejected, deleted or delivered for
// the last time.
func (p *sharePartition) earliestFinish(r *shareRecord) int64 {
	at := r.trimmedAt
	for _, a := range r.acks {
		if a.finishes() && a.Outcome != Failed {
			at = min(at, a.Call)
		}
	}
	exhaust := func(since int64, count int16) {
		left := int(p.group.DeliveryLimit - count)
		if left <= 0 {
			at = min(at, since)
		} else if lost := p.lostAfter(since, at); len(lost) >= left {
			at = min(at, max(since, lost[left-1]))
		}
	}
	exhaust(r.write.Call, 0)
	for _, d := range r.deliveries {
		exhaust(d.Call, d.Count)
	}
	return at
}

// confirmedFinish returns when an accept or a reject of a record succeeded.
func confirmedFinish(r *shareRecord) int64 {
	at := int64(NoReturn)
	for _, a := range r.acks {
		if a.finishes() && a.Outcome == OK {
			at = min(at, a.Return)
		}
	}
	return at
}

func (p *sharePartition) checkStart(read *ShareOffsetRead, fates []shareFate) {
	least, reset := p.group.Starts[p.partition.Index]
	if !reset && read.Call <= p.startedAt {
		least = -1
	}
	for _, earlier := range p.reads {
		if earlier.Return < read.Call {
			least = max(least, earlier.Start)
		}
	}
	for _, f := range fates {
		if f.offset == read.Start && f.confirmed < read.Call {
			least = max(least, f.offset+1)
		}
		if f.offset < read.Start && f.notBefore > read.Return {
			p.report(ShareSkipped, f.shareRecord, "the start offset is %d at %d, while %s is unfinished", read.Start,
				read.Return, f.value)
			break
		}
	}
	if read.Start < least && !p.history.MayBeStale(read.Call, read.Return) {
		p.v.add(ShareOffset, p.partition, nil, "group %s: the start offset is %d in a read that began at %d, after it had "+
			"reached %d", p.group.Name, read.Start, read.Call, least)
	}
}

// checkLag bounds a lag by the records that were certainly unfinished, and by those that may have been.
func (p *sharePartition) checkLag(read *ShareOffsetRead, fates []shareFate) {
	least, most, markers := int64(0), -read.Start, false
	for i := range p.Writes {
		if w := &p.Writes[i]; w.Partition == p.partition && w.Call <= read.Return {
			most += int64(len(w.Values))
			markers = markers || w.Commit != "" // a retry may write any number of them
		}
	}
	for _, f := range fates {
		switch {
		case f.offset < read.Start:
		case f.confirmed < read.Call:
			most--
		case f.notBefore > read.Return && f.write.Offset >= 0 && f.write.Return < read.Call:
			least++
		}
	}
	if read.Lag < least || read.Lag > most && !markers {
		p.v.add(ShareOffset, p.partition, nil, "group %s: the lag from offset %d is %d at %d, expected %d to %d",
			p.group.Name, read.Start, read.Lag, read.Return, least, most)
	}
}

func shareFalsifications() []Falsification {
	return []Falsification{
		{"an accepted share record is delivered again", ShareRedelivered, falsifyAccepted(redeliverAccepted)},
		{"a share record is accepted by another member", ShareNotHolder, falsifyAccepted(acceptAsStranger)},
		{"a share record has two holders", ShareTwoHolders, deliverToSecondHolder},
		{"a share group's start offset goes back", ShareOffset, rewindStartOffset},
		{"a share group skips a record", ShareSkipped, appendUndelivered},
	}
}

// falsifyAccepted applies change to a successful accept of a record that was not deleted.
func falsifyAccepted(change func(*ShareHistory, *ShareAck)) func(*History) bool {
	return func(h *History) bool {
		s := h.Features.Shares
		if s == nil || !s.Complete {
			return false
		}
		i := slices.IndexFunc(s.Acks, func(a ShareAck) bool {
			deleted := slices.ContainsFunc(s.Trims, func(t ShareTrim) bool { return t.Offset > a.Offset })
			return a.Type == ShareAccept && a.Outcome == OK && !deleted
		})
		if i >= 0 {
			change(s, &s.Acks[i])
		}
		return i >= 0
	}
}

func redeliverAccepted(s *ShareHistory, a *ShareAck) {
	s.Deliveries = append(s.Deliveries, ShareDelivery{Group: a.Group, Member: a.Member, Partition: a.Partition,
		Offset: a.Offset, Count: 2, Call: a.Return + 1, Return: a.Return + 2})
}

func acceptAsStranger(_ *ShareHistory, a *ShareAck) { a.Member = "stranger" }

func deliverToSecondHolder(h *History) bool {
	s := h.Features.Shares
	if s == nil {
		return false
	}
	for _, d := range s.Deliveries {
		if d.HeldUntil > d.Return {
			d.Member = "stranger"
			s.Deliveries = append(s.Deliveries, d)
			return true
		}
	}
	return false
}

func rewindStartOffset(h *History) bool {
	s := h.Features.Shares
	if s == nil || h.MayBeStale(always, NoReturn) {
		return false
	}
	for _, read := range s.Offsets {
		if read.Start > 0 {
			read.Start, read.Call, read.Return = read.Start-1, read.Return+1, read.Return+2
			s.Offsets = append(s.Offsets, read)
			return true
		}
	}
	return false
}

// appendUndelivered adds a record that a drained group owes, and removes the lost fetches that could excuse it.
func appendUndelivered(h *History) bool {
	s := h.Features.Shares
	if s == nil || len(s.Writes) == 0 || !slices.ContainsFunc(s.Groups, func(g ShareGroup) bool {
		return g.Drained && !g.Latest
	}) {
		return false
	}
	s.LostFetches = nil
	s.Writes = append(s.Writes, ShareWrite{Partition: s.Writes[0].Partition, Offset: 1 << 40, Values: []Value{1}})
	return true
}
