package model

import (
	"cmp"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func faultRules() Rules {
	zero := func() time.Duration { return 0 }
	never := func(Handling) bool { return false }
	return Rules{Dialect: Weir(), Faults: true, Now: zero, Skew: zero, Interrupted: never}
}

func requireVerdict(t *testing.T, want string, err error) {
	t.Helper()
	if want == "" {
		require.NoError(t, err)
	} else {
		require.ErrorContains(t, err, want)
	}
}

// amqpCase is a ledger in which the queue "work" has the messages 1 and 2, and dead-letters to the queue "dead".
type amqpCase struct {
	*AMQPLedger
	err error // the first
}

func (c *amqpCase) do(op AMQPOp, deliveries ...Delivery) {
	if c.err != nil {
		return
	}
	c.Begin(op)
	for _, d := range deliveries {
		c.err = cmp.Or(c.err, c.Delivered(d))
	}
	c.err = cmp.Or(c.err, c.End(op, AMQPResult{}))
}

func (c *amqpCase) get(queue string, id int, redelivered bool) {
	c.do(AMQPOp{Kind: Get, Queue: Queue{Name: queue}},
		Delivery{ID: id, Queue: queue, Key: queue, Got: true, Redelivered: redelivered})
}

func (c *amqpCase) take(queue string, id int, kind Kind) {
	c.get(queue, id, false)
	c.do(AMQPOp{Kind: kind})
}

func (c *amqpCase) lose(op AMQPOp) {
	c.Begin(op)
	c.Abandon(op)
	c.Lost(op.Client)
}

func TestTheAMQPLedgerExcusesOnlyWhatAnUnknownOutcomeExplains(t *testing.T) {
	getWork := AMQPOp{Kind: Get, Queue: Queue{Name: "work"}}
	for _, row := range []struct {
		name, want string
		run        func(*amqpCase)
	}{
		{"in order", "", func(c *amqpCase) {
			c.take("work", 1, Ack)
			c.take("work", 2, Ack)
		}},
		{"out of order", "before message 1", func(c *amqpCase) { c.take("work", 2, Ack) }},
		{"behind a lost get", "", func(c *amqpCase) {
			c.lose(getWork)
			c.take("work", 2, Ack)
			c.take("work", 1, Ack)
		}},
		{"lost", "message 2 has not come from work", func(c *amqpCase) { c.take("work", 1, Ack) }},
		{"misrouted", "no route", func(c *amqpCase) { c.get("dead", 1, false) }},
		{"unflagged", "without the flag", func(c *amqpCase) {
			c.take("work", 1, Requeue)
			c.get("work", 1, false)
		}},
		{"back after its ack", "is back", func(c *amqpCase) {
			c.take("work", 1, Ack)
			c.get("work", 1, true)
		}},
		{"back after a lost ack", "", func(c *amqpCase) {
			c.get("work", 1, false)
			c.lose(AMQPOp{Kind: Ack})
			c.get("work", 1, true)
			c.do(AMQPOp{Kind: Ack})
			c.take("work", 2, Ack)
		}},
		{"a lost dead letter", "message 1 has not come from dead", func(c *amqpCase) {
			c.take("work", 1, Reject)
			c.take("work", 2, Ack)
		}},
		{"an early delay", "before the end of its delay", func(c *amqpCase) {
			c.do(AMQPOp{Kind: Publish, Messages: []Message{{ID: 3, Key: "dead", Delayed: true}}})
			c.get("dead", 3, false)
		}},
	} {
		t.Run(row.name, func(t *testing.T) {
			c := &amqpCase{AMQPLedger: NewAMQPLedger(rand.New(rand.NewPCG(1, 0)), faultRules())}
			c.do(AMQPOp{Kind: DeclareQueue, Queue: Queue{Name: "dead"}})
			c.do(AMQPOp{Kind: DeclareQueue, Queue: Queue{Name: "work", DeadLetters: true, DeadKey: "dead"}})
			c.do(AMQPOp{Kind: Publish, Messages: []Message{{ID: 1, Key: "work"}, {ID: 2, Key: "work"}}})
			row.run(c)
			requireVerdict(t, row.want, cmp.Or(c.err, c.Owed()))
		})
	}
}

func TestTheSQSModelRejectsFalseResponses(t *testing.T) {
	for _, row := range []struct {
		name, want string
		responses  [][]Received // to successive receives of the messages 1 and 2, which are of one group
	}{
		{"in order, and never deleted", "message 1 has not come", [][]Received{{{1, 1}, {2, 1}}}},
		{"out of order", "before message 1 of its group", [][]Received{{{2, 1}}}},
		{"invented", "nothing has put message 3", [][]Received{{{3, 1}}}},
		{"during its lease", "before the end of its delay or lease", [][]Received{{{1, 1}}, {{1, 2}}}},
	} {
		t.Run(row.name, func(t *testing.T) {
			q := SQSQueue{Name: "work.fifo", FIFO: true}
			s := &SQS{Rules: faultRules(), queues: []*sqsQueue{{SQSQueue: q}}}
			var err error
			do := func(op SQSOp, got []Received) {
				s.Begin(op)
				err = cmp.Or(err, s.End(op, got))
			}
			for id := 1; id <= 2; id++ {
				do(SQSOp{Kind: Publish, Queue: q, ID: id, DedupID: id, Group: "g"}, nil)
			}
			for _, got := range row.responses {
				do(SQSOp{Kind: Receive, Queue: q, Max: sqsBatchMax, Lease: longLease}, got)
			}
			requireVerdict(t, row.want, cmp.Or(err, s.Owed()))
		})
	}
}

func TestTheMQTTModelRejectsFalseDeliveries(t *testing.T) {
	first, second := MQTTDelivery{ID: 1, QoS: 1, Topic: "a/b"}, MQTTDelivery{ID: 2, QoS: 1, Topic: "a/b"}
	for _, row := range []struct {
		name, want string
		deliveries []MQTTDelivery
	}{
		{"in order", "", []MQTTDelivery{first, second}},
		{"out of order", "before message 1", []MQTTDelivery{second, first}},
		{"lost", "has not got message 2", []MQTTDelivery{first}},
		{"twice on one connection", "not again", []MQTTDelivery{first, first}},
		{"not subscribed", "may not get", []MQTTDelivery{{ID: 3, QoS: 1, Topic: "a/b/c"}}},
	} {
		t.Run(row.name, func(t *testing.T) {
			m := NewMQTT(faultRules())
			var err error
			for _, op := range []MQTTOp{
				{Kind: Connect, Expiry: longExpiry}, {Kind: Subscribe, Topic: "a/+", QoS: 1},
				{Kind: Publish, ID: 1, Topic: "a/b", QoS: 1}, {Kind: Publish, ID: 2, Topic: "a/b", QoS: 1},
				{Kind: Publish, ID: 3, Topic: "a/b/c", QoS: 1},
			} {
				m.Begin(op)
				require.NoError(t, m.End(op, false))
			}
			for _, d := range row.deliveries {
				err = cmp.Or(err, m.Delivered(d))
			}
			requireVerdict(t, row.want, cmp.Or(err, m.Owed()))
		})
	}
}

// The generator drops the operations that race, which must not leave a whole feature out.
func TestExactProgramsReachEveryOutcome(t *testing.T) {
	var all strings.Builder
	for seed := range uint64(120) {
		all.WriteString(Describe(DrawAMQP(rand.New(rand.NewPCG(seed, 0)), Rules{Dialect: Weir()}, 60)))
	}
	for _, outcome := range []string{
		reasonRejected, reasonExpired, reasonLength, reasonLimit, "Nacked", "Returned", "Redelivered", "Ticks",
		"Exchange:" + delayedName, string(Stall), string(PutPolicy), string(DeletePolicy),
	} {
		assert.True(t, strings.Contains(all.String(), outcome), outcome)
	}
}

func TestExactProgramsLeaveOutAnExpiryBehindAMoreUrgentMessage(t *testing.T) {
	for _, row := range []struct {
		first, second int // priorities
		drawn         bool
	}{{1, 1, true}, {2, 1, true}, {1, 2, false}} {
		g := &generator{rules: Rules{Dialect: Weir()}}
		g.replay()
		require.True(t, g.try(AMQPOp{Kind: DeclareQueue, Queue: Queue{Name: "work", MaxPriority: 2, TTL: TTLTick}}))
		publish := func(id, priority int) bool {
			return g.try(AMQPOp{Kind: Publish, Messages: []Message{{ID: id, Key: "work", Priority: priority}}})
		}
		require.True(t, publish(1, row.first))
		require.Equal(t, row.drawn, publish(2, row.second), "%+v", row)
	}
}

func TestTheOrderOfMessagesThatAreRejectedTogether(t *testing.T) {
	for _, row := range []struct {
		server  string
		dialect Dialect
		want    []int
	}{{"RabbitMQ", Dialect{}, []int{2, 1}}, {"weir", Weir(), []int{2, 1}}} {
		g := &generator{rules: Rules{Dialect: row.dialect}}
		g.replay()
		work := Queue{Name: "work", MaxPriority: 2, DeadLetters: true, DeadKey: "dead"}
		dead := Queue{Name: "dead"}
		for _, op := range []AMQPOp{
			{Kind: DeclareQueue, Queue: work},
			{Kind: DeclareQueue, Queue: dead},
			{Kind: Publish, Messages: []Message{{ID: 1, Key: "work", Priority: 1}}},
			{Kind: Publish, Messages: []Message{{ID: 2, Key: "work", Priority: 2}}},
			{Kind: Get, Queue: work},
			{Kind: Get, Queue: work},
			{Kind: Reject, Index: 1, Multiple: true},
		} {
			require.True(t, g.try(op), "%s: %+v", row.server, op)
		}
		for _, id := range row.want {
			deliveries := g.server.apply(AMQPOp{Kind: Get, Queue: dead}).Want.Deliveries
			require.Len(t, deliveries, 1, row.server)
			require.Equal(t, id, deliveries[0].ID, row.server)
		}
	}
}
