package check

// logFalsifications covers the checkers of History.Ops and History.Transactions.
func logFalsifications() []Falsification {
	return []Falsification{
		{"a produce is acknowledged at another offset", Moved, shiftAcknowledgedOffset},
	}
}

// shiftAcknowledgedOffset changes the last acknowledged produce, which no trim can have removed from the final log.
func shiftAcknowledgedOffset(h *History) bool {
	for i := len(h.Ops) - 1; i >= 0; i-- {
		if op := &h.Ops[i]; op.Kind == Produce && op.Outcome == OK {
			op.Offset++
			return true
		}
	}
	return false
}
