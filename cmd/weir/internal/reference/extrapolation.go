package reference

import "github.com/weirmq/weir/broker/cost"

// extrapolation adds up the requests that brokers would make at full scale, but that a run with few large records
// lacks. A busy broker fills its WAL and relay objects at any scale, so those requests are made. Any other broker is
// paced by its timers, at the rates of the steady run.
type extrapolation struct {
	steady *Steady
	// objectsPerPut is above 1 if a record is larger than a full object.
	objectsPerPut float64

	relayPuts, walPuts float64 // that are missing
	relayGets          float64 // that are due, made or not
}

func newExtrapolation(steady *Steady, scale byteScale, fullObjectBytes int64) *extrapolation {
	return &extrapolation{steady: steady, objectsPerPut: max(1, float64(scale.recordBytes())/float64(fullObjectBytes))}
}

// add accounts for one steadyLength, in which the serving brokers made the given PUTs and had so many relay readers.
func (e *extrapolation) add(brokers []puts, readers float64) {
	due := func(made, paced float64) float64 { return max(made*e.objectsPerPut, paced*steadyLength.Seconds()) }
	var relayDue float64
	for _, made := range brokers {
		relay := due(made.relay, e.steady.Relay.Put)
		relayDue += relay
		e.relayPuts += relay - made.relay
		e.walPuts += due(made.wal, e.steady.WAL.Put) - made.wal
	}
	// A real object has records for most of its broker's readers, and a scaled one for only a few of them.
	if possible := e.steady.Relay.Put * e.steady.Readers; possible > 0 && len(brokers) > 0 {
		e.relayGets += relayDue * readers / float64(len(brokers)) * e.steady.Relay.Get / possible
	}
}

// missing returns the requests for relay and WAL objects that the run has not made.
func (e *extrapolation) missing(madeRelayGets float64) (relay, wal cost.Requests) {
	return cost.Requests{Put: e.relayPuts, Get: max(0, e.relayGets-madeRelayGets), Delete: e.relayPuts},
		cost.Requests{Put: e.walPuts, Delete: e.walPuts}
}
