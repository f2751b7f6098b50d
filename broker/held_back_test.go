package broker_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/broker/batch"
	"github.com/weirmq/weir/broker/manage"
	"github.com/weirmq/weir/controller/health"
)

func TestAProducerWithFiveRequestsInFlightIsNamedWithItsCureAndThePrice(t *testing.T) {
	r := newBucketWorld(t, 32<<20)
	r.do(func(c *wire) {
		c.CreateTopic(wireTopic, 1)
		producer := c.another()
		ask[kmsg.Response](producer, &kmsg.ApiVersionsRequest{
			Version: 3, ClientSoftwareName: "apache-kafka-java", ClientSoftwareVersion: "4.1.0",
		})
		sendFive := func() {
			for producer.Pending() < 5 {
				producer.Send(produceOf(batchOf(batch.Plain(), "v")))
			}
			_, err := producer.Receive()
			c.Must(err)
		}
		c.RepeatUntilHeldBackIsKnown(sendFive)
		rows := c.HeldBack()
		if assert.Len(t, rows, 1) {
			assert.Equal(t, "budget", rows[0].HeldBack)
			assert.Equal(t, 5, rows[0].Window)
			assert.Equal(t, "apache-kafka-java 4.1.0", rows[0].Software)
			assert.Regexp(t, `budget of 10 PUTs.*batch\.size.*131 USD a month`, rows[0].Advice)
		}
		assert.Equal(t, map[string]int{"client": 0, "budget": 1, "unread": 0}, r.node.Broker().HeldBack()[0].Connections)
		report := r.node.Health()
		if assert.Len(t, report.Problems, 1) {
			assert.Equal(t, health.WALBudgetHoldsClients, report.Problems[0].Cause)
			assert.Regexp(t, `budget of 10 PUTs a second holds back 1 .* weir\.wal\.budget=20$`, report.Problems[0].Message)
		}
		assert.False(t, report.Outage())

		c.RepeatUntilHeldBackIsKnown(func() {
			producer.Send(produceOf(batchOf(batch.Plain(), "v")))
			c.Must(c.Host.Sleep(c.Scope, 300*time.Millisecond))
		})
		assert.Empty(t, c.HeldBack(), "it merely sends little now")
		assert.Empty(t, r.node.Health().Problems)
		assert.Zero(t, r.node.Broker().HeldBack()[0].Unread)
	})
}

func TestAConnectionThatIsNotReadIsReportedMeanwhile(t *testing.T) {
	r := newBucketWorld(t, 32<<20)
	r.do(func(c *wire) {
		c.CreateTopic(wireTopic, 1)
		c.AppendValues("first")
		r.stallStore(time.Minute)
		producer := c.another()
		producer.sendMany(produceOf(batchOf(batch.Plain(), "v")), 3000)
		c.Must(c.Host.Sleep(c.Scope, 8*time.Second))
		rows := c.HeldBack()
		if assert.Len(t, rows, 1) {
			assert.Equal(t, "unread", rows[0].HeldBack)
			assert.InDelta(t, 8, *rows[0].UnreadSeconds, 0.1)
		}
		total := r.node.Broker().HeldBack()[0].Unread
		assert.InDelta(t, 8, total.Seconds(), 0.1)

		request := &kmsg.DescribeClusterRequest{}
		request.UnknownTags.Set(manage.Tag, (&manage.Request{Op: manage.Disconnect, Name: rows[0].ID}).Encode())
		ask[kmsg.Response](c, request)
		c.Must(c.Host.Sleep(c.Scope, 3*time.Second))
		assert.Empty(t, c.HeldBack())
		assert.GreaterOrEqual(t, r.node.Broker().HeldBack()[0].Unread, total, "the total keeps closed connections")
	})
}
