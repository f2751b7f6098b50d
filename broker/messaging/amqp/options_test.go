package amqp_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/weirmq/weir/broker/internal/testrig"
	"github.com/weirmq/weir/broker/messaging/amqpwire"
	"github.com/weirmq/weir/internal/harness/optiontable"
	"github.com/weirmq/weir/sim/messaging/amqpconn"
)

// amqpOption is a row of the manual. Its check gets a new broker with the empty queue q.
type amqpOption = optiontable.Checked[testrig.AMQPClient]

func TestAMQPOptionsAreTreatedAsTheManualSays(t *testing.T) {
	withClient := func(t *testing.T, check func(testrig.AMQPClient)) {
		testrig.NewAMQPWithAPI(t, 1).WithAMQP(func(k testrig.AMQPClient) {
			k.Declare("q", "")
			check(k)
		})
	}
	const page = "amqp-options.md"
	optiontable.AssertChecked(t, page, "queue-argument", queueArgumentOptions, withClient)
	optiontable.AssertChecked(t, page, "routing", routingOptions, withClient)
	optiontable.AssertChecked(t, page, "consumer", consumerOptions, withClient)
	optiontable.AssertChecked(t, page, "message", messageOptions, withClient)
	optiontable.AssertChecked(t, page, "method", methodOptions, withClient)
	optiontable.AssertChecked(t, page, "connection", connectionOptions, withClient)
	optiontable.AssertChecked(t, page, "api-body", apiBodyOptions, withClient)
	optiontable.AssertChecked(t, page, "api-query", apiQueryOptions, withClient)
}

// keepsOfTwo checks which of the messages a and b a new queue delivers.
func keepsOfTwo(args string, kept ...string) func(testrig.AMQPClient) {
	return func(k testrig.AMQPClient) {
		k.Declare("new", args)
		k.Fill("new", "a", "b")
		k.Yields("new", kept...)
	}
}

func passesOn(p amqpwire.Properties) func(testrig.AMQPClient) {
	return func(k testrig.AMQPClient) {
		k.PublishWith(amqpMethod{Key: "q"}, p, "a")
		assert.Equal(k.T, p, propertiesIn(k, "q"))
	}
}

// listsQueues checks a listing of q, which has messages, and r.
func listsQueues(query, pattern string) func(testrig.AMQPClient) {
	return func(k testrig.AMQPClient) {
		k.Declare("r", "")
		k.Fill("q", "a")
		k.API("GET", "queues?columns=name&"+query, "", "200 "+pattern)
	}
}

func servesByPriority(k testrig.AMQPClient) {
	k.Declare("new", `"x-max-priority":2`)
	k.Fill("new", "low")
	k.PublishWith(amqpMethod{Key: "new"}, amqpwire.Properties{amqpwire.Priority: {2}}, "high")
	k.Yields("new", "high", "low")
}

func countsDeliveries(k testrig.AMQPClient) {
	k.Declare("new", `"x-queue-type":"quorum"`)
	k.Fill("new", "a")
	k.Post(amqpMethod{ID: amqpwire.BasicReject, Tag: k.Hold("new"), Requeue: true})
	k.Flush()
	count, _ := amqpwire.Table(propertiesIn(k, "new")[amqpwire.Headers]).Get("x-delivery-count").Int()
	assert.EqualValues(k.T, 1, count)
}

func delaysMessages(k testrig.AMQPClient) {
	k.Exchange("x", "x-delayed-message", `"x-delayed-type":"fanout"`)
	k.Bind("q", "x", "")
	publishHeaders(k, "x", `"x-delay":3000`, "a")
	k.Yields("q")
	k.Sleep(3 * time.Second)
	k.Yields("q", "a")
}

func publishHeaders(k testrig.AMQPClient, exchange, headers, body string) {
	properties := amqpwire.Properties{amqpwire.Headers: k.Table(headers)}
	k.PublishWith(amqpMethod{Exchange: exchange, Key: "none"}, properties, body)
}

func propertiesIn(k testrig.AMQPClient, queue string) amqpwire.Properties {
	k.Hold(queue)
	p, _ := k.Content()
	return p
}

func lacksQueue(k testrig.AMQPClient, name string) {
	k.Refuses(amqpwire.NotFound, amqpMethod{ID: amqpwire.QueueDeclare, Queue: name, Passive: true})
}

// getsAllBefore checks that a second consumer gets nothing while the first has room.
func getsAllBefore(k testrig.AMQPClient, queue, secondArgs string) {
	k.Consume(queue, "")
	second := k.Second()
	second.Consume(queue, secondArgs)
	second.Fill(queue, testrig.Numbered(4)...)
	for range 4 {
		k.Await(amqpwire.BasicDeliver)
	}
}

func timesOut(k testrig.AMQPClient, queue, consumerArgs string) {
	k.Fill(queue, "a")
	k.Consume(queue, consumerArgs)
	k.Await(amqpwire.BasicDeliver)
	k.Closes(amqpwire.PreconditionFailed)
}

// useEverything gives q a message, the queue consumed a consumer, and the exchange dlx a binding.
func useEverything(k testrig.AMQPClient) {
	k.Fill("q", "a")
	addTarget(k, "consumed", "")
	k.Consume("consumed", "")
}

// negotiate opens another connection, with client properties and the limits of a handshake.
func negotiate(k testrig.AMQPClient, properties string, handshake amqpconn.Handshake) testrig.AMQPClient {
	handshake.Mechanism = "ANONYMOUS"
	handshake.ClientProperties = k.Table(properties)
	return testrig.AMQPClient{Client: k.Dial(testrig.AMQPPort)}.Open(handshake)
}
