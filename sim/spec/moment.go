package spec

// Moment is a copy of several partitions, such as a backup. It shows them all as of one instant, which lies between its
// request and its answer. The zero value has seen no record.
type Moment struct {
	newest, oldestLacking Value
	sent, acknowledged    Time // of those two
}

// Has notes a record of the copy, and when its producer first sent it.
func (m *Moment) Has(v Value, sent Time) {
	if m.newest == 0 || sent > m.sent {
		m.newest = v
		m.sent = sent
	}
}

// Lacks notes a record that is not in the copy and was not deleted, and when it was acknowledged.
func (m *Moment) Lacks(v Value, acknowledged Time) {
	if m.oldestLacking == 0 || acknowledged < m.acknowledged {
		m.oldestLacking = v
		m.acknowledged = acknowledged
	}
}

// Between judges a copy that was requested and answered at these times.
func (m *Moment) Between(asked, answered Time) *Violation {
	has, lacks := m.newest != 0, m.oldestLacking != 0
	switch {
	case lacks && m.acknowledged < asked:
		return violation(AckedDurable, "%s was acknowledged at %d, and is not in a copy that was requested at %d",
			m.oldestLacking, m.acknowledged, asked)
	case has && m.sent > answered:
		return violation(NothingMadeUp, "%s was sent at %d, and is in a copy that was complete at %d",
			m.newest, m.sent, answered)
	case has && lacks && m.acknowledged < m.sent:
		return violation(AckOrder, "a copy has %s, which was sent at %d, but not %s, which was acknowledged at %d",
			m.newest, m.sent, m.oldestLacking, m.acknowledged)
	}
	return nil
}
