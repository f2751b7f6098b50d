package txn

import "slices"

// A transaction is pipelined if its first record directly follows the previous transaction's decision. That record can
// share a WAL write with the previous markers (rule 121). No record says that the markers are written, so the entry
// keeps the previous transaction, and a new coordinator sends them again. The entry drops it with the first record of
// a decision or completion that follows those markers.
//
// The partitions of the previous transaction are thereby reserved (rule 122). A new coordinator adds them all, so the
// transaction can add any of them without a record, and without the wait for one.

// completionDelayMs is how long the record of a completion is put off, so that the next transaction is pipelined even
// if its producer pauses or lingers.
const completionDelayMs = 1000

// AwaitsMarkers reports whether the id's transaction is ongoing, and the previous one is not complete. The caller
// must not confirm an enrollment then, because a marker of the previous transaction would end this one's records.
func (m *Machine) AwaitsMarkers(id string) bool { return m.markerWaits[id] }

// reserves reports whether all the partitions are reserved for e's transaction.
func (e *Entry) reserves(partitions []Partition) bool {
	return e.Earlier != nil && !slices.ContainsFunc(partitions, func(x Partition) bool { return !e.Earlier.Has(x) })
}

// IsReserved reports whether a partition is reserved for the transaction of an id that exists.
func (m *Machine) IsReserved(id string, x Partition) bool {
	return m.store.Get(id).reserves([]Partition{x})
}

// mayPipeline reports whether a request may begin a transaction of so many partitions behind a decided one.
func (m *Machine) mayPipeline(r Request, decided *Entry, partitions int) bool {
	fits := len(decided.Partitions) <= MaxPartitions && m.hasRoomToGrow(recordSize(len(r.ID), partitions))
	return r.MayPipeline && !decided.Pipelined && !m.interrupting[r.ID] && fits
}

// hasMarkers reports whether e's transaction is complete, although no record says so yet.
func (m *Machine) hasMarkers(e *Entry) bool {
	_, isDue := m.deadlines[e.ID]
	return isDue && e.Status.Decided()
}

// current returns e as if no record of a completion were put off.
func (m *Machine) current(e *Entry) *Entry {
	if m.hasMarkers(e) {
		return new(e.Completed())
	}
	return e
}

// RecordCompletion writes the record that Complete has put off, if there is one.
func (m *Machine) RecordCompletion(now Now, id string) {
	e := m.store.Get(id)
	if e != nil && m.hasMarkers(e) {
		delete(m.deadlines, id)
		m.write(now, e.Completed())
	}
}

// resume takes over an ongoing transaction that is pipelined. An earlier coordinator may have confirmed any reserved
// partition, which would keep its records open for ever if it got no marker.
func (m *Machine) resume(e *Entry) {
	m.markerWaits[e.ID] = true
	m.addUnlogged(*e, e.Earlier.Partitions)
}

// addUnlogged adds reserved partitions to e's transaction. They are logged just before its decision.
func (m *Machine) addUnlogged(e Entry, reserved []Partition) {
	e.Partitions = reserved
	m.store.apply(e)
}

// endMarkerWait lets a pipelined transaction proceed. One that this coordinator began has no deadline yet, or else a
// partition that takes long to fail over would use up the timeout before the producer could write.
func (m *Machine) endMarkerWait(now Now, e *Entry) {
	delete(m.markerWaits, e.ID)
	_, hasDeadline := m.deadlines[e.ID]
	if e.Status == Ongoing && !hasDeadline {
		m.setDeadline(now, e.ID, now.Wall, e.TimeoutMs)
	}
}

// Describe returns a copy of a durable entry. It has the reserved partitions that were added, which the log
// lacks.
func (m *Machine) Describe(durable *Entry) *Entry {
	e := *durable
	e.Partitions = slices.Clone(e.Partitions)
	live := m.store.Get(e.ID)
	if e.Earlier == nil || live == nil || live.Ordinal != e.Ordinal {
		return &e
	}
	for _, x := range durable.lacking(live.Partitions) {
		if e.Earlier.Has(x) {
			e.Partitions = append(e.Partitions, x)
		}
	}
	slices.SortFunc(e.Partitions, comparePartitions)
	return &e
}
