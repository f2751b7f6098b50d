package model

import (
	"cmp"
	"errors"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// world is a clock, and the times at which the brokers of some queues or sessions were lost or out of reach.
type world struct {
	now               time.Duration
	lost, unreachable map[string]time.Duration
}

func newWorld() *world {
	return &world{now: time.Hour, lost: map[string]time.Duration{}, unreachable: map[string]time.Duration{}}
}

func (w *world) rules(faults bool) Rules {
	rules := faultRules()
	rules.Faults = faults
	rules.Now = func() time.Duration { return w.now }
	rules.Interrupted = func(h Handling) bool {
		hit := func(times map[string]time.Duration, names ...string) bool {
			return slices.ContainsFunc(names, func(name string) bool {
				at, found := times[name]
				return found && h.From <= at && at <= h.Until
			})
		}
		return hit(w.lost, h.Holders...) || hit(w.lost, h.Broker) || hit(w.unreachable, h.Targets...)
	}
	return rules
}

// mqttCase is a persistent session at the broker "first", which has subscribed to "a" and published message 1 there.
type mqttCase struct {
	*MQTT
	*world
	err error // the first
}

func newMQTTCase(faults bool, qos int) *mqttCase {
	c := &mqttCase{world: newWorld()}
	c.MQTT = NewMQTT(c.rules(faults))
	c.do(MQTTOp{Kind: Connect, Expiry: longExpiry}, false)
	c.do(MQTTOp{Kind: Subscribe, Topic: "a", QoS: 1}, false)
	c.do(MQTTOp{Kind: Publish, ID: 1, Topic: "a", QoS: qos}, false)
	return c
}

func (c *mqttCase) do(op MQTTOp, present bool) {
	c.Begin(op)
	c.err = cmp.Or(c.err, c.End(op, present))
}

func (c *mqttCase) get(id, qos int) {
	c.err = cmp.Or(c.err, c.Delivered(MQTTDelivery{ID: id, QoS: qos, Topic: "a", Broker: "first"}))
}

func (c *mqttCase) respondAfter(d time.Duration) {
	c.now += d
	c.do(MQTTOp{Kind: Publish, Topic: "other"}, false)
}

func (c *mqttCase) disconnect() { c.do(MQTTOp{Kind: Disconnect}, false) }

func (c *mqttCase) resume() { c.do(MQTTOp{Kind: Connect, Expiry: longExpiry}, true) }

func TestAnMQTTRepeatNeedsADoubtfulAcknowledgementOrAnInterruption(t *testing.T) {
	const refused = "not again"
	for _, row := range []struct {
		name, want string
		between    func(*mqttCase) // the acknowledgement and the next connection
	}{
		{"a connection that falls silent", "", func(c *mqttCase) { c.now += time.Minute }},
		{"a connection that ends before the save", "", func(c *mqttCase) {
			c.respondAfter(0)
			c.respondAfter(time.Second)
		}},
		{"a connection that outlasts the save", refused, func(c *mqttCase) {
			c.respondAfter(0)
			c.respondAfter(savesAcknowledged)
		}},
		{"a DISCONNECT", refused, (*mqttCase).disconnect},
		{"a crash at the DISCONNECT", "", func(c *mqttCase) {
			c.disconnect()
			c.lost["first"] = c.now + time.Second
		}},
		{"a crash of another broker", refused, func(c *mqttCase) {
			c.disconnect()
			c.lost["second"] = c.now
		}},
		{"a crash long after the save", refused, func(c *mqttCase) {
			c.respondAfter(0)
			c.respondAfter(time.Minute)
			c.lost["first"] = c.now
		}},
		{"an acknowledged repeat", refused, func(c *mqttCase) {
			c.resume()
			c.get(1, 1)
			require.NoError(t, c.err)
			c.disconnect()
		}},
	} {
		t.Run(row.name, func(t *testing.T) {
			c := newMQTTCase(true, 1)
			c.get(1, 1)
			row.between(c)
			c.resume()
			require.NoError(t, c.err)
			c.get(1, 1)
			requireVerdict(t, row.want, c.err)
		})
	}
}

func TestADeadLetterRepeatsOnlyIfItsOwnMoveWasInterrupted(t *testing.T) {
	const refused = "is back"
	for _, row := range []struct {
		name, want  string
		parks       bool
		lost        string
		unreachable string
		after       time.Duration // the first delivery
	}{
		{name: "no fault", want: refused},
		{name: "the source is lost", lost: "work", after: time.Second},
		{name: "the source is lost much later", want: refused, lost: "work", after: time.Minute},
		{name: "the source is lost while a target may be full", parks: true, lost: "work", after: time.Minute},
		{name: "the destination is out of reach", unreachable: "dead"},
		{name: "another destination is out of reach", unreachable: "short"},
		{name: "the destination is lost", want: refused, lost: "dead"},
		{name: "a sibling of the source is lost", want: refused, lost: "sibling", unreachable: "sibling"},
	} {
		t.Run(row.name, func(t *testing.T) {
			w := newWorld()
			c := &amqpCase{AMQPLedger: NewAMQPLedger(rand.New(rand.NewPCG(1, 0)), w.rules(true))}
			c.do(AMQPOp{Kind: DeclareExchange, Exchange: Exchange{Name: "x", Type: "fanout"}})
			for _, q := range []Queue{{Name: "dead"}, {Name: "short", MaxLength: 1, Overflow: rejectPublish}} {
				c.do(AMQPOp{Kind: DeclareQueue, Queue: q})
				c.do(AMQPOp{Kind: Bind, Binding: Binding{Source: "x", Queue: q.Name}})
			}
			work := Queue{Name: "work", DeadLetters: true, DeadExchange: "x", DeadKey: "dead", AtLeastOnce: row.parks}
			work.Overflow = rejectPublish
			c.do(AMQPOp{Kind: DeclareQueue, Queue: work})
			c.do(AMQPOp{Kind: DeclareQueue, Queue: Queue{Name: "sibling"}})
			c.do(AMQPOp{Kind: Publish, Messages: []Message{{ID: 1, Key: "work", CC: "sibling"}}})
			c.take("work", 1, Reject)
			c.take("dead", 1, Ack)
			require.NoError(t, c.err)
			if row.lost != "" {
				w.lost[row.lost] = w.now + row.after
			}
			w.unreachable[row.unreachable] = w.now
			w.now += time.Hour
			c.get("dead", 1, false)
			requireVerdict(t, row.want, c.err)
		})
	}
}

// sqsCase has the queue "work", which dead-letters to "dead", and the queue "small".
type sqsCase struct {
	*SQS
	*world
	err error // the first
}

func newSQSCase(faults bool) *sqsCase {
	c := &sqsCase{world: newWorld()}
	c.SQS = &SQS{Rules: c.rules(faults)}
	for _, q := range []SQSQueue{
		{Name: "dead"}, {Name: "work", DeadLetter: "dead", MaxReceives: 2}, {Name: "small", Small: true},
	} {
		c.queues = append(c.queues, &sqsQueue{SQSQueue: q})
	}
	return c
}

func (c *sqsCase) do(op SQSOp, queue string, got ...Received) {
	op.Queue.Name = queue
	c.Begin(op)
	c.err = cmp.Or(c.err, c.End(op, got))
}

func (c *sqsCase) send(id int) { c.do(SQSOp{Kind: Publish, ID: id}, "work") }

func (c *sqsCase) get(queue string, got ...Received) {
	c.do(SQSOp{Kind: Receive, Max: sqsBatchMax, Lease: longLease}, queue, got...)
}

func (c *sqsCase) take(queue string, id int) {
	c.get(queue, Received{id, 1})
	c.do(SQSOp{Kind: Ack, ID: id}, queue)
}

func (c *sqsCase) move(outcome RedriveOutcome) {
	c.Redriven(SQSOp{Kind: Redrive, Queue: SQSQueue{Name: "work"}, Target: "small"}, outcome)
}

func TestAnSQSMessageRepeatsOnlyIfItsOwnMoveIsInDoubt(t *testing.T) {
	const refused, invented = "after it was deleted", "nothing has put"
	for _, row := range []struct {
		name, want string
		outcomes   []RedriveOutcome // the message 1 is sent before the first, and 2 after it
		queue      string
		id         int
		lostAfter  time.Duration // from the first delivery until "work" loses its broker, unless 0
	}{
		{"a refused redrive", invented, []RedriveOutcome{RedriveRefused}, "small", 1, 0},
		{"a redrive after a refused one", refused, []RedriveOutcome{RedriveRefused, RedriveDone}, "small", 1, 0},
		{"a message after a redrive", invented, []RedriveOutcome{RedriveDone}, "small", 2, 0},
		{"a failed redrive", "", []RedriveOutcome{RedriveFailed, RedriveDone}, "small", 1, 0},
		{"a message after a failed redrive", refused, []RedriveOutcome{RedriveFailed, RedriveDone}, "small", 2, 0},
		{"a redrive that may come late", "", []RedriveOutcome{RedriveUnanswered}, "small", 2, 0},
		{"a dead letter beside a redrive", refused, []RedriveOutcome{RedriveUnanswered}, "dead", 1, 0},
		{"a source that is lost", "", []RedriveOutcome{RedriveRefused}, "dead", 1, time.Second},
		{"a source that is lost much later", refused, []RedriveOutcome{RedriveRefused}, "dead", 1, time.Minute},
	} {
		t.Run(row.name, func(t *testing.T) {
			c := newSQSCase(true)
			c.send(1)
			c.move(row.outcomes[0])
			c.send(2)
			for _, outcome := range row.outcomes[1:] {
				c.move(outcome)
			}
			c.get(row.queue, Received{row.id, 1})
			if row.want == invented {
				require.ErrorContains(t, c.err, invented)
				return
			}
			c.do(SQSOp{Kind: Ack, ID: row.id}, row.queue)
			require.NoError(t, c.err)
			if row.lostAfter > 0 {
				c.lost["work"] = c.now + row.lostAfter
			}
			c.now += time.Hour
			c.get(row.queue, Received{row.id, 1})
			requireVerdict(t, row.want, c.err)
		})
	}
}

func TestAnSQSBatchEndsEarlyOnlyAtAColdRead(t *testing.T) {
	const heldBack = "held back"
	first := []Received{{1, 1}}
	for _, row := range []struct {
		name, want string
		took       time.Duration
		got        []Received
	}{
		{"a slow receive", "", fillTimeout, first},
		{"a quick receive", heldBack, fillTimeout - 1, first},
		{"an empty response", heldBack, fillTimeout, nil},
	} {
		t.Run(row.name, func(t *testing.T) {
			c := newSQSCase(false)
			c.send(1)
			c.do(SQSOp{Kind: Publish, ID: 2, Large: true}, "work")
			c.now += time.Minute
			receive := SQSOp{Kind: Receive, Queue: SQSQueue{Name: "work"}, Max: sqsBatchMax, Lease: longLease}
			c.Begin(receive)
			c.now += row.took
			requireVerdict(t, row.want, c.End(receive, row.got))
		})
	}
}

func TestAnExactProgramTellsWhatASlowServerExplains(t *testing.T) {
	sqs := func(run func(*sqsCase)) error {
		c := newSQSCase(false)
		c.send(1)
		run(c)
		return c.err
	}
	mqtt := func(qos int, run func(*mqttCase)) error {
		c := newMQTTCase(false, qos)
		run(c)
		return c.err
	}
	for _, row := range []struct {
		name    string
		inexact bool
		err     error
	}{
		{"SQS holds a message back", true, sqs(func(c *sqsCase) { c.get("work") })},
		{"SQS returns a deleted message", false, sqs(func(c *sqsCase) {
			c.take("work", 1)
			c.get("work", Received{1, 2})
		})},
		{"SQS ends a delay early", false, sqs(func(c *sqsCase) {
			c.do(SQSOp{Kind: Publish, ID: 2, Delay: 2}, "work")
			c.get("work", Received{1, 1}, Received{2, 1})
		})},
		{"MQTT stores a message of QoS 0 after a later subscription", true, mqtt(0, func(c *mqttCase) {
			c.get(1, 0)
			c.do(MQTTOp{Kind: Unsubscribe, Topic: "a"}, false)
			c.do(MQTTOp{Kind: Publish, ID: 2, Topic: "a"}, false)
			c.do(MQTTOp{Kind: Subscribe, Topic: "a"}, false)
			c.get(2, 0)
		})},
		{"MQTT changes the order", false, mqtt(1, func(c *mqttCase) {
			c.do(MQTTOp{Kind: Publish, ID: 2, Topic: "a", QoS: 1}, false)
			c.get(2, 1)
		})},
		{"MQTT repeats a message", false, mqtt(1, func(c *mqttCase) {
			c.get(1, 1)
			c.get(1, 1)
		})},
	} {
		require.Error(t, row.err, row.name)
		require.Equal(t, row.inexact, errors.Is(row.err, ErrInexact), "%s: %v", row.name, row.err)
	}
}
