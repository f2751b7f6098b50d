package queue

// admissionMs is how long room is kept for an admitted record that does not arrive.
const admissionMs = 10_000

// Length limits the records that wait for a consumer. A limit below 0 is none.
type Length struct{ Records, Bytes int64 }

func (l *Length) fits(records, bytes int64) bool {
	return l == nil || (l.Records < 0 || records <= l.Records) && (l.Bytes < 0 || bytes <= l.Bytes)
}

// admissions are the records that a queue with a length limit has agreed to take, and that are not in the log yet.
// Counting them keeps concurrent publishers from overfilling the queue together (rule 104). An admission does not
// identify its record, so any record that arrives ends the oldest admission. One whose record never arrives ends after
// admissionMs.
type admissions struct {
	pending []admission
	bytes   int64
	end     int64 // of the log, at the latest admission
}

// admission is the room for one record: its Record.Weight, and when the room is given up, in Unix milliseconds.
type admission struct{ weight, until int64 }

// settle ends one admission for each record that was appended since the last call, and those that have timed out. end
// is the log's end.
func (a *admissions) settle(end, now int64) {
	for ; len(a.pending) > 0 && (a.end < end || a.pending[0].until <= now); a.end++ {
		a.bytes -= a.pending[0].weight
		a.pending = a.pending[1:]
	}
	if len(a.pending) == 0 {
		a.pending = nil
	}
	a.end = end
}

// admit decides, in order, which of the records in Scan.Admit the queue has room for. It refuses a record only if the
// records in the log already fill the queue. It stops at the first record that would fit only if some admitted ones
// never arrived, and leaves that decision to a later scan.
func (d *Dispatcher) admit(s *Scan, now int64) {
	if d.lacksParkedWeights(s) {
		return
	}
	a, b := &d.admissions, &d.backlog
	a.settle(s.End, now)
	// room is how many more records the consumers can take on arrival. Those would not count towards the limit.
	waiting, room := b.counted.size, int64(d.Holds.Demand().Room)-d.reserved.size
	bytes := b.bytes
	if s.Behind { // the unread records are assumed to have the average size of the others
		unread := d.ready.size + max(0, s.End-d.Next)
		bytes += bytes / max(waiting, 1) * unread
		waiting += unread
	}
	waiting += d.Parked()
	bytes += d.parked.weight
	for _, weight := range s.Admit {
		coming := int64(len(a.pending))
		switch {
		case !s.Length.fits(waiting+1, bytes+weight):
			s.Admitted = append(s.Admitted, false)
		case coming > room && !s.Length.fits(waiting+coming+1, bytes+a.bytes+weight):
			return
		default:
			s.Admitted = append(s.Admitted, true)
			a.pending = append(a.pending, admission{weight, now + admissionMs})
			a.bytes += weight
		}
	}
}
