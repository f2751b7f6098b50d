package model

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"time"
)

// The operations that only SQS has.
const (
	Receive Kind = "receive"
	// Recreate deletes a queue and creates it again.
	Recreate Kind = "recreate"
	// Redrive has an operator move the messages of a queue to Target.
	Redrive Kind = "redrive"
)

const (
	// SQSRetention is that of every queue.
	SQSRetention = 14 * 24 * time.Hour
	dedupWindow  = 5 * time.Minute
	// lateness is how long a delay, a lease or the move of a dead letter may overrun without faults.
	lateness = 1200 * time.Millisecond
	// fillTimeout is how long a receive that has found a message looks for more (docs/reference/sqs-options.md).
	fillTimeout = 50 * time.Millisecond
	// receivesInPlace is how often a standard queue may deliver a message before those that wait behind it.
	receivesInPlace = 3
	sqsBatchMax     = 10
	longLease       = 5 // seconds
)

// SQSQueue is a queue with its attributes. Times are in seconds.
type SQSQueue struct {
	Name, DeadLetter   string
	FIFO               bool
	Small              bool // it refuses large messages
	Delay, MaxReceives int
}

// SQSOp is one request. Times are in seconds.
type SQSOp struct {
	Kind   Kind
	Queue  SQSQueue // only DeclareQueue and Recreate need more than its name
	Target string

	ID, Delay int // of the message that is published, or whose latest receipt is used
	Group     string
	DedupID   int
	Large     bool

	Max, Lease int
	Attempt    int // the ReceiveRequestAttemptId, unless it is 0
}

// Received is a message in the response to a Receive.
type Received struct{ ID, Count int }

// SQS is the model of the SQS queues of a namespace. The driver calls Begin, and End or Abandon after the request.
type SQS struct {
	Rules
	queues  []*sqsQueue
	planned []SQSOp // come before any other
	sent    int
	calls   int
	began   time.Duration // the current request
}

type sqsQueue struct {
	SQSQueue
	created bool
	purging bool // a Purge without a response may still empty it
	retired bool // a Recreate without a response may still delete it
	// redriving is the target of a Redrive without a response, which may still begin.
	redriving *sqsQueue
	letters   []*letter // in the order of sending
}

// letter is a message that may be in a queue.
type letter struct {
	SQSOp // that sent it
	// It is hidden until hiddenUntil at least, and without faults until visibleBy at most.
	sentAt, hiddenUntil, visibleBy, firstReceivedAt time.Duration
	seenAt                                          time.Duration // in the first response that had it

	receives, attempt int
	confirmed         bool // it has entered the queue
	moved             bool // from another queue
	inDoubt           bool // a redrive may have copied it here and kept the original
	released, gone    bool // a client has asked for its removal; that is confirmed
	heirs             []*letter
}

// NewSQS draws the queues of a program.
func NewSQS(rng *rand.Rand, rules Rules) *SQS {
	s := &SQS{Rules: rules}
	add := func(q SQSQueue) {
		q.Name = s.Prefix + q.Name
		s.queues = append(s.queues, &sqsQueue{SQSQueue: q})
	}
	for _, suffix := range []string{"", ".fifo"} {
		q := SQSQueue{Name: "work" + suffix, FIFO: suffix != "", Delay: pick(rng, 0, 0, 1), MaxReceives: rng.IntN(4) / 2 * 2}
		if q.MaxReceives > 0 {
			q.DeadLetter = s.Prefix + "dead" + suffix
			add(SQSQueue{Name: "dead" + suffix, FIFO: q.FIFO})
		}
		add(q)
	}
	if s.Faults && s.OperatorRedrive {
		add(SQSQueue{Name: "small", Small: true})
	}
	return s
}

func (s *SQS) queue(name string) *sqsQueue {
	return find(s.queues, func(q *sqsQueue) bool { return q.Name == name })
}

func (q *sqsQueue) letter(id int) *letter {
	return find(q.letters, func(l *letter) bool { return l.ID == id })
}

func seconds(n int) time.Duration { return time.Duration(n) * time.Second }

// Draw returns the next operation.
func (s *SQS) Draw(rng *rand.Rand) SQSOp {
	if q := find(s.queues, func(q *sqsQueue) bool { return !q.created }); q != nil {
		return SQSOp{Kind: DeclareQueue, Queue: q.SQSQueue}
	}
	for {
		if len(s.planned) == 0 {
			s.planned = s.plan(rng, pick(rng, s.queues...))
			continue
		}
		op := s.planned[0]
		s.planned = s.planned[1:]
		q := s.queue(op.Queue.Name)
		switch {
		case op.Kind == Wait:
			return op
		case q.retired:
		case op.Kind == Publish:
			return s.drawSend(rng, q)
		case s.chooseReceipt(rng, q, &op):
			return op
		}
	}
}

// plan returns a few operations on a queue, or none.
func (s *SQS) plan(rng *rand.Rand, q *sqsQueue) []SQSOp {
	with := func(kind Kind) SQSOp { return SQSOp{Kind: kind, Queue: SQSQueue{Name: q.Name}} }
	receive := with(Receive)
	receive.Max = pick(rng, 1, 2, sqsBatchMax)
	receive.Lease = pick(rng, 1, longLease)
	isTarget := slices.ContainsFunc(s.queues, func(other *sqsQueue) bool { return other.DeadLetter == q.Name })
	var fill []SQSOp // only dead letters enter a dead-letter queue
	if !isTarget {
		fill = slices.Repeat([]SQSOp{with(Publish)}, 1+rng.IntN(3))
	}
	switch n := rng.IntN(24); {
	case n < 5:
		return fill
	case n < 12:
		return []SQSOp{receive, with(pick(rng, Ack, Requeue)), with(pick(rng, Ack, Requeue, Wait))}
	case n < 17 && q.FIFO && s.ReceiveAttempts: // an SDK that repeats a receive, after one of its messages was deleted
		receive.Max = sqsBatchMax
		receive.Lease = longLease
		receive.Attempt = s.calls + 1
		return append(fill, receive, with(Ack), receive)
	case n < 19: // a consumer that keeps failing
		receive.Max = 1
		receive.Lease = 0
		return append(fill, slices.Repeat([]SQSOp{receive}, receivesInPlace+2)...)
	case n < 20 && !isTarget:
		return []SQSOp{{Kind: pick(rng, Purge, Recreate), Queue: q.SQSQueue}}
	case n < 23 && s.queue(s.Prefix+"small") != nil && !q.FIFO && !q.Small:
		return []SQSOp{{Kind: Redrive, Queue: receive.Queue, Target: s.Prefix + "small"}}
	}
	return []SQSOp{{Kind: Wait}}
}

func (s *SQS) drawSend(rng *rand.Rand, q *sqsQueue) SQSOp {
	op := SQSOp{Kind: Publish, Queue: SQSQueue{Name: q.Name}, ID: s.sent + 1, Large: !q.Small && oneIn(rng, 3)}
	if !q.FIFO {
		op.Delay = pick(rng, 0, 0, 0, 2)
		return op
	}
	op.Group = pick(rng, "g", "g", "h")
	op.DedupID = op.ID
	originals := filter(q.letters, func(l *letter) bool { return l.confirmed && l.DedupID != 0 })
	if len(originals) > 0 && oneIn(rng, 4) {
		op.DedupID = pick(rng, originals...).DedupID
	}
	return op
}

// chooseReceipt completes an Ack or a Requeue with a message whose lease will last, and reports whether there is one.
func (s *SQS) chooseReceipt(rng *rand.Rand, q *sqsQueue, op *SQSOp) bool {
	if op.Kind != Ack && op.Kind != Requeue {
		return true
	}
	leased := filter(q.letters, func(l *letter) bool {
		return l.receives > 0 && !l.released && l.hiddenUntil > s.Now()+lateness
	})
	if len(leased) > 0 {
		op.ID = pick(rng, leased...).ID
	}
	return len(leased) > 0
}

// Drain yields operations that receive from every queue once, and delete what they get.
func (s *SQS) Drain(yield func(SQSOp) bool) {
	for _, q := range filter(s.queues, func(q *sqsQueue) bool { return q.created && !q.retired }) {
		name, began := SQSQueue{Name: q.Name}, s.Now()
		if !yield(SQSOp{Kind: Receive, Queue: name, Max: sqsBatchMax, Lease: longLease}) {
			return
		}
		for _, l := range q.letters {
			if l.receives > 0 && l.hiddenUntil >= began+seconds(longLease) && !yield(SQSOp{Kind: Ack, Queue: name, ID: l.ID}) {
				return
			}
		}
	}
}

// Begin notes all that a request may do.
func (s *SQS) Begin(op SQSOp) {
	s.began = s.Now()
	s.calls++
	switch q := s.queue(op.Queue.Name); op.Kind {
	case Publish:
		s.sent++
		q.letters = append(q.letters, &letter{SQSOp: op, sentAt: s.began, hiddenUntil: s.began + q.delayOf(op)})
	case Ack:
		q.letter(op.ID).released = true
	case Requeue:
		q.letter(op.ID).hiddenUntil = 0
	case Purge, Recreate:
		for _, l := range q.letters {
			l.released = true
			l.DedupID = 0
		}
	}
	s.spread()
}

func (q *sqsQueue) delayOf(send SQSOp) time.Duration {
	if send.Delay > 0 {
		return seconds(send.Delay)
	}
	return seconds(q.Delay)
}

// Abandon notes that a request has no response, and so may take effect at any time.
func (s *SQS) Abandon(op SQSOp) {
	switch q := s.queue(op.Queue.Name); op.Kind {
	case Purge:
		q.purging = true
	case Recreate:
		q.retired = true
	}
}

// End judges the response to a request.
func (s *SQS) End(op SQSOp, got []Received) error {
	switch q := s.queue(op.Queue.Name); op.Kind {
	case DeclareQueue:
		q.created = true
	case Publish:
		s.confirm(q, q.letter(op.ID))
	case Receive:
		return s.received(q, op, got)
	case Ack:
		l := q.letter(op.ID)
		if s.Now()+s.Skew() < l.hiddenUntil {
			l.gone = true
			l.visibleBy = 0
		}
	case Requeue:
		q.letter(op.ID).visibleBy = s.Now()
	case Purge, Recreate:
		for _, l := range q.letters {
			l.gone = l.gone || l.confirmed
		}
	}
	return nil
}

func (s *SQS) confirm(q *sqsQueue, l *letter) {
	if q.FIFO && l.DedupID != l.ID {
		l.gone = !q.purging && s.Now()+s.Skew() < q.letter(l.DedupID).sentAt+dedupWindow
		l.released = true
		return
	}
	l.confirmed = true
	l.visibleBy = s.Now()
	if delay := q.delayOf(l.SQSOp); delay > 0 {
		l.visibleBy += delay + lateness
	}
}

// waits reports whether a message is certainly in its queue.
func (q *sqsQueue) waits(l *letter) bool {
	return l.confirmed && !l.released && !q.purging && len(l.heirs) == 0
}

func (s *SQS) received(q *sqsQueue, op SQSOp, got []Received) error {
	var batch []*letter
	for _, r := range got {
		l := q.letter(r.ID)
		if l == nil {
			return fmt.Errorf("nothing has put message %d into %s", r.ID, q.Name)
		}
		// Another copy has its own lease and count, but no copy comes before the end of the delay.
		isEarly := l.receives == 0 && s.Now()+s.Skew() < l.hiddenUntil
		if err := s.checkDelivery(q, op, l, r.Count, batch); err != nil && (isEarly || !s.mayRepeat(q, l)) {
			return fmt.Errorf("message %d came from %s %w", r.ID, q.Name, err)
		}
		batch = append(batch, l)
	}
	if len(batch) > op.Max {
		return fmt.Errorf("%s returned more than %d messages", q.Name, op.Max)
	}
	if !s.Faults && op.Attempt == 0 {
		if err := s.checkComplete(q, op, batch); err != nil {
			return Inexact(err)
		}
	}
	for _, l := range batch {
		if l.receives == 0 {
			l.firstReceivedAt = s.began
			l.seenAt = s.Now()
		}
		if !l.isRepeatedBy(op) {
			l.receives++
			l.hiddenUntil = s.began + seconds(op.Lease)
		}
		l.attempt = op.Attempt
		l.visibleBy = s.Now() + seconds(op.Lease) + lateness
	}
	return nil
}

func (l *letter) isRepeatedBy(op SQSOp) bool { return op.Attempt != 0 && op.Attempt == l.attempt }

// checkDelivery judges one message of a response. earlier has those before it.
func (s *SQS) checkDelivery(q *sqsQueue, op SQSOp, l *letter, count int, earlier []*letter) error {
	blocker := find(q.letters, func(other *letter) bool {
		return q.FIFO && l.confirmed && !l.moved && other.Group == l.Group && other.ID < l.ID && q.waits(other) &&
			!slices.Contains(earlier, other)
	})
	switch {
	case l.gone || slices.Contains(earlier, l):
		return fmt.Errorf("after it was deleted, deduplicated or moved, or twice")
	case l.isRepeatedBy(op):
	case s.Now()+s.Skew() < l.hiddenUntil:
		return fmt.Errorf("%v before the end of its delay or lease", l.hiddenUntil-s.Now())
	case blocker != nil:
		return fmt.Errorf("before message %d of its group was deleted", blocker.ID)
	case q.MaxReceives > 0 && l.receives >= q.MaxReceives:
		return fmt.Errorf("more than %d times", q.MaxReceives)
	case count <= l.receives:
		return fmt.Errorf("with the receive count %d, after %d receives", count, l.receives)
	}
	return nil
}

// mayEndAtColdRead reports whether a receive can have stopped waiting for the object store. Any message may have left
// the leader's memory, and a receive that has leased a message waits only fillTimeout for more.
func (s *SQS) mayEndAtColdRead(batch []*letter) bool {
	return len(batch) > 0 && s.Now()-s.began >= fillTimeout
}

// checkComplete requires that a response without faults holds back no message, and moves the dead letters.
func (s *SQS) checkComplete(q *sqsQueue, op SQSOp, batch []*letter) error {
	if len(batch) < op.Max && s.mayEndAtColdRead(batch) {
		return nil
	}
	// A dead letter may take a place in the batch, and leave it empty.
	deadLetters := filter(q.letters, func(l *letter) bool { return len(l.heirs) > 0 && !l.gone })
	for _, l := range q.letters {
		blocked := q.FIFO && slices.ContainsFunc(q.letters, func(other *letter) bool {
			busy := other.receives > 0 && other.visibleBy > s.began // it is leased, or on its way to another queue
			ahead := !other.gone && (other.ID < l.ID || l.moved)
			return other != l && other.Group == l.Group && (ahead || busy)
		})
		if !l.confirmed || l.released || l.gone || l.visibleBy > s.began || blocked || slices.Contains(batch, l) {
			continue
		}
		starves := slices.ContainsFunc(batch, func(other *letter) bool {
			return !q.FIFO && l.receives == 0 && other.receives > receivesInPlace && l.visibleBy <= other.firstReceivedAt
		})
		switch {
		case len(l.heirs) > 0 && len(batch)+len(deadLetters) <= op.Max:
			l.gone = true
			l.visibleBy = s.Now() + lateness
			l.heirs[0].confirmed = true
			l.heirs[0].visibleBy = max(l.heirs[0].visibleBy, s.Now()+lateness)
		case len(batch)+len(deadLetters) < op.Max:
			return fmt.Errorf("%s held back message %d", q.Name, l.ID)
		case starves:
			return fmt.Errorf("in %s, a message that keeps failing stays before message %d", q.Name, l.ID)
		}
	}
	return nil
}

// Owed returns an error that names a confirmed message which has yet to be deleted, if there is one.
func (s *SQS) Owed() error {
	if s.Skew() > SQSRetention-time.Hour { // a clock may have made any message expire
		return nil
	}
	for _, q := range s.queues {
		for _, l := range q.letters {
			if l.confirmed && !q.purging && !q.retired && !s.accounted(l) {
				return fmt.Errorf("message %d has not come from %s, nor from where it may have moved", l.ID, q.Name)
			}
		}
	}
	return nil
}

func (s *SQS) accounted(l *letter) bool {
	lostWithQueue := slices.ContainsFunc(s.queues, func(q *sqsQueue) bool {
		return (q.purging || q.retired) && slices.Contains(q.letters, l)
	})
	return l.released || lostWithQueue || slices.ContainsFunc(l.heirs, s.accounted)
}
