package queuedef

import (
	"github.com/weirmq/weir/broker/batch"
	"github.com/weirmq/weir/broker/internal/config/topicconfig"
	"github.com/weirmq/weir/broker/messaging/amqpwire"
)

// AMQPType is topicconfig.AMQPType.
const AMQPType = topicconfig.AMQPType

// AMQPTimed is the attribute of the queues to which the default consumer timeout applies. Those from before feature
// level 7 lack it, because their consumers may rely on having none.
const AMQPTimed = "amqp.timed"

// A queue with RabbitMQ's dead-letter strategy at-least-once parks each dead letter until at least one queue has it,
// and every queue that it is routed to (rule 79). The strategy is kept in attributes.
const (
	// AMQPStrategy is the attribute with x-dead-letter-strategy as it was declared. Version 0.4.0 did not store it.
	AMQPStrategy = topicconfig.AMQPStrategy
	// AMQPParks is the attribute of a queue in which AtLeastOnce is in effect.
	AMQPParks = topicconfig.AMQPParks
	// AtLeastOnce is a value of AMQPStrategy.
	AtLeastOnce = topicconfig.AtLeastOnce
)

// The values of Discipline.Overflow.
const (
	DropHead         = topicconfig.DropHead
	RejectPublish    = topicconfig.RejectPublish
	RejectPublishDLX = topicconfig.RejectPublishDLX
)

// HeaderPriority has a priority of MNS other than the default. 1 is the most urgent.
const (
	HeaderPriority               = "weir.priority"
	DefaultPriority, PriorityMax = 8, 16
)

// PriorityScheme says where a queue finds the priority of a message.
type PriorityScheme uint8

// The schemes.
const (
	MNSPriorities     PriorityScheme = iota // in HeaderPriority
	ClassicPriorities                       // in the AMQP property, up to the queue's Discipline.MaxPriority
	QuorumPriorities                        // in the AMQP property, as either normal or high
)

// A quorum queue of RabbitMQ has two priorities, and every third delivery is of its oldest message.
const (
	quorumHighPriority = 5
	quorumOldestEvery  = 3
)

// Policy is what the attributes of a queue mean to the brokers. Code that depends on the type of a queue reads a field
// of it, and never the attributes themselves.
type Policy struct {
	// Delays is false if no producer of the queue's protocol can delay a message, so that a count need not look for one.
	Delays bool
	// LargeBodies allows AMQPBodyMax as the size limit of messages.
	LargeBodies bool
	Priorities  PriorityScheme
	// GainsPriorities means that the queue has no priorities yet, and gets them with the first message that has one.
	GainsPriorities bool
	// OldestEvery, unless 0, makes every nth delivery take the oldest message, whatever its priority.
	OldestEvery int64
	// ReturnsFirst delivers requeued messages before all others, in the order in which they were returned.
	ReturnsFirst bool
	// RanksActiveConsumers lets the priority of consumers decide which of them is the single active one.
	RanksActiveConsumers bool
	// Strategy is the dead-letter strategy as it was declared, and Parks says whether AtLeastOnce is in effect.
	Strategy string
	Parks    bool

	maxPriority int16
}

// PolicyOf decodes the attributes of a queue.
func PolicyOf(q *topicconfig.Queue) Policy {
	p := Policy{Strategy: q.Attributes[AMQPStrategy], Parks: q.Attributes[AMQPParks] != ""}
	switch q.Attributes[AMQPType] {
	case "": // SQS or MNS has declared the queue, or it is a plain topic
		p.Delays = true
		p.Priorities = MNSPriorities
		p.GainsPriorities = !q.Prioritized && q.Declared() && !q.FIFO
	case "quorum":
		p.LargeBodies = true
		p.Priorities = QuorumPriorities
		p.GainsPriorities = !q.Prioritized
		p.ReturnsFirst = true
		p.RanksActiveConsumers = true
		if q.Prioritized {
			p.OldestEvery = quorumOldestEvery
		}
	default:
		p.LargeBodies = true
		p.Priorities = ClassicPriorities
		p.maxPriority = int16(q.Discipline.MaxPriority.Max)
	}
	return p
}

// Rank returns the queue.Record.Priority of a message, which is 0 for an ordinary one.
func (p Policy) Rank(headers []batch.Header) int16 {
	if p.Priorities == MNSPriorities {
		return int16(DefaultPriority - PriorityOf(headers))
	}
	switch priority := PropertiesOf(headers)[amqpwire.Priority]; {
	case len(priority) == 0:
		return 0
	case p.Priorities == QuorumPriorities:
		return min(int16(priority[0])/quorumHighPriority, 1)
	default:
		return min(int16(priority[0]), p.maxPriority)
	}
}

// Policy returns the Policy of a queue with these settings.
func (set *Settings) Policy() Policy { return PolicyOf(ConfigOf(*set)) }

// PriorityOf returns the MNS priority of a record, which any protocol may have written.
func PriorityOf(headers []batch.Header) int64 {
	return min(max(NumberHeader(&batch.Record{Headers: headers}, HeaderPriority, DefaultPriority), 1), PriorityMax)
}

// Parks reports whether the queue keeps the dead letters that their targets refuse.
func (set *Settings) Parks() bool { return set.Policy().Parks }

// AdoptsParking reports whether declaring want turns parking on in an existing queue with the settings set. It does so
// if the queue has no stored strategy and could park. Version 0.4.0 did not store the strategy, so the queue's first
// declaration may have asked for it too.
func (set *Settings) AdoptsParking(want *Settings) bool {
	dropsHead := set.Discipline.Limited() && !set.Discipline.Rejects()
	return want.Parks() && !set.Parks() && set.Policy().Strategy == "" && set.DeadRoute.Enabled && !dropsHead
}
