package amqp_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/broker"
	"github.com/weirmq/weir/broker/internal/testrig"
	"github.com/weirmq/weir/broker/messaging/amqpwire"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/wal"
)

// parkedRetry outlasts the longest pause between the attempts for small dead letters.
const parkedRetry = 6 * time.Second

func addTarget(k testrig.AMQPClient, queue, args string) {
	k.Exchange("dlx", "fanout", "")
	k.Declare(queue, args)
	k.Bind(queue, "dlx", "")
}

func parks(k testrig.AMQPClient, queue string, n int) {
	k.T.Helper()
	k.Sleep(parkedRetry)
	k.API("GET", "queues/%2F/"+queue, "", fmt.Sprintf(`200 .*"messages":%d,"messages_dlx":%[1]d,"messages_ready":0`, n))
}

func TestADeadLetterWithTwoRoutesToAQueueArrivesOnce(t *testing.T) {
	testrig.NewAMQPWithAPI(t, 1).WithAMQP(func(k testrig.AMQPClient) {
		addTarget(k, "target", "")
		k.Exchange("relay", "fanout", "")
		k.Call(amqpMethod{ID: amqpwire.ExchangeBind, Exchange: "dlx", Destination: "relay"})
		k.Bind("target", "relay", "")
		k.Declare("source", testrig.ExpiresToDLX)
		k.Fill("source", "letter")
		k.Sleep(time.Second)
		k.Yields("target", "letter")
	})
}

func TestDeadLettersWaitForAFullTargetAndReachTheOthersOnce(t *testing.T) {
	q := testrig.NewAMQPWithAPI(t, 1)
	q.WithAMQP(func(k testrig.AMQPClient) {
		k.Declare("overflow", "")
		addTarget(k, "narrow", `"x-max-length":10,"x-overflow":"reject-publish-dlx",`+
			`"x-dead-letter-exchange":"","x-dead-letter-routing-key":"overflow"`)
		addTarget(k, "wide", "")
		k.Declare("source", testrig.ParksForDLX)
		k.Fill("source", testrig.Numbered(100)...)
		k.Sleep(2 * time.Minute) // an idle queue would be unloaded
		assert.Regexp(t, `"source" keeps dead letters .* is full`, q.Via.QueueService().Stall())
		parks(k, "source", 90)
		var got []string
		for range 20 {
			got = append(got, k.Empty("narrow")...)
		}
		assert.ElementsMatch(t, testrig.Numbered(100), got)
		k.Yields("wide", testrig.Numbered(100)...)
		k.Yields("overflow")
		parks(k, "source", 0)
	})
}

func TestDeadLettersWaitForARouteOnAnyLeaderAndHoldNoConsumerUp(t *testing.T) {
	const count = 1100 // more than are attempted at a time
	q := testrig.NewAMQPWithAPI(t, 2)
	q.WithAMQP(func(k testrig.AMQPClient) {
		k.Declare(testrig.Topic, testrig.ParksForDLX)
		k.Fill(testrig.Topic, testrig.Numbered(count)...)
		parks(k, testrig.Topic, count)
	})
	q.MoveTo(q.Other(q.Owner()))
	q.WithAMQP(func(k testrig.AMQPClient) {
		k.Exchange("dlx", "fanout", "")
		k.Call(amqpMethod{ID: amqpwire.QueuePurge, Queue: testrig.Topic})
		k.Fill(testrig.Topic, "live")
		k.Post(amqpMethod{ID: amqpwire.BasicReject, Tag: k.Hold(testrig.Topic)})
		parks(k, testrig.Topic, count+1)
		addTarget(k, "target", "")
		parks(k, testrig.Topic, 0)
		k.Yields("target", append(testrig.Numbered(count), "live")...)
	})
}

func TestWaitingDeadLettersFillTheirQueueAndGoWithIt(t *testing.T) {
	testrig.NewAMQPWithAPI(t, 1).WithAMQP(func(k testrig.AMQPClient) {
		for _, limit := range []string{`,"x-max-length":2`, `,"x-max-length-bytes":9`} {
			k := k.Second()
			addTarget(k, "source", testrig.ParksForDLX+limit) // a cycle is no route
			k.Fill("source", "four", "four")
			parks(k, "source", 2)
			k.Call(amqpMethod{ID: amqpwire.ConfirmSelect})
			k.Publish("", "source")
			k.Await(amqpwire.BasicNack)
			k.Refuses(amqpwire.PreconditionFailed, amqpMethod{ID: amqpwire.QueueDelete, Queue: "source", IfEmpty: true})
			k.Call(amqpMethod{ID: amqpwire.QueueDelete, Queue: "source"})
		}
	})
}

func TestDeadLettersStopWaitingForADeletedTarget(t *testing.T) {
	testrig.NewAMQPWithAPI(t, 1).WithAMQP(func(k testrig.AMQPClient) {
		addTarget(k, "full", `"x-max-length":0`+testrig.RejectPublish)
		addTarget(k, "wide", "")
		k.Declare("source", testrig.ParksForDLX)
		k.Fill("source", "a")
		parks(k, "source", 1)
		k.Call(amqpMethod{ID: amqpwire.QueueDelete, Queue: "full"})
		parks(k, "source", 0)
		k.Yields("wide", "a")
	})
}

func TestAPartlyCopiedDeadLetterWaitsWhileItsExchangeIsMissing(t *testing.T) {
	testrig.NewAMQPWithAPI(t, 1).WithAMQP(func(k testrig.AMQPClient) {
		addTarget(k, "full", `"x-max-length":0`+testrig.RejectPublish)
		addTarget(k, "audit", "")
		k.Declare("source", testrig.ParksForDLX)
		k.Fill("source", "a")
		parks(k, "source", 1)
		k.Call(amqpMethod{ID: amqpwire.ExchangeDelete, Exchange: "dlx"})
		parks(k, "source", 1)
		addTarget(k, "work", "")
		parks(k, "source", 0)
		k.Yields("work", "a")
	})
}

func TestTheDeadLetterStrategyHasPreconditions(t *testing.T) {
	testrig.NewAMQPWithAPI(t, 1).WithAMQP(func(k testrig.AMQPClient) {
		for i, test := range []struct {
			args string
			kept int
		}{
			{testrig.ExpiresToDLX + testrig.AtLeastOnce, 0},
			{testrig.ExpiresToDLX + testrig.AtLeastOnce + `,"x-overflow":"reject-publish-dlx"`, 0},
			{testrig.ExpiresToDLX + testrig.RejectPublish, 0},
			{testrig.ExpiresToDLX + testrig.RejectPublish + `,"x-dead-letter-strategy":"at-most-once"`, 0},
			{strings.Replace(testrig.ParksForDLX, "quorum", "classic", 1), 1},
		} {
			name := fmt.Sprint("q", i)
			k.Declare(name, test.args)
			k.Declare(name, test.args)
			k.Fill(name, "a")
			k.Sleep(2 * time.Second)
			k.API("GET", "queues/%2F/"+name, "", fmt.Sprintf(`200 .*"messages":%d,`, test.kept))
			k.Refuses(amqpwire.PreconditionFailed, k.Declaration(name, testrig.ParksForDLX))
		}
		k.Refuses(amqpwire.PreconditionFailed, k.Declaration("new", testrig.ExpiresToDLX+`,"x-dead-letter-strategy":"twice"`))
		k.Refuses(amqpwire.PreconditionFailed, k.Declaration("new", `"x-dead-letter-exchange":"dlx"`+testrig.AtLeastOnce))
	})
}

func TestAQueueOfAnEarlierReleaseAdoptsTheStrategyWhenItIsDeclaredAgain(t *testing.T) {
	for _, declare := range []func(*testrig.QueueCluster, string){
		(*testrig.QueueCluster).DeclareAsLevel6, (*testrig.QueueCluster).DeclareAsEarlierRelease,
	} {
		q := testrig.NewAMQPWithAPI(t, 1)
		declare(q, "old")
		q.WithAMQP(func(k testrig.AMQPClient) {
			k.Declare("old", testrig.ParksForDLX)
			k.Declare("old", testrig.ExpiresToDLX) // as the earlier release allowed
			k.Declare("old", testrig.ParksForDLX)
			k.Fill("old", "a")
			parks(k, "old", 1)
			k.API("GET", "definitions", "", `200 .*"x-dead-letter-strategy":"at-least-once".*"reject-publish"`)
		})
	}
}

func TestALargeDeadLetterReachesAQueueThatSQSMade(t *testing.T) {
	body := strings.Repeat("x", 3<<20+1)
	q := testrig.NewAMQPWithAPI(t, 1, func(h host.Host, cfg *broker.Config) {
		slabs, err := wal.NewSlabPool(h, 8, 4<<20)
		assert.NoError(t, err)
		cfg.Slabs = slabs
		cfg.WALCapacity = 32 << 20
	})
	q.Declare(testrig.Topic, nil)
	q.WithAMQP(func(k testrig.AMQPClient) {
		k.Declare("source", `"x-message-ttl":1,"x-dead-letter-exchange":"amq.fanout"`)
		k.Bind(testrig.Topic, "amq.fanout", "")
		k.Fill("source", body)
	})
	got := q.ReceiveFrom(q.Queue, 1, time.Minute, 10*time.Second)
	require.Len(t, got, 1)
	require.True(t, body == string(got[0].Body))
}
