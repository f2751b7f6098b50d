package model

import (
	"cmp"
	"math"
	"math/rand/v2"
	"slices"
)

// OpsPerTick is how many operations may run while a TTL or a delay is pending. The next one is a Wait.
const OpsPerTick = 4

// The reasons in x-death.
const (
	reasonRejected = "rejected"
	reasonExpired  = "expired"
	reasonLength   = "maxlen"
	reasonLimit    = "delivery_limit"
)

// Step is an operation of a program without faults, and all that must follow from it.
type Step struct {
	Op   AMQPOp
	Want AMQPResult // see Normalize
	// Depths has the queues whose messages have changed, with the number that wait in each afterwards.
	Depths []Depth
	// Ticks is how long a Wait lasts. Timed is set if a TTL or a delay is pending after the operation.
	Ticks int
	Timed bool
}

// Depth is the number of messages that wait in a queue.
type Depth struct {
	Queue    string
	Messages int
}

// DrawAMQP returns a program that declares a topology, runs about n operations and consumes what is left. It leaves out
// each operation whose result would depend on a race, such as two queues that dead-letter into a third at once.
func DrawAMQP(rng *rand.Rand, rules Rules, n int) []Step {
	g := &generator{rules: rules}
	g.replay()
	for _, kind := range setUpKinds(rng) {
		for range 10 {
			if op, valid := g.server.draw(rng, kind); valid && g.try(op) {
				break
			}
		}
	}
	for n += len(g.steps); len(g.steps) < n; {
		op, valid := g.server.draw(rng, pick(rng, amqpKinds...))
		if valid && g.try(op) && op.Kind == Requeue {
			g.requeueAgain()
		}
	}
	for client := range Clients {
		if !g.try(AMQPOp{Kind: Disconnect, Client: client}) {
			return g.steps
		}
	}
	for visited := 0; ; {
		if op, more := g.server.nextDrainOp(&visited); !more || !g.try(op) {
			return g.steps
		}
	}
}

type generator struct {
	rules    Rules
	steps    []Step
	server   *server // after the steps
	timedOps int
}

func (g *generator) replay() {
	g.server = &server{amqpState: amqpState[entry]{Rules: g.rules}, backlogs: map[*Queue][]*entry{}}
	for i := range g.steps {
		g.server.apply(g.steps[i].Op)
	}
}

// requeueAgain has a consumer fail once more on what the last operation has delivered, to reach delivery limits.
func (g *generator) requeueAgain() {
	if last := g.steps[len(g.steps)-1]; len(last.Want.Deliveries) > 0 {
		client := last.Want.Deliveries[0].Client
		g.try(AMQPOp{Kind: Requeue, Client: client, Index: len(g.server.held[client]) - 1})
	}
}

// try adds an operation unless it races, or a Wait after it would.
func (g *generator) try(op AMQPOp) bool {
	step := g.server.apply(op)
	if !step.Timed && !g.server.racy {
		g.steps = append(g.steps, step)
		return true
	}
	wait := g.server.apply(AMQPOp{Kind: Wait})
	accepted := !g.server.racy
	if accepted {
		g.steps = append(g.steps, step)
		g.timedOps++
	}
	if g.timedOps == OpsPerTick {
		g.steps = append(g.steps, wait)
		g.timedOps = 0
	}
	g.replay()
	return accepted
}

// entry is a message in a queue.
type entry struct {
	envelope
	position         int
	deaths           []death // latest first
	returns          int
	expires, expired bool
}

type death struct{ queue, reason string }

// arrival is a message that has entered a queue during the current operation. from is nil unless it is a dead letter.
type arrival struct {
	from, to *Queue
	priority int
}

// server is an AMQP server without faults, whose operations take no time.
type server struct {
	amqpState[entry]
	backlogs  map[*Queue][]*entry // in the order of delivery
	delayed   []envelope
	positions int
	racy      bool // some result depends on the order of concurrent events

	// Of the current operation.
	step              Step
	arrivals          []arrival
	touched           []*Queue
	routedDeadLetters bool
}

func (s *server) apply(op AMQPOp) Step {
	s.step = Step{Op: op}
	s.arrivals = nil
	s.touched = nil
	s.routedDeadLetters = false
	q := s.queue(op.Queue.Name)
	switch op.Kind {
	case Publish:
		s.publish(op.Messages)
	case Get:
		if len(s.backlogs[q]) > 0 {
			s.deliver(q, op.Client, nil)
		}
		s.run(q)
	case Consume:
		s.subscribe(&op)
		s.run(q)
	case Stall:
		s.stall(&op)
	case Cancel:
		s.run(s.unsubscribe(op.Client))
	case Ack, Requeue, Reject:
		s.release(op.Kind, s.settle(&op))
	case Disconnect:
		s.disconnect(op.Client)
	case Purge, DeleteQueue:
		s.step.Want.Count = len(s.backlogs[q])
		s.touched = append(s.touched, q)
		delete(s.backlogs, q)
	case PutPolicy, DeletePolicy:
		s.changePolicies(&op)
	case Wait:
		s.wait()
	}
	s.topology, _ = s.after(&op)
	for _, q := range s.queues {
		if slices.Contains(s.touched, q) {
			s.step.Depths = append(s.step.Depths, Depth{q.Name, len(s.backlogs[q])})
		}
	}
	Normalize(s.step.Want.Deliveries)
	s.step.Timed = len(s.delayed)+len(s.timers()) > 0
	return s.step
}

// Normalize removes from an operation's deliveries what servers may choose: the order between clients, and the flag
// redelivered of a dead letter, which RabbitMQ's quorum queues carry over from its earlier queue.
func Normalize(list []Delivery) {
	for i := range list {
		list[i].Redelivered = list[i].Redelivered && list[i].Death == ""
	}
	slices.SortStableFunc(list, func(a, b Delivery) int { return cmp.Compare(a.Client, b.Client) })
}

func (s *server) publish(messages []Message) {
	for i := range messages {
		m := &messages[i]
		s.published++
		if m.Delayed {
			s.delayed = append(s.delayed, m.envelope())
			continue
		}
		targets := s.route(m.envelope())
		if len(targets) == 0 {
			s.step.Want.Returned = append(s.step.Want.Returned, m.ID)
		}
		if !s.distribute(nil, targets, entry{envelope: m.envelope(), expires: m.Expires}) {
			s.step.Want.Nacked = append(s.step.Want.Nacked, m.ID)
		}
	}
}

// distribute gives each queue a copy, and reports whether all have taken theirs.
func (s *server) distribute(from *Queue, targets []*Queue, e entry) (accepted bool) {
	accepted = true
	for _, q := range targets {
		s.noteArrival(arrival{from, q, q.priorityOf(e.envelope)})
		set := s.effective(q)
		if set.refusesWhenFull() && len(s.backlogs[q]) >= set.MaxLength {
			s.racy = s.racy || q.Quorum // RabbitMQ tells a quorum queue's publishers to stop, which takes a while
			accepted = false
			if set.Overflow == rejectPublishDLX {
				s.deadLetter(q, &e, reasonLength)
			}
			continue
		}
		s.positions++
		added := e
		added.position = s.positions
		added.expires = e.expires || set.TTL != ""
		s.insert(q, &added)
		hasOwnTTL := e.expires || set.TTL != q.TTL
		// RabbitMQ starts no timer for a message that overtakes the head, so it expires with the queue's next event.
		s.racy = s.racy || hasOwnTTL && len(s.backlogs[q]) > 1 && s.backlogs[q][0] == &added
		if set.TTL == TTLZero {
			s.dispatch(q) // it reaches only a consumer that has room now
			added.expired = true
			// Behind messages from before its policy, it may leave at once, or when it reaches the head.
			s.racy = s.racy || len(s.backlogs[q]) > 1
		}
		s.run(q)
	}
	return accepted
}

// noteArrival finds the races among the messages that reach a queue during one operation.
func (s *server) noteArrival(a arrival) {
	q := a.to
	set := s.effective(q)
	// Such a queue acts on what it has, so it matters whether a more urgent message has arrived yet.
	eager := set.MaxLength > 0 || set.TTL != "" || len(s.consumersOf(q)) > 0
	// A burst may exceed the length limit before its first message has expired.
	crowds := set.TTL == TTLZero && set.MaxLength > 0
	for _, earlier := range s.arrivals {
		if earlier.to == q && (earlier.from != a.from || eager && earlier.priority != a.priority || crowds) {
			s.racy = true
		}
	}
	// The queue's own messages are expiring, or being settled, at the same time.
	busy := s.step.Op.Kind != Publish && slices.Contains(s.touched, q) &&
		!slices.ContainsFunc(s.arrivals, func(earlier arrival) bool { return earlier.to == q })
	s.racy = s.racy || busy && eager
	s.arrivals = append(s.arrivals, a)
}

func (s *server) insert(q *Queue, e *entry) {
	s.backlogs[q] = append(s.backlogs[q], e)
	slices.SortFunc(s.backlogs[q], func(a, b *entry) int {
		return cmp.Or(cmp.Compare(q.priorityOf(b.envelope), q.priorityOf(a.envelope)), cmp.Compare(a.position, b.position))
	})
}

func (s *server) pop(q *Queue) *entry {
	head := s.backlogs[q][0]
	s.backlogs[q] = s.backlogs[q][1:]
	return head
}

// run lets a queue do all that it can: expire, deliver, and drop what exceeds its limit.
func (s *server) run(q *Queue) {
	s.dispatch(q)
	s.shed(q)
	s.dispatch(q)
}

func (s *server) shed(q *Queue) {
	set := s.effective(q)
	for set.Overflow == dropHead && len(s.backlogs[q]) > set.MaxLength {
		s.racy = s.racy || s.backlogs[q][0].expired // it has two reasons to die
		s.deadLetter(q, s.pop(q), reasonLength)
	}
}

func (s *server) dispatch(q *Queue) {
	s.touched = append(s.touched, q)
	for len(s.backlogs[q]) > 0 {
		switch c := s.nextConsumer(q); {
		case s.backlogs[q][0].expired:
			s.deadLetter(q, s.pop(q), reasonExpired)
		case c != nil:
			s.deliver(q, c.client, c)
		default:
			// A queue with priorities may also find an expired message behind its head.
			hasExpired := slices.ContainsFunc(s.backlogs[q], func(e *entry) bool { return e.expired })
			s.racy = s.racy || q.MaxPriority > 0 && q.TTL != TTLZero && hasExpired
			return
		}
	}
}

// nextConsumer returns nil if no consumer may get a message.
func (s *server) nextConsumer(q *Queue) (next *consumer) {
	for i, c := range s.consumersOf(q) {
		unacknowledged := filter(s.held[c.client], func(h holding[entry]) bool { return h.consumer == c })
		ready := len(unacknowledged) < c.prefetch && (i == 0 || !q.SingleActive)
		if ready && (next == nil || c.priority > next.priority) {
			next = c
		}
	}
	return next
}

func (s *server) deliver(q *Queue, client int, c *consumer) {
	e := s.pop(q)
	s.held[client] = append(s.held[client], holding[entry]{e, q, c})
	d := Delivery{
		Client: client, ID: e.ID, Queue: q.Name, Exchange: e.exchange, Key: e.keys[0], Got: c == nil,
		Redelivered: e.returns > 0,
	}
	if len(e.deaths) > 0 {
		d.Death = e.deaths[0].queue + " " + e.deaths[0].reason
	}
	s.step.Want.Deliveries = append(s.step.Want.Deliveries, d)
}

// deadLetter routes a message that has left a queue. It skips each queue that the message would revisit without any
// client's doing.
func (s *server) deadLetter(q *Queue, e *entry, reason string) {
	set := s.effective(q)
	if !set.DeadLetters {
		return
	}
	s.routedDeadLetters = true
	letter := entry{envelope: set.deadLetter(e.envelope), deaths: slices.Concat([]death{{q.Name, reason}}, e.deaths)}
	targets := filter(s.route(letter.envelope), func(target *Queue) bool {
		i := slices.IndexFunc(letter.deaths, func(d death) bool {
			return d.queue == target.Name || d.reason == reasonRejected
		})
		return i < 0 || letter.deaths[i].reason == reasonRejected
	})
	s.distribute(q, targets, letter)
}

// release ends deliveries with an Ack, a Requeue or a Reject.
func (s *server) release(kind Kind, list []holding[entry]) {
	for _, h := range list {
		s.touched = append(s.touched, h.queue)
	}
	for _, h := range list {
		q, e := h.queue, h.message
		switch limit := s.effective(q).DeliveryLimit; {
		case kind == Ack:
		case kind == Reject:
			s.deadLetter(q, e, reasonRejected)
		case limit > 0 && e.returns >= limit:
			s.deadLetter(q, e, reasonLimit)
		default:
			e.returns++
			if q.Quorum { // it goes behind those that have returned earlier, and before all others
				// The consumers of a channel, of which each Get is one, return their messages in any order.
				s.racy = s.racy || slices.ContainsFunc(list, func(other holding[entry]) bool {
					return other != h && other.queue == q && (h.consumer == nil || other.consumer != h.consumer)
				})
				s.positions++
				e.position = math.MinInt + s.positions
			}
			s.insert(q, e)
		}
	}
	for _, h := range list {
		if !h.queue.Quorum {
			s.shed(h.queue) // before any consumer gets a turn
		}
		s.run(h.queue)
	}
}

func (s *server) disconnect(client int) {
	q, held := s.unsubscribe(client), s.held[client]
	s.held[client] = nil
	s.release(Requeue, held)
	if q != nil {
		s.run(q)
	}
}

// unsubscribe returns the queue of the client's consumer, or nil if it has none.
func (s *server) unsubscribe(client int) *Queue {
	c := s.consumerOf(client)
	if c == nil {
		return nil
	}
	s.cancel(client)
	// RabbitMQ does not say which of several consumers a quorum queue makes active next.
	s.racy = s.racy || c.queue.Quorum && c.queue.SingleActive && len(s.consumersOf(c.queue)) > 1
	return c.queue
}

func (s *server) stall(op *AMQPOp) {
	s.subscribe(op)
	s.run(s.queue(op.Queue.Name))
	// It takes real time, and only a delivery starts the timeout.
	s.racy = s.racy || len(s.step.Want.Deliveries) == 0 || len(s.delayed)+len(s.timers()) > 0
	s.disconnect(op.Client)
}

// timers returns the messages that expire within a tick.
func (s *server) timers() []holding[entry] {
	all := s.holdings()
	for _, q := range s.queues {
		for _, e := range s.backlogs[q] {
			all = append(all, holding[entry]{message: e, queue: q})
		}
	}
	return filter(all, func(h holding[entry]) bool { return h.message.expires && !h.message.expired })
}

// expiresOutOfTurn reports whether a message's TTL ends before that of a more urgent one, which has overtaken it. A
// server may then let either expire first.
func (s *server) expiresOutOfTurn(q *Queue) bool {
	timed := filter(s.backlogs[q], func(e *entry) bool { return e.expires })
	return !slices.IsSortedFunc(timed, func(a, b *entry) int { return cmp.Compare(a.position, b.position) })
}

// wait lets ticks pass until no TTL or delay is pending.
func (s *server) wait() {
	for !s.racy && len(s.delayed)+len(s.timers()) > 0 {
		s.step.Ticks++
		s.racy = slices.ContainsFunc(s.queues, s.expiresOutOfTurn)
		timers, due := s.timers(), s.delayed
		s.delayed = nil
		for _, h := range timers {
			h.message.expired = true
			s.touched = append(s.touched, h.queue)
		}
		for _, h := range timers {
			s.run(h.queue)
		}
		for _, e := range due {
			s.distribute(nil, s.route(e), entry{envelope: e, expires: e.Expires})
		}
	}
}
