package broker_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/broker/batch"
	"github.com/weirmq/weir/broker/internal/testrig"
	"github.com/weirmq/weir/broker/manage"
	"github.com/weirmq/weir/broker/messaging/amqpwire"
	"github.com/weirmq/weir/broker/messaging/remoting/remotingwire"
	"github.com/weirmq/weir/sim/messaging/mqttconn"
)

// judgedAfter is long enough for a whole period of a connection's tracker, and for a sample of the budget.
const judgedAfter = 11 * time.Second

func (c *wire) heldBack() (rows []manage.Connection) {
	request := &kmsg.DescribeClusterRequest{}
	request.UnknownTags.Set(manage.Tag, (&manage.Request{Op: manage.ListConnections, HeldBack: true}).Encode())
	ask[*kmsg.DescribeClusterResponse](c, request).UnknownTags.Each(func(_ uint32, body []byte) {
		page, err := manage.DecodeResponse[manage.Page[manage.Connection]](body)
		c.must(err)
		rows = page.Rows
	})
	return rows
}

// repeatUntilJudged repeats a client's step until the broker has a verdict on it.
func (c *wire) repeatUntilJudged(step func()) {
	for began := c.h.Now(); c.h.Now().Sub(began) < judgedAfter; {
		step()
	}
}

func TestAProducerWithFiveRequestsInFlightIsNamedWithItsCureAndThePrice(t *testing.T) {
	r := newBucketWorld(t, 32<<20)
	r.do(func(c *wire) {
		c.topic(wireTopic, 1)
		producer := c.another()
		ask[kmsg.Response](producer, &kmsg.ApiVersionsRequest{
			Version: 3, ClientSoftwareName: "apache-kafka-java", ClientSoftwareVersion: "4.1.0",
		})
		sendFive := func() {
			for len(producer.sent) < 5 {
				producer.send(produceOf(batchOf(batch.Plain(), "v")))
			}
			_, err := producer.receive()
			c.must(err)
		}
		c.repeatUntilJudged(sendFive)
		rows := c.heldBack()
		if assert.Len(t, rows, 1) {
			assert.Equal(t, "budget", rows[0].HeldBack)
			assert.Equal(t, 5, rows[0].Window)
			assert.Equal(t, "apache-kafka-java 4.1.0", rows[0].Software)
			assert.Regexp(t, `budget of 10 PUTs.*batch\.size.*131 USD a month`, rows[0].Advice)
		}
		assert.Equal(t, map[string]int{"client": 0, "budget": 1, "unread": 0}, r.node.Broker().HeldBack()[0].Connections)

		c.repeatUntilJudged(func() {
			producer.send(produceOf(batchOf(batch.Plain(), "v")))
			c.must(c.h.Sleep(c.sc, 300*time.Millisecond))
		})
		assert.Empty(t, c.heldBack(), "it merely sends little now")
		assert.Zero(t, r.node.Broker().HeldBack()[0].Unread)
	})
}

func TestAConnectionThatIsNotReadIsReportedMeanwhile(t *testing.T) {
	r := newBucketWorld(t, 32<<20)
	r.do(func(c *wire) {
		c.topic(wireTopic, 1)
		c.values("first")
		r.stallStore(time.Minute)
		producer := c.another()
		producer.sendMany(produceOf(batchOf(batch.Plain(), "v")), 3000)
		c.must(c.h.Sleep(c.sc, 8*time.Second))
		rows := c.heldBack()
		if assert.Len(t, rows, 1) {
			assert.Equal(t, "unread", rows[0].HeldBack)
			assert.InDelta(t, 8, *rows[0].UnreadSeconds, 0.1)
		}
		total := r.node.Broker().HeldBack()[0].Unread
		assert.InDelta(t, 8, total.Seconds(), 0.1)

		request := &kmsg.DescribeClusterRequest{}
		request.UnknownTags.Set(manage.Tag, (&manage.Request{Op: manage.Disconnect, Name: rows[0].ID}).Encode())
		ask[kmsg.Response](c, request)
		c.must(c.h.Sleep(c.sc, 3*time.Second))
		assert.Empty(t, c.heldBack())
		assert.GreaterOrEqual(t, r.node.Broker().HeldBack()[0].Unread, total, "the total keeps closed connections")
	})
}

func TestAnAMQPClientThatWaitsForRepliesIsNotUnread(t *testing.T) {
	testrig.NewObjectWALServer(t).Do(func(c *testrig.Client) {
		c.CreateTopic(wireTopic, 1)
		k := c.AMQP()
		wireOf(c).repeatUntilJudged(func() {
			k.PublishBody("", wireTopic, "body")
			k.Call(amqpwire.Method{ID: amqpwire.ChannelFlow, Active: true})
		})
		for _, row := range wireOf(c).heldBack() {
			assert.NotEqual(t, "unread", row.HeldBack)
		}
	})
}

func TestASynchronousPublisherOfEveryProtocolIsNamed(t *testing.T) {
	for _, test := range []struct {
		name, cure string
		connect    func(*testrig.Client) (publish func())
	}{
		{"MQTT", "in-flight limit", func(c *testrig.Client) func() {
			w := c.MQTT(testrig.MQTTPort)
			assert.Zero(c.T, w.StartClean("a"))
			return func() {
				w.Write(mqttPublishes(1, 1, 1))
				w.Await(mqttconn.TypePuback)
			}
		}},
		{"AMQP confirms", "confirms asynchronously", func(c *testrig.Client) func() {
			k := c.AMQP()
			k.Call(amqpwire.Method{ID: amqpwire.ConfirmSelect})
			return func() {
				k.PublishBody("", wireTopic, "body")
				k.Await(amqpwire.BasicAck)
			}
		}},
		{"AMQP transactions", "each commit", func(c *testrig.Client) func() {
			k := c.AMQP()
			k.Call(amqpwire.Method{ID: amqpwire.TxSelect})
			return func() {
				k.PublishBody("", wireTopic, "body")
				k.Call(amqpwire.Method{ID: amqpwire.TxCommit})
			}
		}},
		{"SQS", "SendMessageBatch", func(c *testrig.Client) func() {
			w := c.HTTP(testrig.SQSPort)
			return func() { w.OK("SendMessage", `{"QueueUrl":"`+wireTopic+`","MessageBody":"body"}`) }
		}},
		{"RocketMQ", "sendAsync", func(c *testrig.Client) func() {
			k := c.GRPC(testrig.GRPCPort)
			return func() { k.SendAll("body") }
		}},
		{"remoting", "callback", func(c *testrig.Client) func() {
			k := &testrig.RemotingClient{Client: c.At(testrig.RemotingPort)}
			return func() { k.Call(remotingwire.SendMessage, remotingwire.Success, "body") }
		}},
	} {
		t.Run(test.name, func(t *testing.T) {
			testrig.NewObjectWALServer(t).Do(func(c *testrig.Client) {
				c.CreateTopic(wireTopic, 1)
				publish := test.connect(c)
				wireOf(c).repeatUntilJudged(publish)
				rows := wireOf(c).heldBack()
				if assert.Len(t, rows, 1) {
					assert.Equal(t, "budget", rows[0].HeldBack)
					assert.Equal(t, 1, rows[0].Window)
					assert.Contains(t, rows[0].Advice, test.cure)
				}
				wireOf(c).repeatUntilJudged(func() {
					publish()
					c.Must(c.Host.Sleep(c.Scope, 200*time.Millisecond))
				})
				assert.Empty(t, wireOf(c).heldBack(), "it merely sends little now")
			})
		})
	}
}
