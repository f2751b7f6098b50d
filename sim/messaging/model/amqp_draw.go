package model

import (
	"math/rand/v2"
	"slices"
)

// The names are few, so that bindings, dead letters and consumers often meet.
var (
	queueNames    = []string{"q0", "q1", "q2", "q3"}
	exchangeNames = []string{"x0", "x1", "x2"}
	routingKeys   = []string{"a", "a", "b", "a.b", "a.b.c"}
	topicPatterns = []string{"#", "a.#", "*", "*.b", "#.c", "a.*.#", "b.*", "a"}
)

const (
	// delayedName is that of the delayed-message exchange. Only publishers send to it.
	delayedName = "later"
	// gateName is that of a dead-letter exchange which is declared late, and of the short queue that is bound to it.
	gateName = "gate"
	// gateLength is the length limit of that queue.
	gateLength = 3
	// floodName is that of a queue whose messages all become dead letters for the gate at once.
	floodName = "flood"
	// deadKey differs from every key of a publisher, so that a routing key shows whether the CC header still applies.
	deadKey = "b.dead"
	// drainPrefetch is more than a queue usually holds.
	drainPrefetch = 100
)

// amqpKinds has each operation as often as it is drawn.
var amqpKinds = slices.Concat(
	slices.Repeat([]Kind{Publish}, 12),
	slices.Repeat([]Kind{Get, Consume, Reject, Requeue}, 5),
	slices.Repeat([]Kind{Ack, Bind, DeclareQueue, DeclareExchange}, 3),
	[]Kind{Cancel, Disconnect, Disconnect, Unbind, Purge, DeleteQueue, DeleteExchange, Stall},
	[]Kind{PutPolicy, PutPolicy, PutPolicy, DeletePolicy, DeletePolicy},
)

// setUpKinds returns the operations with which a program begins.
func setUpKinds(rng *rand.Rand) []Kind {
	return slices.Concat(
		slices.Repeat([]Kind{DeclareQueue}, 2+rng.IntN(3)),
		slices.Repeat([]Kind{DeclareExchange}, 2+rng.IntN(3)),
		slices.Repeat([]Kind{Bind}, 3+rng.IntN(4)))
}

// draw returns an operation of a kind, and whether a server must accept it.
func (s *amqpState[T]) draw(rng *rand.Rand, kind Kind) (op AMQPOp, valid bool) {
	op = AMQPOp{Kind: kind, Client: rng.IntN(Clients)}
	switch kind {
	case DeclareQueue:
		op.Queue = s.drawQueue(rng)
		return op, s.queue(op.Queue.Name) == nil
	case DeclareExchange:
		op.Exchange = s.drawExchange(rng)
		return op, s.exchange(op.Exchange.Name) == nil
	case DeleteExchange:
		op.Exchange.Name = s.Prefix + pick(rng, exchangeNames...)
		return op, s.exchange(op.Exchange.Name) != nil
	case Bind:
		op.Binding, valid = s.drawBinding(rng)
		return op, valid && !slices.Contains(s.bindings, op.Binding)
	case Unbind:
		if len(s.bindings) > 0 {
			op.Binding = pick(rng, s.bindings...)
		}
		return op, len(s.bindings) > 0
	case PutPolicy:
		op.Policy = s.drawPolicy(rng)
		return op, op.Policy.Queue != Queue{} || op.Policy.Alternate != ""
	case DeletePolicy:
		if len(s.policies) > 0 {
			op.Policy = *pick(rng, s.policies...)
		}
		return op, len(s.policies) > 0
	case Publish:
		op.Messages = s.drawMessages(rng)
		return op, true
	case Ack, Requeue, Reject:
		held := len(s.held[op.Client])
		op.Index = rng.IntN(max(held, 1))
		op.Multiple = oneIn(rng, 3)
		return op, held > 0
	case Cancel:
		return op, s.consumerOf(op.Client) != nil
	case Disconnect:
		return op, s.consumerOf(op.Client) != nil || len(s.held[op.Client]) > 0
	default:
		valid = s.chooseQueue(rng, &op)
		return op, valid
	}
}

// chooseQueue completes an operation on an existing queue.
func (s *amqpState[T]) chooseQueue(rng *rand.Rand, op *AMQPOp) (valid bool) {
	op.Queue.Name = s.Prefix + pick(rng, queueNames...)
	if op.Kind == Consume && len(s.consumers) > 0 && oneIn(rng, 2) {
		op.Queue.Name = s.consumers[0].queue.Name
	}
	q := s.queue(op.Queue.Name)
	if q == nil || op.Kind == Stall && !s.ConsumerTimeout {
		return false
	}
	rivals := s.consumersOf(q)
	switch op.Kind {
	case Get:
		return !q.Quorum || !q.SingleActive // RabbitMQ refuses that
	case DeleteQueue:
		return len(rivals) == 0 && !slices.ContainsFunc(s.holdings(), func(h holding[T]) bool { return h.queue == q })
	case Consume, Stall:
		op.Prefetch = 1 + rng.IntN(3)
		if !q.SingleActive {
			op.Priority = rng.IntN(Clients)
		}
		// Without faults the next consumer must be known, and servers take turns among equals in their own ways.
		tied := slices.ContainsFunc(rivals, func(c *consumer) bool { return c.priority == op.Priority })
		return s.consumerOf(op.Client) == nil && (s.Faults || q.SingleActive || !tied)
	default:
		return true
	}
}

func (s *amqpState[T]) drawQueue(rng *rand.Rand) Queue {
	name := pick(rng, queueNames...)
	q := Queue{
		Name: s.Prefix + name, Quorum: oneIn(rng, 3), SingleActive: oneIn(rng, 4),
		TTL: pick(rng, "", "", "", "", TTLTick, TTLZero), DeadLetters: !oneIn(rng, 3),
	}
	if oneIn(rng, 2) {
		q.MaxLength = 1 + rng.IntN(3)
		q.LengthInBytes = oneIn(rng, 3)
		q.Overflow = pick(rng, dropHead, dropHead, rejectPublish, rejectPublishDLX)
	}
	// Two such queues could wait for each other for ever.
	parks := name == queueNames[0] && s.Faults && !oneIn(rng, 3)
	q.Quorum = q.Quorum || parks
	// A channel of RabbitMQ crashes if it has used a queue of the same name and another type.
	if earlier := find(s.declared, func(earlier *Queue) bool { return earlier.Name == q.Name }); earlier != nil {
		q.Quorum = earlier.Quorum
	}
	if parks && q.Quorum {
		q.DeadLetters = true
		q.AtLeastOnce = true
		q.Overflow = rejectPublish
	}
	if q.Quorum && q.Overflow == rejectPublishDLX {
		q.Overflow = rejectPublish
	}
	if q.Quorum {
		q.DeliveryLimit = pick(rng, 0, 1, 1, 2)
	} else {
		q.MaxPriority = rng.IntN(3)
	}
	switch {
	case !q.DeadLetters:
	case q.AtLeastOnce && oneIn(rng, 2):
		q.DeadExchange = s.Prefix + gateName
		q.TTL = pick(rng, "", TTLTick, TTLZero)
	case oneIn(rng, 3):
		q.DeadKey = s.Prefix + pick(rng, queueNames...)
	default:
		q.DeadExchange = s.Prefix + pick(rng, exchangeNames...)
		q.DeadKey = pick(rng, "", "", deadKey)
	}
	return q
}

func (s *amqpState[T]) drawExchange(rng *rand.Rand) Exchange {
	x := Exchange{
		Name: s.Prefix + pick(rng, exchangeNames...), Type: pick(rng, "direct", "fanout", "topic", "headers"),
	}
	if oneIn(rng, 3) {
		x.Alternate = s.Prefix + pick(rng, exchangeNames...)
	}
	if s.DelayedExchange && oneIn(rng, 3) {
		x.Name = s.Prefix + delayedName
		x.Delayed = true
		x.Type = pick(rng, x.Type, "fanout")
	}
	return x
}

func drawHeaders(rng *rand.Rand) Headers { return Headers{pick(rng, "", "red", "blue"), rng.IntN(3)} }

func (s *amqpState[T]) drawBinding(rng *rand.Rand) (b Binding, valid bool) {
	if len(s.exchanges) == 0 || len(s.queues) == 0 {
		return b, false
	}
	source := pick(rng, s.exchanges...)
	unused := find(s.exchanges, func(x *Exchange) bool {
		return !slices.ContainsFunc(s.bindings, func(b Binding) bool { return b.Source == x.Name })
	})
	if unused != nil && !oneIn(rng, 4) {
		source = unused
	}
	b.Source = source.Name
	switch source.Type {
	case "direct":
		b.Key = pick(rng, "a", "a", "b", "a.b", deadKey)
	case "topic":
		b.Key = pick(rng, topicPatterns...)
	case "headers":
		b.Headers = drawHeaders(rng)
		b.MatchAny = oneIn(rng, 2)
	}
	if target := pick(rng, s.exchanges...); !target.Delayed && oneIn(rng, 4) {
		b.Exchange = target.Name
		return b, true
	}
	q := pick(rng, s.queues...)
	b.Queue = q.Name
	// A queue that is full of dead letters for itself stays full, and would hold the flood back for good.
	return b, b.Source != s.Prefix+gateName || s.effective(q).DeadExchange != b.Source
}

// drawMessages returns a burst for one address, so that it can fill a queue.
func (s *amqpState[T]) drawMessages(rng *rand.Rand) (burst []Message) {
	m := Message{Key: s.Prefix + pick(rng, queueNames...), Headers: drawHeaders(rng)}
	switch {
	case len(s.exchanges) > 0 && !oneIn(rng, 3):
		x := pick(rng, s.exchanges...)
		if later := s.exchange(s.Prefix + delayedName); later != nil && s.Faults && oneIn(rng, 3) {
			x = later // so that faults often meet a message that is due
		}
		m.Exchange = x.Name
		m.Key = pick(rng, routingKeys...)
		m.CC = pick(rng, "", "", "", "b", "a.b")
		m.Delayed = x.Delayed && !oneIn(rng, 4)
	case oneIn(rng, 4):
		m.CC = m.Key
		m.Key = "nowhere"
	}
	mixed := oneIn(rng, 2)
	for i := range pick(rng, 1, 1, 2, 4) {
		m.ID = s.published + 1 + i
		if i == 0 || mixed {
			m.Priority = rng.IntN(4)
			m.Expires = oneIn(rng, 12)
		}
		burst = append(burst, m)
	}
	return burst
}

// nextGateOp returns the next operation that gives waiting dead letters a route to a short queue, if any is left.
func (s *amqpState[T]) nextGateOp() (AMQPOp, bool) {
	name := s.Prefix + gateName
	b := Binding{Source: name, Queue: name}
	switch {
	case find(s.queues, func(q *Queue) bool { return s.effective(q).DeadExchange == name }) == nil:
		return AMQPOp{}, false
	case s.queue(name) == nil:
		return AMQPOp{Kind: DeclareQueue, Queue: Queue{Name: name, MaxLength: gateLength, Overflow: rejectPublish}}, true
	case s.exchange(name) == nil:
		return AMQPOp{Kind: DeclareExchange, Exchange: Exchange{Name: name, Type: "fanout"}}, true
	}
	return AMQPOp{Kind: Bind, Binding: b}, !slices.Contains(s.bindings, b)
}

// floodGate sends the gate more dead letters than its queue holds, once in a program that has a gate. Random bursts
// show the loss of such a dead letter in only about one seed of 200.
func (s *amqpState[T]) floodGate(yield func(AMQPOp) bool) {
	source := Queue{
		Name: s.Prefix + floodName, Quorum: true, TTL: TTLZero, Overflow: rejectPublish,
		DeadLetters: true, AtLeastOnce: true, DeadExchange: s.Prefix + gateName,
	}
	if s.queue(s.Prefix+gateName) == nil || s.queue(source.Name) != nil {
		return
	}
	if !yield(AMQPOp{Kind: DeclareQueue, Queue: source}) {
		return
	}
	burst := AMQPOp{Kind: Publish}
	for i := range 2 * gateLength {
		burst.Messages = append(burst.Messages, Message{ID: s.published + 1 + i, Key: source.Name})
	}
	yield(burst)
}

// nextDrainOp returns the operation that continues to empty the queues after the previous one. It reports false when
// it has been through all of them. Client 0 must begin without a consumer.
func (s *amqpState[T]) nextDrainOp(visited *int) (AMQPOp, bool) {
	switch {
	case s.consumerOf(0) != nil:
		return AMQPOp{Kind: Cancel}, true
	case len(s.held[0]) > 0:
		return AMQPOp{Kind: Ack, Index: len(s.held[0]) - 1, Multiple: true}, true
	case *visited >= len(s.queues):
		return AMQPOp{}, false
	}
	*visited++
	return AMQPOp{Kind: Consume, Queue: Queue{Name: s.queues[*visited-1].Name}, Prefetch: drainPrefetch}, true
}
