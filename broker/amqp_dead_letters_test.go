package broker_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/broker"
	"github.com/weirmq/weir/broker/internal/messaging/queueing/bus"
	"github.com/weirmq/weir/broker/internal/messaging/queueing/queuedef"
	"github.com/weirmq/weir/host"
	"github.com/weirmq/weir/internal/amqpwire"
	"github.com/weirmq/weir/metadata"
	"github.com/weirmq/weir/wal"
)

// The arguments of a queue whose messages expire into the exchange dlx.
const (
	expiresToDLX  = `"x-queue-type":"quorum","x-dead-letter-exchange":"dlx","x-message-ttl":500`
	rejectPublish = `,"x-overflow":"reject-publish"`
	atLeastOnce   = `,"x-dead-letter-strategy":"at-least-once"`
	parksForDLX   = expiresToDLX + rejectPublish + atLeastOnce
)

// parkedRetry outlasts the longest pause between the attempts for small dead letters.
const parkedRetry = 6 * time.Second

func (k rabbit) addTarget(queue, args string) {
	k.exchange("dlx", "fanout", "")
	k.declare(queue, args)
	k.bind(queue, "dlx", "")
}

func (k rabbit) parks(queue string, n int) {
	k.t.Helper()
	k.sleep(parkedRetry)
	k.api("GET", "queues/%2F/"+queue, "", fmt.Sprintf(`200 .*"messages":%d,"messages_dlx":%[1]d,"messages_ready":0`, n))
}

func TestADeadLetterWithTwoRoutesToAQueueArrivesOnce(t *testing.T) {
	newRabbits(t, 1, metadata.LevelNewest).asRabbit(func(k rabbit) {
		k.addTarget("target", "")
		k.exchange("relay", "fanout", "")
		k.call(amqpMethod{ID: amqpwire.ExchangeBind, Exchange: "dlx", Destination: "relay"})
		k.bind("target", "relay", "")
		k.declare("source", expiresToDLX)
		k.fill("source", "letter")
		k.sleep(time.Second)
		k.yields("target", "letter")
	})
}

func TestDeadLettersWaitForAFullTargetAndReachTheOthersOnce(t *testing.T) {
	q := newRabbits(t, 1, metadata.LevelNewest)
	q.asRabbit(func(k rabbit) {
		k.declare("overflow", "")
		k.addTarget("narrow", `"x-max-length":10,"x-overflow":"reject-publish-dlx",`+
			`"x-dead-letter-exchange":"","x-dead-letter-routing-key":"overflow"`)
		k.addTarget("wide", "")
		k.declare("source", parksForDLX)
		k.fill("source", numbered(100)...)
		k.sleep(2 * time.Minute) // an idle queue would be unloaded
		assert.Regexp(t, `"source" keeps dead letters .* is full`, q.via.b.QueueService().Stall())
		k.parks("source", 90)
		var got []string
		for range 20 {
			got = append(got, k.empty("narrow")...)
		}
		assert.ElementsMatch(t, numbered(100), got)
		k.yields("wide", numbered(100)...)
		k.yields("overflow")
		k.parks("source", 0)
	})
}

func TestDeadLettersWaitForARouteOnAnyLeaderAndHoldNoConsumerUp(t *testing.T) {
	const count = 1100 // more than are attempted at a time
	q := newRabbits(t, 2, metadata.LevelNewest)
	q.asRabbit(func(k rabbit) {
		k.declare(wireTopic, parksForDLX)
		k.fill(wireTopic, numbered(count)...)
		k.parks(wireTopic, count)
	})
	q.moveTo(q.other(q.owner()))
	q.asRabbit(func(k rabbit) {
		k.exchange("dlx", "fanout", "")
		k.call(amqpMethod{ID: amqpwire.QueuePurge, Queue: wireTopic})
		k.fill(wireTopic, "live")
		k.post(amqpMethod{ID: amqpwire.BasicReject, Tag: k.hold(wireTopic)})
		k.parks(wireTopic, count+1)
		k.addTarget("target", "")
		k.parks(wireTopic, 0)
		k.yields("target", append(numbered(count), "live")...)
	})
}

func TestWaitingDeadLettersFillTheirQueueAndGoWithIt(t *testing.T) {
	newRabbits(t, 1, metadata.LevelNewest).asRabbit(func(k rabbit) {
		for _, limit := range []string{`,"x-max-length":2`, `,"x-max-length-bytes":9`} {
			k := k.second()
			k.addTarget("source", parksForDLX+limit) // a cycle is no route
			k.fill("source", "four", "four")
			k.parks("source", 2)
			k.call(amqpMethod{ID: amqpwire.ConfirmSelect})
			k.publish("", "source")
			k.await(amqpwire.BasicNack)
			k.refuses(amqpwire.PreconditionFailed, amqpMethod{ID: amqpwire.QueueDelete, Queue: "source", IfEmpty: true})
			k.call(amqpMethod{ID: amqpwire.QueueDelete, Queue: "source"})
		}
	})
}

func TestDeadLettersStopWaitingForADeletedTarget(t *testing.T) {
	newRabbits(t, 1, metadata.LevelNewest).asRabbit(func(k rabbit) {
		k.addTarget("full", `"x-max-length":0`+rejectPublish)
		k.addTarget("wide", "")
		k.declare("source", parksForDLX)
		k.fill("source", "a")
		k.parks("source", 1)
		k.call(amqpMethod{ID: amqpwire.QueueDelete, Queue: "full"})
		k.parks("source", 0)
		k.yields("wide", "a")
	})
}

func TestAPartlyCopiedDeadLetterWaitsWhileItsExchangeIsMissing(t *testing.T) {
	newRabbits(t, 1, metadata.LevelNewest).asRabbit(func(k rabbit) {
		k.addTarget("full", `"x-max-length":0`+rejectPublish)
		k.addTarget("audit", "")
		k.declare("source", parksForDLX)
		k.fill("source", "a")
		k.parks("source", 1)
		k.call(amqpMethod{ID: amqpwire.ExchangeDelete, Exchange: "dlx"})
		k.parks("source", 1)
		k.addTarget("work", "")
		k.parks("source", 0)
		k.yields("work", "a")
	})
}

func TestTheDeadLetterStrategyHasPreconditions(t *testing.T) {
	newRabbits(t, 1, metadata.LevelNewest).asRabbit(func(k rabbit) {
		for i, test := range []struct {
			args string
			kept int
		}{
			{expiresToDLX + atLeastOnce, 0},
			{expiresToDLX + atLeastOnce + `,"x-overflow":"reject-publish-dlx"`, 0},
			{expiresToDLX + rejectPublish, 0},
			{expiresToDLX + rejectPublish + `,"x-dead-letter-strategy":"at-most-once"`, 0},
			{strings.Replace(parksForDLX, "quorum", "classic", 1), 1},
		} {
			name := fmt.Sprint("q", i)
			k.declare(name, test.args)
			k.declare(name, test.args)
			k.fill(name, "a")
			k.sleep(2 * time.Second)
			k.api("GET", "queues/%2F/"+name, "", fmt.Sprintf(`200 .*"messages":%d,`, test.kept))
			k.refuses(amqpwire.PreconditionFailed, k.declaration(name, parksForDLX))
		}
		k.refuses(amqpwire.PreconditionFailed, k.declaration("new", expiresToDLX+`,"x-dead-letter-strategy":"twice"`))
		k.refuses(amqpwire.PreconditionFailed, k.declaration("new", `"x-dead-letter-exchange":"dlx"`+atLeastOnce))
	})
}

// declareAsEarlierRelease stores what version 0.4.0 kept of parksForDLX.
func (q *queues) declareAsEarlierRelease(name string) {
	q.declare(name, func(s *bus.Settings) {
		s.Attributes = map[string]string{queuedef.AMQPType: "quorum"}
		s.TTL = 500 * time.Millisecond
		s.DeadRoute = bus.DeadRoute{Enabled: true, Exchange: "dlx"}
		s.Discipline.Overflow = queuedef.RejectPublish
	})
}

func TestAQueueOfAnEarlierReleaseAdoptsTheStrategyWhenItIsDeclaredAgain(t *testing.T) {
	for _, level := range []metadata.Level{metadata.LevelRecovery, metadata.LevelDelivery, metadata.LevelNewest} {
		q := newRabbits(t, 1, level)
		q.declareAsEarlierRelease("old")
		q.asRabbit(func(k rabbit) {
			k.declare("old", parksForDLX)
			k.declare("old", expiresToDLX) // as the earlier release allowed
			k.declare("old", parksForDLX)
			k.fill("old", "a")
			k.parks("old", 1)
			k.api("GET", "definitions", "", `200 .*"x-dead-letter-strategy":"at-least-once".*"reject-publish"`)
		})
	}
}

func TestALargeDeadLetterReachesAQueueThatSQSMade(t *testing.T) {
	body := strings.Repeat("x", 3<<20+1)
	q := newRabbits(t, 1, metadata.LevelNewest, func(h host.Host, cfg *broker.Config) {
		slabs, err := wal.NewSlabPool(h, 8, 4<<20)
		assert.NoError(t, err)
		cfg.Slabs = slabs
		cfg.WALCapacity = 32 << 20
	})
	q.declare(wireTopic, nil)
	q.asRabbit(func(k rabbit) {
		k.declare("source", `"x-message-ttl":1,"x-dead-letter-exchange":"amq.fanout"`)
		k.bind(wireTopic, "amq.fanout", "")
		k.fill("source", body)
	})
	got := q.receiveFrom(q.queue, 1, time.Minute, 10*time.Second)
	require.Len(t, got, 1)
	require.True(t, body == string(got[0].Body))
}
