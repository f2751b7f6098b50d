package model

import "slices"

// RedriveOutcome is what the client of a Redrive knows of its effect.
type RedriveOutcome string

// The outcomes.
const (
	// RedriveRefused has copied nothing, or was never sent.
	RedriveRefused RedriveOutcome = "refused"
	// RedriveDone has removed the original of each copy.
	RedriveDone RedriveOutcome = "done"
	// RedriveFailed is over, and may have stopped between its copies and the removal of their originals.
	RedriveFailed RedriveOutcome = "failed"
	// RedriveUnanswered may begin, and fail, at any time.
	RedriveUnanswered RedriveOutcome = "unanswered"
)

// Redriven notes the outcome of a Redrive, before its End.
func (s *SQS) Redriven(op SQSOp, outcome RedriveOutcome) {
	q, target := s.queue(op.Queue.Name), s.queue(op.Target)
	if outcome != RedriveRefused {
		s.redrive(q, target, outcome != RedriveDone)
	}
	if outcome == RedriveUnanswered {
		q.redriving = target
	}
}

// redrive adds the copies that a redrive may make now. The target refuses large messages.
func (s *SQS) redrive(q, target *sqsQueue, inDoubt bool) {
	for _, l := range q.letters {
		if known := target.letter(l.ID); slices.Contains(l.heirs, known) && (known.inDoubt || !inDoubt) {
			continue // there is nothing to add, and mayRepeat searches all faults
		}
		if !l.Large && (!l.gone || s.mayRepeat(q, l)) {
			heir := l.mayMoveTo(target)
			heir.inDoubt = heir.inDoubt || inDoubt
		}
	}
}

// spread adds the copies that brokers may make without another request.
func (s *SQS) spread() {
	// A dead-letter queue comes before its source, and passes on what it gets.
	for _, q := range slices.Backward(s.queues) {
		for _, l := range q.letters {
			// Under faults a receive can count although its response never left the cluster.
			if !l.gone && q.MaxReceives > 0 && (s.Faults || l.receives >= q.MaxReceives) {
				l.mayMoveTo(s.queue(q.DeadLetter))
			}
		}
		if q.redriving != nil {
			s.redrive(q, q.redriving, true)
		}
	}
}

func (l *letter) mayMoveTo(q *sqsQueue) *letter {
	heir := q.letter(l.ID)
	if heir == nil {
		heir = &letter{SQSOp: l.SQSOp, sentAt: l.sentAt, moved: true}
		q.letters = append(q.letters, heir)
	}
	if !slices.Contains(l.heirs, heir) {
		l.heirs = append(l.heirs, heir)
	}
	return heir
}

// mayRepeat reports whether a queue may have several copies of a message, which a broker has moved or delayed.
func (s *SQS) mayRepeat(q *sqsQueue, l *letter) bool {
	first := s.queue(l.Queue.Name)
	delayed := !first.FIFO && first.delayOf(l.SQSOp) > 0 // a FIFO queue keeps its delayed messages in place
	if !l.moved && !delayed {
		return false
	}
	h := Handling{
		Holders: []string{first.Name}, Targets: []string{q.Name}, Delayed: delayed,
		From: first.letter(l.ID).sentAt, Until: s.Now(),
	}
	if dead := s.queue(first.DeadLetter); dead != nil && l.moved && dead != q {
		h.Targets = append(h.Targets, dead.Name) // a second dead letter is redriven too
	}
	if l.receives > 0 {
		h.Until = l.seenAt + moveEnds
	}
	return l.inDoubt || s.Interrupted(h)
}
