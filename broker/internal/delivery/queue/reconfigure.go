package queue

// A queue's settings can change while it has records, because RabbitMQ's policies can. This file adapts what the
// Dispatcher has derived under the earlier ones.

// measure is what a queue's length limit counts.
type measure uint8

const (
	noMeasure measure = iota
	byRecords
	byWeight // and perhaps by records too
)

func (l *Length) measure() measure {
	switch {
	case l == nil:
		return noMeasure
	case l.Bytes < 0:
		return byRecords
	}
	return byWeight
}

// adoptLength forgets the backlog and all weights if a Scan measures the queue differently from the last. Records have
// a weight only under a limit in bytes, so the sums would be wrong. Scans then read the records again, as after a load.
func (d *Dispatcher) adoptLength(l *Length) {
	if d.measure == l.measure() {
		return
	}
	d.measure = l.measure()
	d.unlistUnread(everything)
	d.backlog.levels = nil
	d.parked.weight = 0
	d.parked.unweighed = d.parked.all.clone()
}

// dropParked finishes the parked records of a queue that has lost its dead-letter exchange, as RabbitMQ does. One that
// is moving ends its attempt first.
func (d *Dispatcher) dropParked() {
	for _, waiting := range [...]offsetSet{d.parked.fresh.clone(), d.parked.failed.clone(), d.parked.due.clone()} {
		for run := range waiting.within(everything) {
			d.Removed.Rejected += d.finish(run)
		}
	}
}
