package model

import (
	"slices"
	"strings"
)

// The operations that only AMQP has.
const (
	DeleteQueue     Kind = "delete-queue"
	DeclareExchange Kind = "declare-exchange"
	DeleteExchange  Kind = "delete-exchange"
	Bind            Kind = "bind"
	Unbind          Kind = "unbind"
	Get             Kind = "get"
	Consume         Kind = "consume"
	Cancel          Kind = "cancel"
	Reject          Kind = "reject"
	// Stall consumes with a consumer timeout, and acknowledges nothing until the server closes the channel.
	Stall Kind = "stall"
)

// The values of x-overflow.
const (
	dropHead         = "drop-head"
	rejectPublish    = "reject-publish"
	rejectPublishDLX = "reject-publish-dlx"
)

// TTL is the x-message-ttl of a queue. All TTLs and delays that are not 0 last one tick, whose length the driver sets.
type TTL string

// The TTLs. A queue without one has "".
const (
	TTLZero TTL = "0"
	TTLTick TTL = "tick"
)

// AMQPOp is one operation of one client, which has a connection with one channel and at most one consumer.
type AMQPOp struct {
	Kind     Kind
	Client   int
	Queue    Queue    // only DeclareQueue needs more than its name
	Exchange Exchange // likewise
	Binding  Binding
	Policy   Policy
	Messages []Message // are published without waiting for each other

	Prefetch, Priority int // of a consumer
	// Ack, Requeue and Reject settle the client's unacknowledged delivery at Index, and with Multiple all earlier ones.
	Index    int
	Multiple bool
}

// Queue is a queue with its arguments.
type Queue struct {
	Name                 string
	Quorum, SingleActive bool
	MaxPriority          int
	MaxLength            int
	LengthInBytes        bool // all bodies have the same size, so either limit admits MaxLength messages
	Overflow             string
	TTL                  TTL
	DeliveryLimit        int

	DeadLetters, AtLeastOnce bool
	DeadExchange, DeadKey    string
}

// Exchange is an exchange with its arguments.
type Exchange struct {
	Name, Type, Alternate string
	Delayed               bool
}

// Binding leads to a queue or to an exchange.
type Binding struct {
	Source, Queue, Exchange, Key string
	Headers                      Headers
	MatchAny                     bool
}

// Headers are those that a headers exchange compares. One that is zero is absent.
type Headers struct {
	Color string
	Size  int
}

// Message is a message as it is published. Its body holds its ID.
type Message struct {
	ID                int
	Exchange, Key, CC string
	Headers           Headers
	Priority          int
	Expires, Delayed  bool // by one tick
}

// Delivery is a message as a client gets it.
type Delivery struct {
	Client, ID           int
	Queue, Exchange, Key string
	Got, Redelivered     bool   // Got is set for the response to a Get
	Death                string // the queue and the reason in the first entry of x-death
}

// AMQPResult is what an operation returns.
type AMQPResult struct {
	Nacked, Returned []int // IDs of published messages
	Count            int   // of the messages that were purged, or deleted with their queue
	Deliveries       []Delivery
}

// envelope is a message with the address that routes it next.
type envelope struct {
	*Message
	exchange string
	keys     []string
}

func (m *Message) envelope() envelope {
	if m.CC == "" {
		return envelope{m, m.Exchange, []string{m.Key}}
	}
	return envelope{m, m.Exchange, []string{m.Key, m.CC}}
}

// deadLetter returns the address of a message that the queue gives up.
func (q *Queue) deadLetter(e envelope) envelope {
	e.exchange = q.DeadExchange
	if q.DeadKey != "" {
		e.keys = []string{q.DeadKey}
	}
	return e
}

func (q *Queue) priorityOf(e envelope) int { return min(e.Priority, q.MaxPriority) }

func (q *Queue) refusesWhenFull() bool { return q.MaxLength > 0 && q.Overflow != dropHead }

// topology is immutable. A queue that is declared again is another *Queue.
type topology struct {
	declared  []*Queue // also those that were deleted
	queues    []*Queue
	exchanges []*Exchange
	bindings  []Binding
	policies  []*Policy
}

func (t *topology) queue(name string) *Queue {
	return find(t.queues, func(q *Queue) bool { return q.Name == name })
}

func (t *topology) exchange(name string) *Exchange {
	return find(t.exchanges, func(x *Exchange) bool { return x.Name == name })
}

// after returns the topology that follows an operation, and whether the operation is one that changes it.
func (t *topology) after(op *AMQPOp) (next topology, changed bool) {
	next = *t
	switch op.Kind {
	case DeclareQueue:
		q := new(op.Queue)
		next.queues = append(slices.Clip(t.queues), q)
		next.declared = append(slices.Clip(t.declared), q)
	case DeclareExchange:
		next.exchanges = append(slices.Clip(t.exchanges), new(op.Exchange))
	case Bind:
		next.bindings = append(slices.Clip(t.bindings), op.Binding)
	case DeleteQueue:
		next.queues = filter(t.queues, func(q *Queue) bool { return q.Name != op.Queue.Name })
		next.bindings = filter(t.bindings, func(b Binding) bool { return b.Queue != op.Queue.Name })
	case DeleteExchange:
		name := op.Exchange.Name
		next.exchanges = filter(t.exchanges, func(x *Exchange) bool { return x.Name != name })
		next.bindings = filter(t.bindings, func(b Binding) bool { return b.Source != name && b.Exchange != name })
	case Unbind:
		next.bindings = filter(t.bindings, func(b Binding) bool { return b != op.Binding })
	case PutPolicy, DeletePolicy:
		next.policies = filter(t.policies, func(p *Policy) bool { return p.Name != op.Policy.Name })
		if op.Kind == PutPolicy {
			next.policies = append(next.policies, new(op.Policy))
		}
	default:
		return next, false
	}
	return next, true
}

// route returns the queues that get a copy of a message.
func (t *topology) route(e envelope) []*Queue {
	if e.exchange == "" {
		return filter(t.queues, func(q *Queue) bool { return slices.Contains(e.keys, q.Name) })
	}
	var names []string
	visited := map[string]bool{}
	for todo := []string{e.exchange}; len(todo) > 0; todo = todo[1:] {
		x := t.exchange(todo[0])
		if x == nil || visited[x.Name] {
			continue
		}
		visited[x.Name] = true
		matched := filter(t.bindings, func(b Binding) bool { return b.Source == x.Name && b.matches(x.Type, e) })
		for _, b := range matched {
			names = append(names, b.Queue)
			todo = append(todo, b.Exchange)
		}
		if len(matched) == 0 {
			todo = append(todo, t.alternateOf(x))
		}
	}
	return filter(t.queues, func(q *Queue) bool { return slices.Contains(names, q.Name) })
}

func (b *Binding) matches(exchangeType string, e envelope) bool {
	switch exchangeType {
	case "direct":
		return slices.Contains(e.keys, b.Key)
	case "topic":
		return slices.ContainsFunc(e.keys, func(key string) bool {
			return matchWords(strings.Split(b.Key, "."), strings.Split(key, "."), "*")
		})
	case "headers":
		want, has := b.Headers, e.Headers
		if b.MatchAny {
			return want.Color != "" && want.Color == has.Color || want.Size != 0 && want.Size == has.Size
		}
		return (want.Color == "" || want.Color == has.Color) && (want.Size == 0 || want.Size == has.Size)
	}
	return true
}

// consumer is a subscription of a client.
type consumer struct {
	client, prefetch, priority int
	queue                      *Queue
}

// holding is an unacknowledged delivery of a T. consumer is nil after a Get.
type holding[T any] struct {
	message  *T
	queue    *Queue
	consumer *consumer
}

// amqpState is what the clients know for certain, with or without faults. T is a message in a queue.
type amqpState[T any] struct {
	Rules
	topology
	consumers []*consumer // oldest first
	held      [Clients][]holding[T]
	published int
}

func (s *amqpState[T]) consumerOf(client int) *consumer {
	return find(s.consumers, func(c *consumer) bool { return c.client == client })
}

func (s *amqpState[T]) consumersOf(q *Queue) []*consumer {
	return filter(s.consumers, func(c *consumer) bool { return c.queue == q })
}

func (s *amqpState[T]) subscribe(op *AMQPOp) {
	s.consumers = append(s.consumers, &consumer{op.Client, op.Prefetch, op.Priority, s.queue(op.Queue.Name)})
}

func (s *amqpState[T]) cancel(client int) {
	s.consumers = filter(s.consumers, func(c *consumer) bool { return c.client != client })
}

func (s *amqpState[T]) holdings() []holding[T] { return slices.Concat(s.held[:]...) }

// settle removes and returns the deliveries that an Ack, a Requeue or a Reject names.
func (s *amqpState[T]) settle(op *AMQPOp) []holding[T] {
	first := op.Index
	if op.Multiple {
		first = 0
	}
	settled := slices.Clone(s.held[op.Client][first : op.Index+1])
	s.held[op.Client] = slices.Delete(s.held[op.Client], first, op.Index+1)
	return settled
}
