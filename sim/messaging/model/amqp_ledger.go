package model

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"time"
)

// LedgerTick is the length of the TTLs and delays of a program under faults.
const LedgerTick = 1500 * time.Millisecond

// AMQPLedger judges the safety of an AMQP program. It knows where each message may be, and where it must turn up.
//
// The driver calls Begin, performs the operation, and reports each delivery and each lost connection. It then calls End
// if the operation had a response, and Abandon otherwise.
type AMQPLedger struct {
	amqpState[trace]
	// Tick is the length of the TTLs and delays.
	Tick  time.Duration
	setUp []Kind
	// unconfirmed is a change of the topology that is repeated until it has a response. Until then the topology before
	// it may still apply.
	unconfirmed *AMQPOp
	before      topology
	// abandoned has the changes that may yet take effect once more. No operation is drawn that they would undo.
	abandoned []AMQPOp

	traces   []*trace
	passages []*passage
	current  []*passage // of the Publish in progress
	settling []holding[trace]
	// strays is how many messages of a queue may be with connections that the clients have lost.
	strays map[*Queue]int
	// purging has the names of the queues that a Purge without a response may still empty.
	purging map[string]bool
	// refusing has the queues that may have refused a message for their length.
	refusing map[*Queue]bool

	// These index the traces, because every operation routes all possible dead letters again.
	byQueue   map[*Queue][]*trace
	byMessage map[messageInQueue][]*trace
}

type messageInQueue struct {
	id    int
	queue *Queue
}

// trace stands for the copies of a message that may be in one queue under one routing key.
type trace struct {
	envelope
	queue     *Queue
	notBefore time.Duration
	ordered   bool     // its publisher had a confirm, so it entered the queue in the order of its ID
	moved     bool     // a broker has moved it here, and an interruption can make it do that twice
	via       *passage // the first that has led it here
	merges    bool     // several routes lead it here
	seen      bool
	seenAt    time.Duration // for the first time
	doomed    bool          // a client has rejected it, or it may have exceeded the length limit
	released  bool          // a client has asked for its removal
	gone      bool          // and had a response
	timed     bool          // its queue may have given it a TTL on its arrival
	settings  versions      // of its queue, since it may have arrived
	deaths    []*passage    // of its dead letter, once there may be one: one for each address in settings
}

// passage is the routing of a message at a time that the clients do not know.
type passage struct {
	envelope
	from      *trace        // nil unless it is a dead letter
	sentAt    time.Duration // unless it is one
	notBefore time.Duration
	confirmed bool
	routed    bool     // the ledger has routed it at least once
	merges    bool     // it has led to a queue that the message can reach in another way too
	targets   []*Queue // all that it may have led to
	reached   []*trace // under any topology since it began
	certain   []*trace // under all of them
	latest    []*trace // under the last
}

// NewAMQPLedger returns the ledger of an empty namespace.
func NewAMQPLedger(rng *rand.Rand, rules Rules) *AMQPLedger {
	return &AMQPLedger{
		amqpState: amqpState[trace]{Rules: rules}, Tick: LedgerTick, setUp: setUpKinds(rng),
		strays: map[*Queue]int{}, purging: map[string]bool{}, refusing: map[*Queue]bool{},
		byQueue: map[*Queue][]*trace{}, byMessage: map[messageInQueue][]*trace{},
	}
}

// Draw returns the next operation.
func (l *AMQPLedger) Draw(rng *rand.Rand) AMQPOp {
	if l.unconfirmed != nil {
		return *l.unconfirmed
	}
	if op, more := l.nextGateOp(); more && oneIn(rng, 15) && l.isSafe(op) {
		return op
	}
	for {
		kind := pick(rng, amqpKinds...)
		if len(l.setUp) > 0 {
			kind = l.setUp[0]
			l.setUp = l.setUp[1:]
		}
		for range Clients {
			op, valid := l.draw(rng, kind)
			if valid && l.isSafe(op) {
				return op
			}
		}
	}
}

func (l *AMQPLedger) isSafe(op AMQPOp) bool {
	return !slices.ContainsFunc(l.abandoned, op.conflictsWith)
}

// WasAbandoned reports whether a change of a policy has had no response.
func (l *AMQPLedger) WasAbandoned(policy string) bool {
	return !l.isSafe(AMQPOp{Kind: DeletePolicy, Policy: Policy{Name: policy}})
}

// conflictsWith reports whether the topology would change if an earlier operation took effect again after this one.
func (op *AMQPOp) conflictsWith(late AMQPOp) bool {
	b := late.Binding
	switch op.Kind {
	case DeclareQueue, DeleteQueue:
		return op.Queue.Name == b.Queue || op.Queue.Name == late.Queue.Name
	case DeclareExchange, DeleteExchange:
		return slices.Contains([]string{b.Source, b.Exchange, late.Exchange.Name}, op.Exchange.Name)
	case Bind, Unbind:
		return op.Binding == b
	case PutPolicy, DeletePolicy:
		return op.Policy.Name == late.Policy.Name
	default:
		return false
	}
}

// Drain yields operations that consume from every queue once. Client 0 must begin without a connection.
// The first call can end with a publish, so the caller repeats it while anything is Owed.
func (l *AMQPLedger) Drain(yield func(AMQPOp) bool) {
	if l.unconfirmed != nil && (!yield(*l.unconfirmed) || l.unconfirmed != nil) {
		return
	}
	for op, more := l.nextGateOp(); more && l.isSafe(op); op, more = l.nextGateOp() {
		if !yield(op) {
			return
		}
	}
	for visited := 0; ; {
		op, more := l.nextDrainOp(&visited)
		if !more {
			break
		}
		if !yield(op) {
			return
		}
	}
	// The flood comes last, where no consumer makes room for it and no later purge or policy could excuse its loss.
	l.floodGate(yield)
}

// Begin notes all that an operation may do.
func (l *AMQPLedger) Begin(op AMQPOp) {
	q := l.queue(op.Queue.Name)
	if next, changed := l.after(&op); changed && l.unconfirmed == nil {
		l.unconfirmed = &op
		l.before = l.topology
		l.topology = next
	}
	switch op.Kind {
	case Publish:
		l.current = nil
		for i := range op.Messages {
			p := &passage{envelope: op.Messages[i].envelope(), sentAt: l.Now()}
			if p.Delayed {
				p.notBefore = l.Now() + l.Tick
			}
			l.current = append(l.current, p)
		}
		l.passages = append(l.passages, l.current...)
		l.published += len(op.Messages)
	case Consume, Stall:
		l.subscribe(&op)
	case Ack, Requeue, Reject:
		l.settling = l.settle(&op)
		for _, h := range l.settling {
			h.message.released = h.message.released || op.Kind == Ack
			h.message.doomed = h.message.doomed || op.Kind == Reject
		}
	case Purge:
		for _, t := range l.tracesIn(q) {
			t.released = t.released || !t.gone
		}
	}
	l.spread()
}

// End notes the response to an operation.
func (l *AMQPLedger) End(op AMQPOp, result AMQPResult) error {
	l.unconfirmed = nil
	switch q := l.queue(op.Queue.Name); op.Kind {
	case Publish:
		return l.confirm(result)
	case Ack, Reject:
		for _, h := range l.settling {
			h.message.gone = true
		}
	case Cancel:
		l.cancel(op.Client)
	case Disconnect, Stall:
		l.Lost(op.Client)
	case Purge:
		for _, t := range l.tracesIn(q) {
			t.gone = t.gone || t.ordered && !t.seen && l.strays[q] == 0 && len(l.consumersOf(q)) == 0
		}
	}
	return nil
}

func (l *AMQPLedger) confirm(result AMQPResult) error {
	for _, p := range l.current {
		p.confirmed = !slices.Contains(result.Nacked, p.ID)
		if !p.confirmed || p.Delayed {
			continue
		}
		if returned := slices.Contains(result.Returned, p.ID); returned != (len(p.reached) == 0) {
			return fmt.Errorf("message %d has %d queues, and returned=%t", p.ID, len(p.reached), returned)
		}
		for _, t := range p.reached {
			t.ordered = true
		}
	}
	return nil
}

// Abandon notes that an operation has no response, and so may take effect at any time.
func (l *AMQPLedger) Abandon(op AMQPOp) {
	switch {
	case l.unconfirmed != nil:
		l.abandoned = append(l.abandoned, op)
	case op.Kind == Get:
		l.strays[l.queue(op.Queue.Name)]++
	case op.Kind == Purge:
		l.purging[op.Queue.Name] = true
	}
}

// Lost notes the end of a client's connection.
func (l *AMQPLedger) Lost(client int) {
	if c := l.consumerOf(client); c != nil {
		l.strays[c.queue] += c.prefetch
	}
	l.cancel(client)
	l.held[client] = nil
}

func (l *AMQPLedger) tracesIn(q *Queue) []*trace { return l.byQueue[q] }

func (l *AMQPLedger) addTrace(t *trace) {
	l.traces = append(l.traces, t)
	l.byQueue[t.queue] = append(l.byQueue[t.queue], t)
	key := messageInQueue{t.ID, t.queue}
	l.byMessage[key] = append(l.byMessage[key], t)
}

// spread adds every copy that may come to exist under the current topology.
func (l *AMQPLedger) spread() {
	for done := 0; ; {
		for _, t := range l.traces {
			l.noteDeaths(t)
		}
		if done == len(l.passages) {
			return
		}
		for _, p := range l.passages[done:] {
			if p.confirmed && !p.Delayed {
				continue
			}
			if l.unconfirmed != nil {
				l.follow(p, &l.before)
			}
			l.follow(p, &l.topology)
		}
		done = len(l.passages)
	}
}

// follow routes a passage under one topology.
func (l *AMQPLedger) follow(p *passage, under *topology) {
	moved := p.from != nil || p.Delayed
	p.latest = nil
	for _, q := range under.route(p.envelope) {
		if !slices.Contains(p.targets, q) {
			p.targets = append(p.targets, q)
		}
		others := l.byMessage[messageInQueue{p.ID, q}]
		t := find(others, func(t *trace) bool { return t.keys[0] == p.keys[0] })
		if t == nil {
			t = &trace{envelope: p.envelope, queue: q, notBefore: p.notBefore, moved: moved, via: p}
			l.addTrace(t)
			// With others it may be a cycle, which servers drop.
			if len(others) == 0 {
				p.reached = append(p.reached, t)
			}
		}
		set := under.effective(q)
		t.settings = t.settings.with(set)
		t.timed = t.timed || set.TTL != ""
		l.refusing[q] = l.refusing[q] || set.refusesWhenFull()
		if !slices.Contains(p.reached, t) {
			t.merges = true
			p.merges = true
			continue
		}
		if !moved || !set.refusesWhenFull() || p.parks() {
			p.latest = append(p.latest, t)
		}
	}
	if !p.routed {
		p.certain = p.latest
	}
	p.routed = true
	p.certain = filter(p.certain, func(t *trace) bool { return slices.Contains(p.latest, t) })
}

// precedes reports whether a message entered the queue before another, and is at least as urgent.
func (t *trace) precedes(other *trace) bool {
	return t.ordered && other.ordered && t.ID < other.ID &&
		t.queue.priorityOf(t.envelope) >= t.queue.priorityOf(other.envelope)
}

// mayBeRemoved reports whether a client may have removed a message.
func (l *AMQPLedger) mayBeRemoved(t *trace) bool {
	return t.released || l.purging[t.queue.Name] || !slices.Contains(l.queues, t.queue)
}

// Delivered judges a delivery.
func (l *AMQPLedger) Delivered(d Delivery) error {
	q := l.queue(d.Queue)
	t := find(l.tracesIn(q), func(t *trace) bool { return t.ID == d.ID && t.keys[0] == d.Key })
	switch {
	case t == nil:
		return fmt.Errorf("no route leads message %d to %s with the key %q", d.ID, d.Queue, d.Key)
	case l.Now()+l.Skew() < t.notBefore:
		return fmt.Errorf("message %d arrived %v before the end of its delay", d.ID, t.notBefore-l.Now())
	case l.mayRepeat(t):
	case t.gone:
		return fmt.Errorf("message %d is back in %s after its removal was confirmed", d.ID, d.Queue)
	case t.seen && !d.Redelivered:
		return fmt.Errorf("message %d came from %s again without the flag redelivered", d.ID, d.Queue)
	case slices.ContainsFunc(l.held[d.Client], func(h holding[trace]) bool { return h.message == t }):
		return fmt.Errorf("message %d came from %s to a channel that holds it", d.ID, d.Queue)
	case !t.seen:
		if err := l.checkOrder(t, d); err != nil {
			return err
		}
	}
	if !t.seen {
		t.seenAt = l.Now()
	}
	t.seen = true
	l.held[d.Client] = append(l.held[d.Client], holding[trace]{message: t, queue: q})
	return nil
}

// mayRepeat reports whether a queue may have several copies of a message.
func (l *AMQPLedger) mayRepeat(t *trace) bool {
	if !t.moved {
		return t.merges
	}
	h := Handling{Delayed: t.Delayed, Until: l.Now()}
	ended := t.seen
	// A second copy in any queue on its way becomes a second dead letter.
	for at := t; at != nil; at = at.via.from {
		if at.merges {
			return true
		}
		p := at.via
		if p.from == nil {
			h.From = p.sentAt
		} else {
			h.Holders = append(h.Holders, p.from.queue.Name)
		}
		if !at.moved {
			break
		}
		for _, target := range p.targets { // a move that fails for one of them is repeated for all
			h.Targets = append(h.Targets, target.Name)
			mayWait := p.mayPark() && target != at.queue && l.refusing[target]
			ended = ended && !mayWait
		}
	}
	if ended {
		h.Until = t.seenAt + moveEnds
	}
	return l.Interrupted(h)
}

// checkOrder requires that other consumers, live or lost, have room for all the messages that a delivery has passed.
func (l *AMQPLedger) checkOrder(t *trace, d Delivery) error {
	q := t.queue
	room := l.strays[q]
	for _, c := range l.consumersOf(q) {
		if d.Got || c.client != d.Client {
			room += c.prefetch
		}
	}
	passed := filter(l.tracesIn(q), func(other *trace) bool {
		// A consumer's delivery may have been on its way when the more urgent message arrived.
		moreUrgent := d.Got && other.ordered && q.priorityOf(other.envelope) > q.priorityOf(t.envelope)
		return (moreUrgent || other.precedes(t)) && !other.seen && !l.mayBeRemoved(other) && !l.mayHaveDied(other)
	})
	if len(passed) > room {
		return fmt.Errorf("message %d came from %s before message %d", d.ID, d.Queue, passed[0].ID)
	}
	return nil
}

// Owed returns an error that names a confirmed message which has yet to be consumed, if there is one.
func (l *AMQPLedger) Owed() error {
	for _, p := range l.passages {
		if t := l.missingAfter(p); p.confirmed && t != nil {
			return fmt.Errorf("message %d has not come from %s", t.ID, t.queue.Name)
		}
	}
	return nil
}

// missingAfter returns a copy that a passage must have made and that is not accounted for, or nil.
func (l *AMQPLedger) missingAfter(p *passage) *trace {
	for _, t := range p.certain {
		if missing := l.missing(t); missing != nil {
			return missing
		}
	}
	// Such a dead letter waits for a route, so it has taken an earlier one or takes the last.
	waits := p.parks() && len(p.latest) > 0 && !p.merges
	if waits && !slices.ContainsFunc(p.reached, func(t *trace) bool { return l.missing(t) == nil }) {
		return p.latest[0]
	}
	return nil
}

func (l *AMQPLedger) missing(t *trace) *trace {
	switch {
	case l.mayBeRemoved(t):
		return nil
	case !l.mayHaveDied(t):
		return t
	case len(t.deaths) == 0 || t.settings.some(func(q *Queue) bool { return !q.DeadLetters }):
		return nil
	case slices.ContainsFunc(t.deaths[1:], func(p *passage) bool { return l.missingAfter(p) == nil }):
		return nil
	}
	return l.missingAfter(t.deaths[0])
}
