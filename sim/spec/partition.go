package spec

// Marks are what an answer says about the extent of a partition. Each is None if the answer does not have it.
type Marks struct {
	Start  int64 // the log start offset
	Stable int64 // the last stable offset
	End    int64 // the high watermark
}

// EndAt returns the Marks of an answer that shows only that the log reaches an offset, as an acknowledgement does.
func EndAt(end int64) Marks { return Marks{None, None, end} }

// Ordered judges the marks of one answer. recordsEnd is the offset after its last record, or None. committed says that
// the request was for committed records only.
func (m Marks) Ordered(recordsEnd int64, committed bool) *Violation {
	switch {
	case committed && m.Stable != None && recordsEnd > m.Stable:
		return violation(MarksInOrder, "records up to offset %d with last stable offset %d", recordsEnd-1, m.Stable)
	case m.End == None:
	case recordsEnd > m.End:
		return violation(MarksInOrder, "records up to offset %d with high watermark %d", recordsEnd-1, m.End)
	case m.Stable > m.End:
		return violation(MarksInOrder, "last stable offset %d with high watermark %d", m.Stable, m.End)
	case m.Start > m.End:
		return violation(MarksInOrder, "log start offset %d with high watermark %d", m.Start, m.End)
	}
	return nil
}

// Partition is what clients have learned about the extent of one partition, and when. Together with [Log] its rules
// make the partition linearizable: offsets order all its operations, and that order agrees with real time. The zero
// value has learned nothing.
type Partition struct{ start, stable, end frontier }

// Tell notes that an answer has reached its client. Call it in the order of time.
func (p *Partition) Tell(at Time, m Marks, by Witness) {
	p.start.raise(told{at, m.Start, by})
	p.stable.raise(told{at, m.Stable, by})
	p.end.raise(told{at, m.End, by})
}

// Fresh judges the marks in the answer to a request. None is lower than a client had learned before that request. A
// partition may fall back over damaged offsets, so the caller drops a Violation whose Missing are all in Log.Damaged.
func (p *Partition) Fresh(asked Time, m Marks) *Violation {
	for _, mark := range [...]struct {
		name    string
		shown   int64
		learned frontier
	}{
		{"log start offset", m.Start, p.start},
		{"high watermark", m.End, p.end},
		{"last stable offset", m.Stable, p.stable},
	} {
		if known := mark.learned.before(asked); mark.shown != None && mark.shown < known.number {
			v := violation(FreshMarks, "the %s is %d, although a client had learned at %d that it was %d",
				mark.name, mark.shown, known.at, known.number)
			v.Missing = Span{mark.shown, known.number}
			v.Witness = known.by
			return v
		}
	}
	return nil
}

// Appended judges the offset of a batch, whether or not its producer has learned it. Every offset that a client knew
// of before the batch was sent was taken by then.
func (p *Partition) Appended(sent Time, offset int64) *Violation {
	known := p.end.before(sent)
	if offset >= known.number {
		return nil
	}
	v := violation(AckOrder, "a batch that was sent at %d is at offset %d, although a client had learned at %d that "+
		"the log reached %d", sent, offset, known.at, known.number)
	v.Witness = known.by
	return v
}

// Served judges the first offset that a fetch has returned. It was not known to be deleted before the request.
func (p *Partition) Served(asked Time, offset int64) *Violation {
	known := p.start.before(asked)
	if offset >= known.number {
		return nil
	}
	v := violation(StaysDeleted, "offset %d was read, although a client had learned at %d that the log started at %d",
		offset, known.at, known.number)
	v.Witness = known.by
	return v
}
