package model

// refusalStepper emits the successors of one state.
type refusalStepper struct {
	from refusalState
	off  Rules
	emit func(Step, refusalState)
}

func refusalNext(s refusalState, off Rules, emit func(Step, refusalState)) {
	n := refusalStepper{s, off, emit}
	n.time()
	n.network()
	n.controllers()
	n.writer()
	n.reader()
}

// try emits a step if it is possible and changes something.
func (n refusalStepper) try(possible bool, act uint8, change func(*refusalState)) {
	if !possible {
		return
	}
	to := n.from
	change(&to)
	if to != n.from {
		n.emit(Step{Act: act}, to)
	}
}

func (n refusalStepper) time() {
	older := func(age int8) int8 { return min(age+1, refusalLeaseTicks) }
	n.try(true, refusalTick, func(s *refusalState) {
		s.granted = older(s.granted)
		s.sent = older(s.sent)
		if s.beat >= 0 {
			s.beat = older(s.beat)
		}
	})
	n.try(n.off.Has(refusalClock), refusalTick, func(s *refusalState) { s.granted = older(s.granted) })
}

func (n refusalStepper) network() {
	if n.from.takeover != takeoverNone {
		return
	}
	n.try(true, refusalClosePort, func(s *refusalState) { s.closed = true })
	n.try(n.from.cut == cutAhead, refusalCutLeader, func(s *refusalState) { s.cut = cutLasts })
	n.try(n.from.cut == cutLasts, refusalHealLeader, func(s *refusalState) { s.cut = cutHealed })
	n.try(true, refusalDial, func(s *refusalState) {
		switch {
		case !s.closed && s.cut != cutLasts:
			s.evidence = evidenceNone
		case s.evidence == evidenceNone:
			s.evidence = evidenceRefused
		case s.evidence == evidenceOthersHeard || n.off.Has(refusalOthersHeard):
			s.evidence = evidenceRefusedAgain
		}
	})
	n.try(n.from.evidence == evidenceRefused && n.from.cut != cutLasts, refusalHearOthers, func(s *refusalState) {
		s.evidence = evidenceOthersHeard
		if n.off.Has(refusalRefusedAgain) {
			s.evidence = evidenceRefusedAgain
		}
	})
}

func (n refusalStepper) controllers() {
	live := n.from.takeover == takeoverNone
	// Only a heartbeat that is granted matters, so the leader grants it as it is sent, and the answer takes its time.
	n.try(live && n.from.beat < 0, refusalSend, func(s *refusalState) {
		s.beat = 0
		s.granted = 0
		s.beatAfter = s.fetching
	})
	n.try(n.from.beat >= 0, refusalGrant, func(s *refusalState) {
		s.sent = s.beat
		s.confirmed = s.fetching && (s.confirmed || s.beatAfter || n.off.Has(refusalSentAfter))
		s.beat = -1
		s.beatAfter = false
	})
	n.try(live, refusalElect, func(s *refusalState) {
		s.granted = 0
		if n.off.Has(refusalNewLeader) {
			s.granted = refusalLeaseTicks
		}
	})
	waited := n.from.granted >= refusalReadTicks || n.off.Has(refusalReadWait)
	advance := func(s *refusalState) { s.takeover++ }
	n.try(live && waited && n.from.evidence == evidenceRefusedAgain, refusalFence, func(s *refusalState) {
		s.takeover = takeoverFenced
		s.wronged = !s.closed
		s.closed, s.cut, s.evidence = false, cutAhead, evidenceNone // they no longer matter
	})
	n.try(n.from.takeover == takeoverFenced, refusalTombstone, advance)
	n.try(n.from.takeover == takeoverRecovered, refusalSuccessorAck, advance)
}

func (n refusalStepper) writer() {
	ended := n.from.takeover >= takeoverRecovered
	n.try(!n.from.put && (!ended || n.off.Has(refusalStoreFences)), refusalPut, func(s *refusalState) {
		s.put = true
		s.pastEnd = ended
	})
	n.try(n.from.put && n.from.sent < refusalLeaseTicks, refusalAck, func(s *refusalState) {
		s.lost = s.pastEnd
		s.put = false
	})
}

func (n refusalStepper) reader() {
	n.try(!n.from.fetching, refusalFetch, func(s *refusalState) {
		s.fetching = true
		s.outdated = s.takeover == takeoverWritten
		trusted := s.sent < refusalReadTicks || n.off.Has(refusalReadLease)
		s.confirmed = trusted || s.checked && n.off.Has(refusalCheckAfter)
	})
	n.try(n.from.takeover < takeoverRecovered, refusalCheck, func(s *refusalState) {
		s.checked = true
		s.confirmed = s.fetching
	})
	n.try(n.from.confirmed && n.from.sent < refusalLeaseTicks, refusalAnswer, func(s *refusalState) {
		s.stale = s.outdated
		s.fetching, s.outdated, s.confirmed, s.beatAfter = false, false, false, false
	})
}
