package model

import "fmt"

const (
	txnCount      = 2 // transactions of the producer, numbered from 1
	txnPartitions = 2
	txnQueued     = 4 // coordinator records that may wait for the WAL
	txnFailovers  = 2
)

// The rules.
const (
	txnMarkersFirst = iota
	txnMarkersInTurn
	txnMarkersResent
	txnReservedOnly
	txnReservedAdded
)

// The acts.
const (
	txnAdd = iota
	txnAppend
	txnDecide
	txnPersist
	txnMark
	txnComplete
	txnFailover
)

// txnStatus is the state of a transaction, in a coordinator or in a partition.
type txnStatus int8

const (
	txnNone txnStatus = iota
	txnOpen
	txnCommitted
	txnAborted
)

func (s txnStatus) decided() bool { return s == txnCommitted || s == txnAborted }

// txnSet is a set of partitions.
type txnSet [txnPartitions]bool

// txnEntry is a coordinator's state of the producer. With txnNone, the transaction of that ordinal is complete.
type txnEntry struct {
	ordinal    int8
	status     txnStatus
	partitions txnSet
	// earlier is the outcome of the transaction behind which this one began, and reserved has its partitions.
	earlier  txnStatus
	reserved txnSet
}

func (e *txnEntry) addReserved() {
	for x, isReserved := range e.reserved {
		e.partitions[x] = e.partitions[x] || isReserved
	}
}

// txnPartition is a participant.
type txnPartition struct {
	records [txnCount + 1]txnStatus // by transaction
	sent    [txnCount + 1]bool      // the markers that the network may deliver, any number of times
	marker  int8                    // the ordinal of the last one applied
}

type txnState struct {
	live, durable txnEntry
	queue         [txnQueued]txnEntry // the states that the records in flight lead to
	queued        int8
	awaitsMarkers bool // of live.earlier
	decisions     [txnCount + 1]txnStatus
	partitions    [txnPartitions]txnPartition
	failovers     int8
}

func transaction() *Model[txnState] {
	return &Model[txnState]{
		Name: "transaction",
		About: "One producer runs two transactions with one epoch on two partitions. The coordinator's records become " +
			"durable late, markers arrive late and repeatedly, and the coordinator fails twice. Any decision may come at " +
			"any time, as after a timeout. Left out: a stale coordinator, delayed requests of the producer, and losses.",
		Rules: []Rule{
			{Number: "121", Name: "markers-first", Says: "an enrollment waits for the previous transaction's markers"},
			{Number: "121", Name: "markers-in-turn", Says: "a partition gets an outstanding marker before the next one"},
			{Number: "121", Name: "markers-resent", Says: "a new coordinator sends the previous transaction's markers again"},
			{Number: "122", Name: "reserved-only", Says: "only a reserved partition is added without a record"},
			{Number: "122", Name: "reserved-added", Says: "a new coordinator adds every reserved partition"},
		},
		Acts: []string{"add", "append", "decide", "persist", "mark", "complete", "failover"},
		Next: txnNext, Broken: txnBroken, Say: txnSay,
		Goals: []Goal[txnState]{
			{"an addition is durable before the previous markers", func(s txnState) bool {
				return s.durable.ordinal == txnCount && s.durable.reserved[0] && s.partitions[0].marker == 0
			}},
			{"a partition has records before its addition is durable", func(s txnState) bool {
				return s.partitions[0].records[txnCount] == txnOpen && !s.durable.partitions[0]
			}},
			{"both transactions commit through two failovers", func(s txnState) bool {
				records := s.partitions[0].records
				return s.failovers == txnFailovers && records[1] == txnCommitted && records[2] == txnCommitted
			}},
		},
		Cases: []Case{
			{Off: []string{"markers-first"}, Broken: "TransactionAtomic", Steps: 8,
				Why: "the previous transaction's marker ends the records of the next one"},
			{Off: []string{"markers-in-turn"}, Broken: "TransactionAtomic", Steps: 10,
				Why: "the next marker overtakes the previous one, and ends its records"},
			{Off: []string{"markers-resent"}, Broken: "TransactionEnds", Steps: 8,
				Why: "the previous transaction stays open on a partition that the failed coordinator did not reach"},
			{Off: []string{"reserved-only"}, Broken: "TransactionEnds", Steps: 5,
				Why: "a partition has records of which the next coordinator knows nothing"},
			{Off: []string{"reserved-added"}, Broken: "TransactionEnds", Steps: 11,
				Why: "the next coordinator ends the transaction without a partition that has its records"},
		},
	}
}

func txnBroken(s txnState) string {
	for x, p := range s.partitions {
		for ordinal, status := range p.records {
			if status.decided() && status != s.decisions[ordinal] {
				return "TransactionAtomic"
			}
			if status == txnOpen && !s.owesMarker(int8(ordinal), x) {
				return "TransactionEnds"
			}
		}
	}
	return ""
}

// owesMarker reports whether the coordinator will send partition x the marker of a transaction.
func (s *txnState) owesMarker(ordinal int8, x int) bool {
	if s.live.ordinal == ordinal {
		return s.live.status != txnNone && s.live.partitions[x]
	}
	return (s.awaitsMarkers || s.live.status.decided()) && s.live.reserved[x]
}

// write changes the live entry, and queues its record.
func (s *txnState) write(e txnEntry) {
	s.live = e
	s.queue[s.queued] = e
	s.queued++
}

func (s *txnState) sendMarkers(ordinal int8, partitions txnSet) {
	for x, isMember := range partitions {
		s.partitions[x].sent[ordinal] = s.partitions[x].sent[ordinal] || isMember
	}
}

func (s *txnState) hasMarkers(ordinal int8, partitions txnSet) bool {
	for x, isMember := range partitions {
		if isMember && s.partitions[x].marker < ordinal {
			return false
		}
	}
	return s.decisions[ordinal].decided()
}

func txnNext(s txnState, off Rules, emit func(Step, txnState)) {
	for x := range int8(txnPartitions) {
		txnProducerSteps(s, x, off, emit)
		txnMarkerSteps(s, x, off, emit)
	}
	txnEndSteps(s, emit)
	if s.queued > 0 {
		emit(Step{Act: txnPersist}, txnPersisted(s))
	}
	if s.failovers < txnFailovers {
		emit(Step{Act: txnFailover}, txnTakenOver(s, off))
	}
}

// txnProducerSteps adds partition x to a transaction, and appends to it once the coordinator may confirm that.
func txnProducerSteps(s txnState, x int8, off Rules, emit func(Step, txnState)) {
	e, to := s.live, s
	switch {
	case e.status == txnOpen && e.partitions[x]:
		mayConfirm := s.queued == 0 && (!s.awaitsMarkers || off.Has(txnMarkersFirst))
		if mayConfirm && s.partitions[x].records[e.ordinal] == txnNone {
			to.partitions[x].records[e.ordinal] = txnOpen
			emit(Step{Act: txnAppend, A: x, B: e.ordinal}, to)
		}
		return
	case s.queued == txnQueued, e.status != txnOpen && e.ordinal == txnCount:
		return
	case e.status == txnOpen:
	case e.ordinal > 0 && !s.decisions[e.ordinal].decided(): // the producer waits for its response
		return
	default:
		e = txnEntry{ordinal: e.ordinal + 1, status: txnOpen, earlier: e.status, reserved: e.partitions}
		to.awaitsMarkers = e.earlier.decided()
	}
	e.partitions[x] = true
	to.live = e
	if s.live.status != txnOpen || !e.reserved[x] && !off.Has(txnReservedOnly) {
		to.write(e)
	}
	emit(Step{Act: txnAdd, A: x, B: e.ordinal}, to)
}

// txnMarkerSteps delivers a marker, which ends whatever is open on partition x.
func txnMarkerSteps(s txnState, x int8, off Rules, emit func(Step, txnState)) {
	for ordinal := s.partitions[x].marker + 1; ordinal <= txnCount; ordinal++ {
		isNext := !s.partitions[x].sent[ordinal-1] || s.partitions[x].marker == ordinal-1
		if !s.partitions[x].sent[ordinal] || !isNext && !off.Has(txnMarkersInTurn) {
			continue
		}
		to := s
		p := &to.partitions[x]
		p.marker = ordinal
		for i := range p.records {
			if p.records[i] == txnOpen {
				p.records[i] = s.decisions[ordinal]
			}
		}
		emit(Step{Act: txnMark, A: x, B: ordinal}, to)
	}
}

// txnEndSteps decides the open transaction, and completes a decided one.
func txnEndSteps(s txnState, emit func(Step, txnState)) {
	e := s.live
	if s.awaitsMarkers && s.hasMarkers(e.ordinal-1, e.reserved) {
		to := s
		to.awaitsMarkers = false
		emit(Step{Act: txnComplete, B: e.ordinal - 1}, to)
	}
	if s.queued == txnQueued {
		return
	}
	if e.status.decided() && s.hasMarkers(e.ordinal, e.partitions) {
		to := s
		to.write(txnEntry{ordinal: e.ordinal})
		emit(Step{Act: txnComplete, B: e.ordinal}, to)
	}
	if e.status != txnOpen {
		return
	}
	if s.awaitsMarkers {
		e.addReserved()
	} else {
		e.earlier, e.reserved = txnNone, txnSet{}
	}
	for _, outcome := range []txnStatus{txnCommitted, txnAborted} {
		to := s
		to.awaitsMarkers = false
		e.status = outcome
		to.write(e)
		emit(Step{Act: txnDecide, A: int8(outcome - txnCommitted), B: e.ordinal}, to)
	}
}

// txnPersisted makes the oldest record durable. The markers of a decision leave then.
func txnPersisted(s txnState) txnState {
	e := s.queue[0]
	copy(s.queue[:], s.queue[1:])
	s.queue[txnQueued-1] = txnEntry{}
	s.durable = e
	s.queued--
	if e.status.decided() {
		s.decisions[e.ordinal] = e.status
		s.sendMarkers(e.ordinal, e.partitions)
	}
	return s
}

// txnTakenOver starts a new coordinator from the durable entry.
func txnTakenOver(s txnState, off Rules) txnState {
	e := s.durable
	s.queue, s.queued = [txnQueued]txnEntry{}, 0
	s.failovers++
	s.awaitsMarkers = e.status == txnOpen && e.earlier.decided() && !off.Has(txnMarkersResent)
	if !off.Has(txnReservedAdded) {
		e.addReserved()
	}
	s.live = e
	return s
}

func txnSay(step Step) string {
	switch step.Act {
	case txnAdd:
		return fmt.Sprintf("the coordinator adds partition %d to transaction %d", step.A, step.B)
	case txnAppend:
		return fmt.Sprintf("the coordinator confirms it, and partition %d appends a record of transaction %d", step.A, step.B)
	case txnDecide:
		return fmt.Sprintf("the coordinator decides to %s transaction %d", pick(step.A, "commit", "abort"), step.B)
	case txnPersist:
		return "the coordinator's oldest record becomes durable"
	case txnMark:
		return fmt.Sprintf("partition %d applies the marker of transaction %d", step.A, step.B)
	case txnComplete:
		return fmt.Sprintf("the coordinator learns that transaction %d has all its markers", step.B)
	default:
		return "the coordinator fails, and another takes over from its durable records"
	}
}
