package model

import "slices"

// This file is what the AMQPLedger knows of the messages that a queue may have given up. The clients do not know when
// that has happened, so any settings count that policies have given the queue since the message may have arrived.

// noteDeaths adds the passages that a message may take as a dead letter.
func (l *AMQPLedger) noteDeaths(t *trace) {
	t.settings = t.settings.with(l.effective(t.queue))
	t.doomed = t.doomed || l.mayOverflow(t, l.effective(t.queue))
	if l.unconfirmed != nil {
		t.doomed = t.doomed || l.mayOverflowDuringChange(t)
	}
	refused := t.settings.some(func(set *Queue) bool { return set.Overflow == rejectPublishDLX })
	mortal := t.doomed || t.Expires || t.timed || t.settings.limitDeliveries() || refused
	for _, set := range t.settings {
		letter := set.deadLetter(t.envelope)
		known := func(p *passage) bool { return p.exchange == letter.exchange && slices.Equal(p.keys, letter.keys) }
		if mortal && set.DeadLetters && !slices.ContainsFunc(t.deaths, known) {
			death := &passage{envelope: letter, from: t, notBefore: t.notBefore}
			t.deaths = append(t.deaths, death)
			l.passages = append(l.passages, death)
		}
	}
}

// parks reports whether it is a dead letter that stays in its source until every target has taken it.
func (p *passage) parks() bool {
	return p.from != nil && !p.from.settings.some(func(set *Queue) bool { return !set.AtLeastOnce })
}

// mayPark is parks under any of the settings of its source.
func (p *passage) mayPark() bool {
	return p.from != nil && p.from.settings.some(func(set *Queue) bool { return set.AtLeastOnce })
}

// mayOverflow reports whether enough messages may be behind one that its queue drops it.
func (l *AMQPLedger) mayOverflow(t *trace, set *Queue) bool {
	if set.Overflow != dropHead || t.gone && !t.moved && !t.merges {
		return false
	}
	behind := 0
	for _, other := range l.tracesIn(t.queue) {
		switch {
		case other.moved, other.merges:
			return true
		// A quorum queue orders the messages that have returned by their returns.
		case other != t && !other.gone && (!other.precedes(t) || t.queue.Quorum && t.seen):
			behind++
		}
	}
	return behind >= set.MaxLength
}

// mayOverflowDuringChange is mayOverflow while a queue may still have the settings from before a change, or some.
func (l *AMQPLedger) mayOverflowDuringChange(t *trace) bool {
	before := l.before.effective(t.queue)
	halfway := &Queue{MaxLength: l.effective(t.queue).MaxLength, Overflow: dropHead}
	passesHalfway := !l.AtomicPolicies && !t.queue.Quorum && !before.refusesWhenFull() && halfway.MaxLength > 0
	return l.mayOverflow(t, before) || passesHalfway && l.mayOverflow(t, halfway)
}

// mayHaveDied reports whether a message may have been dropped or dead-lettered.
func (l *AMQPLedger) mayHaveDied(t *trace) bool {
	return t.doomed || t.Expires || t.timed || t.settings.limitDeliveries() && (t.seen || l.strays[t.queue] > 0)
}
