package check

// StaleLease is a time in which a broker that had been fenced still held its lease, because its clock ran badly. Where
// only the lease guards its reads, it may then answer with its state as of the fencing. It lacks the offsets that
// clients have learned of since From, and no others.
type StaleLease struct {
	From int64 `json:"from"`
	To   int64 `json:"to"` // NoReturn if the lease never ended
}

// earliestEffect returns the earliest time whose state a fetch may show. That is its call, unless it overlaps a stale
// lease.
func (h *History) earliestEffect(call, ret int64) int64 {
	if h.OldMarks {
		return always
	}
	earliest := call
	for _, lease := range h.StaleLeases {
		if call <= lease.To && ret >= lease.From {
			earliest = min(earliest, lease.From)
		}
	}
	return earliest
}

// MayBeStale reports whether a broker with a stale lease may have answered a request of the given times.
func (h *History) MayBeStale(call, ret int64) bool {
	for _, lease := range h.StaleLeases {
		if call <= lease.To && ret >= lease.From {
			return true
		}
	}
	return h.OldMarks
}
