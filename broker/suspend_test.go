package broker_test

import (
	"errors"
	"io"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/broker"
	"github.com/weirmq/weir/broker/batch"
	"github.com/weirmq/weir/host"
	"github.com/weirmq/weir/internal/amqpwire"
	"github.com/weirmq/weir/internal/grpcwire"
	"github.com/weirmq/weir/internal/grpcwire/simgrpc"
	"github.com/weirmq/weir/internal/httpwire/nethttp"
	pb "github.com/weirmq/weir/internal/rocketmqpb"
	"github.com/weirmq/weir/objectstore"
)

const mqttPort = "1883"

// allProtocols has two brokers with a listener for each protocol. q.via does not lead the queue wireTopic.
func allProtocols(t *testing.T) *queues {
	r := newCluster(t, 0)
	for range 2 {
		m := r.add()
		m.shape = func(_ host.Host, c *broker.Config, s objectstore.Store) objectstore.Store {
			at := func(port string) []broker.Listener { return []broker.Listener{{Listen: ":" + port}} }
			c.Listeners = broker.Listeners{
				MQTT: at(mqttPort), AMQP: at(amqpPort), SQS: at(sqsPort), MNS: at(mnsPort), RocketMQ: at(rocketPort),
				HTTP: nethttp.Framing{}, GRPC: simgrpc.Transport{},
			}
			return s
		}
		r.begin(m)
		r.serves(m)
	}
	q := queuesOn(r)
	q.declare(wireTopic, nil)
	return q
}

// on runs a function in a task of a member's machine, after a delay.
func (m *member) on(delay time.Duration, fn func(*host.Scope)) {
	h := m.m.Host()
	h.Go(nil, "test", func(sc *host.Scope) {
		if h.Sleep(sc, delay) == nil {
			fn(sc)
		}
	})
}

// cutAndSuspend cuts q.via off from the other nodes, and suspends its clients once its lease has ended. A request that
// is sent meanwhile waits. It returns the time by which every socket must be closed.
func (q *queues) cutAndSuspend(c *wire) host.Time {
	for _, other := range []string{q.control.Name(), q.other(q.via).m.Name()} {
		q.w.Block(q.via.m.Name(), other)
		q.w.Block(other, q.via.m.Name())
	}
	c.must(c.h.Sleep(c.sc, clusterLease))
	const suspendAfter = 500 * time.Millisecond
	q.via.on(suspendAfter, func(*host.Scope) { q.via.b.SuspendClients("a test") })
	return c.h.Now().Add(suspendAfter + 1100*time.Millisecond)
}

// rest returns what the broker still sends, and requires it to close the connection by a time.
func (c *wire) rest(until host.Time) string {
	c.t.Helper()
	c.conn.SetDeadlines(until, 0)
	rest, err := io.ReadAll(c.conn)
	c.expect(err == nil || errors.Is(err, host.ErrReset), "the broker closes the connection: %v", err)
	return string(rest)
}

// mqttHello sends a CONNECT of MQTT 5, and returns the reason code of the CONNACK.
func (w *web) mqttHello(id byte) byte {
	w.write("\x10\x0e\x00\x04MQTT\x05\x02\x00\x00\x00\x00\x01" + string(id))
	kind, body := w.mqttPacket()
	assert.EqualValues(w.t, 0x20, kind)
	return body[1]
}

// mqttPacket reads a packet of less than 128 bytes.
func (w *web) mqttPacket() (kind byte, body []byte) {
	w.conn.SetDeadlines(w.h.Now()+wireWait, 0)
	head := amqpConn{w.wire}.take(2)
	return head[0], amqpConn{w.wire}.take(int64(head[1]))
}

func TestSuspendingClosesKafkaConnectionsWithoutAResponse(t *testing.T) {
	q := allProtocols(t)
	q.via = q.owner()
	q.do(q.via, func(c *wire) {
		idle := c.another()
		ask[*kmsg.ApiVersionsResponse](idle, kmsg.NewPtrApiVersionsRequest())
		c.values("acknowledged")
		closedBy := q.cutAndSuspend(c)
		c.send(produceOf(batchOf(batch.Plain(), "unknown")))
		assert.Empty(t, c.rest(closedBy))
		assert.Empty(t, idle.rest(closedBy))
	})
}

func TestSuspendingDisconnectsMQTTClients(t *testing.T) {
	q := allProtocols(t)
	q.do(q.via, func(c *wire) {
		idle, publisher, subscriber := c.web(mqttPort), c.web(mqttPort), c.web(mqttPort)
		clients := []*web{idle, publisher, subscriber}
		for i, w := range clients {
			assert.Zero(t, w.mqttHello('a'+byte(i)))
		}
		closedBy := q.cutAndSuspend(c)
		publisher.write("\x32\x07\x00\x01t\x00\x01\x00x")
		subscriber.write("\x82\x07\x00\x01\x00\x00\x01t\x01")
		for _, w := range clients {
			kind, body := w.mqttPacket()
			assert.Equal(t, []byte{0xe0, 0x89}, []byte{kind, body[0]}, "DISCONNECT, and no PUBACK or SUBACK before it")
			assert.Contains(t, string(body), "connect to another broker")
			assert.Empty(t, w.rest(closedBy))
		}
	})
}

func TestSuspendingClosesAMQPConnections(t *testing.T) {
	q := allProtocols(t)
	q.do(q.via, func(c *wire) {
		idle, publisher, declarer := c.amqp(), c.amqp(), c.amqp()
		publisher.call(amqpwire.Method{ID: amqpwire.ConfirmSelect})
		closedBy := q.cutAndSuspend(c)
		publisher.publish("", wireTopic)
		declarer.post(amqpwire.Method{ID: amqpwire.QueueDeclare, Queue: "new"})
		for _, k := range []amqpConn{idle, publisher, declarer} {
			assert.Equal(t, amqpwire.ConnectionForced, k.await(amqpwire.ConnectionClose).Code, "and no nack before it")
			assert.Empty(t, k.rest(closedBy))
		}
	})
}

func TestSuspendingEndsHTTPRequestsAsUnavailable(t *testing.T) {
	q := allProtocols(t)
	q.do(q.via, func(c *wire) {
		idle, sender, creator := c.web(sqsPort), c.web(sqsPort), c.web(mnsPort)
		idle.ok("ListQueues", "{}")
		closedBy := q.cutAndSuspend(c)
		sender.startSQS("SendMessage", `{"QueueUrl":"orders","MessageBody":"unknown"}`)
		creator.write(creator.head("PUT /queues/new", "", 0))
		for _, w := range []*web{sender, creator} {
			assert.Regexp(t, `(?s)^HTTP/1.1 503 .*Connection: close.*may have taken effect`, w.rest(closedBy))
		}
		assert.Empty(t, idle.rest(closedBy))
	})
}

func TestSuspendingEndsRocketMQCallsAsUnavailable(t *testing.T) {
	q := allProtocols(t)
	q.do(q.via, func(c *wire) {
		idle, sender := c.rocket(rocketPort), c.rocket(rocketPort)
		idle.call("Heartbeat", &pb.HeartbeatRequest{})
		closedBy := q.cutAndSuspend(c)
		response := sender.call("QueryRoute", &pb.QueryRouteRequest{ // it waits for the controllers
			Topic: &pb.Resource{Name: "new"}, Endpoints: &pb.Endpoints{Addresses: []*pb.Address{{Host: "weir", Port: 1}}},
		})
		assert.Equal(t, grpcwire.Unavailable, response.Code, "%q", response.Messages)
		assert.Empty(t, sender.rest(closedBy))
		assert.Empty(t, idle.rest(closedBy))
	})
}

func TestASuspendedBrokerRefusesNewClientsUntilItResumes(t *testing.T) {
	q := allProtocols(t)
	twice := func(change func()) {
		q.via.on(0, func(*host.Scope) {
			change()
			change()
		})
		q.pass(time.Millisecond)
	}
	twice(func() { q.via.b.SuspendClients("a test") })
	q.do(q.via, func(c *wire) {
		soon := func() host.Time { return c.h.Now().Add(1100 * time.Millisecond) }
		for _, port := range []string{"9092", rocketPort} {
			w := c.another()
			w.addr = q.via.m.Name() + ":" + port
			conn, err := c.h.Network().Dial(c.sc, w.addr)
			if !errors.Is(err, host.ErrReset) { // the reset may overtake the handshake
				w.conn = conn
				assert.Empty(t, w.rest(c.h.Now().Add(100*time.Millisecond)))
			}
		}
		assert.EqualValues(t, 0x88, c.web(mqttPort).mqttHello('a'), "server unavailable")
		k := amqpConn{c.web(amqpPort).wire}
		k.write([]byte(amqpwire.ProtocolHeader))
		assert.Equal(t, amqpwire.ConnectionForced, k.await(amqpwire.ConnectionClose).Code)
		assert.Regexp(t, "^503 .*ServiceUnavailable", c.web(sqsPort).sqs("ListQueues", "{}"))
		assert.Regexp(t, "(?s)^503 .*ServiceUnavailable", c.web(mnsPort).mns("GET /queues", ""))
		for _, port := range []string{mqttPort, amqpPort, sqsPort} {
			assert.Empty(t, c.web(port).rest(soon()), "a silent client")
		}
	})
	twice(q.via.b.ResumeClients)
	q.do(q.via, func(c *wire) {
		device := c.web(mqttPort)
		assert.Zero(t, device.mqttHello('a'))
		ask[*kmsg.ApiVersionsResponse](c, kmsg.NewPtrApiVersionsRequest())
		c.amqp()
		c.web(sqsPort).ok("ListQueues", "{}")
		assert.Equal(t, rocketOK, c.rocket(rocketPort).route())
		c.must(c.h.Sleep(c.sc, 5*time.Second))
		device.write("\xc0\x00")
		kind, _ := device.mqttPacket()
		assert.EqualValues(t, 0xd0, kind, "PINGRESP")
	})
}
